"""The checker's model of typed values (collections and streams): type checks, dispatch and multi-key commands."""

from collections.abc import Callable, Sequence
from typing import Any, Final, NamedTuple, TypeAlias

from linearizability.hashes import CHANGE_HASHES, ON_HASHES, TELL_PAIRS
from linearizability.lists import CHANGE_LISTS, ON_LISTS
from linearizability.matchers import AllOf, InOrder, Score, in_pairs, matches_reply, scanned
from linearizability.sets import CHANGE_SETS, COMBINED, IMPOSSIBLE, ON_SETS, STORED
from linearizability.sorted_sets import CHANGE_SORTED_SETS, ON_SORTED_SETS, STORE_SORTED
from linearizability.streams import CHANGE_STREAMS, ON_STREAMS, Stream, run_on_stream, stream_key
from linearizability.strings import ERROR, UNKNOWN


class Hash(frozenset[tuple[bytes, bytes]]):
    """An immutable hash value: its field-value pairs."""


class Members(frozenset[bytes]):
    """An immutable set value."""


class Scores(frozenset[tuple[bytes, float]]):
    """An immutable sorted set value: its member-score pairs."""


class Elements(tuple[bytes, ...]):
    """An immutable list value."""


Contents: TypeAlias = bytes | Hash | Members | Scores | Elements | Stream


_MUTABLE: Final[dict[type[Contents], Callable[[Any], Any]]] = {Hash: dict, Members: set, Scores: dict, Elements: list}
_SINGLE_KEY: Final[dict[bytes, tuple[Any, Callable[[Any, Sequence[bytes]], object]]]] = {
    name: (kind, run)
    for kind, commands in ((Hash, ON_HASHES), (Members, ON_SETS), (Scores, ON_SORTED_SETS), (Elements, ON_LISTS))
    for name, run in commands.items()
}
"""Single-key commands by name: the value type that each requires, and its model."""
_CHANGING: Final = CHANGE_HASHES | CHANGE_SETS | CHANGE_SORTED_SETS | CHANGE_LISTS | CHANGE_STREAMS


class Life(NamedTuple):
    """The state of a key that can expire: its value (`text`, of any type), and the ID of its TTL or None."""

    text: Contents
    deadline: object


class _WrongTypeError(Exception):
    """The key holds a value of another type (Redis' WRONGTYPE error)."""


class _Keys:
    """Typed access to the values of a request's keys while its commands execute."""

    def __init__(self, held: dict[bytes, object]) -> None:
        self._held: Final = held

    def life(self, key: bytes) -> Life | None:
        """Return the value and TTL of a key, or None if it does not exist."""
        found = self._held[key]
        if not (found is None or isinstance(found, Life)):
            raise AssertionError("the model of a key with a collection has no expiry state")
        return found

    def mutable(self, key: bytes, kind: type[Contents]) -> Any:  # noqa: ANN401 - the type depends on `kind`
        """Return a mutable copy (dict, set or list) of a key's value, which must have the type `kind`."""
        life = self.life(key)
        if life is not None and not isinstance(life.text, kind):
            raise _WrongTypeError
        return _MUTABLE[kind](() if life is None else life.text)

    def members(self, key: bytes) -> set[bytes]:
        """Return a mutable copy of the set at `key`."""
        found: set[bytes] = self.mutable(key, Members)
        return found

    def scores(self, key: bytes) -> dict[bytes, float]:
        """Return a mutable copy of the sorted set at `key`."""
        found: dict[bytes, float] = self.mutable(key, Scores)
        return found

    def elements(self, key: bytes) -> list[bytes]:
        """Return a mutable copy of the list at `key`."""
        found: list[bytes] = self.mutable(key, Elements)
        return found

    def keep(self, key: bytes, contents: Hash | Members | Scores | Elements) -> None:
        """Store a key's new value and keep its TTL. An empty collection deletes the key."""
        life = self.life(key)
        self._held[key] = Life(contents, life and life.deadline) if contents else None

    def put(self, key: bytes, life: Life | None) -> None:
        """Replace a key's value and TTL; None deletes the key."""
        self._held[key] = life


def explains(command: Sequence[bytes], answered: object, held: dict[bytes, object]) -> bool:
    """Apply a command to the values in `held`, and check that the received reply is possible."""
    name, *arguments = command
    keys = _Keys(held)
    if name in {b"HSCAN", b"SSCAN", b"ZSCAN"}:
        answered = scanned(answered)
    if name in {*TELL_PAIRS, b"ZSCAN"} or (name == b"HRANDFIELD" and len(arguments) > 2):
        answered = in_pairs(answered)
    try:
        expected = _run(name, keys, arguments, answered)
    except _WrongTypeError:
        expected = ERROR
    return expected is not IMPOSSIBLE and (answered is UNKNOWN or matches_reply(expected, answered))


def _run(name: bytes, keys: _Keys, arguments: Sequence[bytes], answered: object) -> object:
    key, *rest = arguments
    if name in _SINGLE_KEY:
        kind, run = _SINGLE_KEY[name]
        there = keys.mutable(key, kind)
        expected = run(there, rest)
        if name == b"SPOP":
            there.difference_update(answered if isinstance(answered, tuple) else [answered])
        if name in _CHANGING:
            keys.keep(key, kind(there.items() if isinstance(there, dict) else there))
    elif name in ON_STREAMS:
        expected = _on_stream(keys, (name, *arguments), answered)
    elif name in STORE_SORTED:
        united = STORE_SORTED[name](list(map(keys.scores, rest[1:])))
        keys.put(key, Life(Scores(united.items()), None) if united else None)
        expected = len(united)
    elif name in COMBINED:
        expected = AllOf(parts=tuple(COMBINED[name](*map(keys.members, arguments))))
    elif name in STORED:
        found = STORED[name](*map(keys.members, rest))
        keys.put(key, Life(Members(found), None) if found else None)
        expected = len(found)
    elif name in _ON_KEYS:
        expected = _ON_KEYS[name](keys, *arguments)
    else:
        raise ValueError(f"the checker has no model of {name!r} on a key that may hold a non-string value")
    return expected


def _on_stream(keys: _Keys, command: Sequence[bytes], answered: object) -> object:
    """Model a stream command. Unlike a collection, a stream still exists when it is empty."""
    key = stream_key(command)
    life = keys.life(key)
    old = None if life is None else life.text
    if not (old is None or isinstance(old, Stream)):
        raise _WrongTypeError
    expected, new = run_on_stream(old, command, answered)
    if new is not None:
        keys.put(key, Life(new, life and life.deadline))
    return expected


def _sintercard(keys: _Keys, _: bytes, *sources: bytes) -> object:
    return len(set.intersection(*map(keys.members, sources)))


def _smove(keys: _Keys, source: bytes, destination: bytes, member: bytes) -> object:
    if keys.life(source) is None:
        return 0
    there, others = keys.members(source), keys.members(destination)
    if member not in there:
        return 0
    if source != destination:
        keys.keep(source, Members(there - {member}))
        keys.keep(destination, Members(others | {member}))
    return 1


def _lmove(keys: _Keys, source: bytes, destination: bytes, take: bytes, put: bytes) -> object:
    words = keys.elements(source)
    if not words:
        return None
    keys.elements(destination)
    word = words.pop(0 if take == b"LEFT" else -1)
    keys.keep(source, Elements(words))
    others = keys.elements(destination)
    others.insert(0 if put == b"LEFT" else len(others), word)
    keys.keep(destination, Elements(others))
    return word


def _blpop(keys: _Keys, key: bytes, _: bytes, *, at: int = 0) -> object:
    """Model BLPOP or BRPOP as a non-blocking pop at the instant when it completes; None means a timeout."""
    words = keys.elements(key)
    if not words:
        return None
    word = words.pop(at)
    keys.keep(key, Elements(words))
    return key, word


def _bzpopmin(keys: _Keys, key: bytes, _: bytes) -> object:
    scores = keys.scores(key)
    if not scores:
        return None
    score, member = min((score, member) for member, score in scores.items())
    del scores[member]
    keys.keep(key, Scores(scores.items()))
    return InOrder((key, member, Score(score)))


def _type(keys: _Keys, key: bytes) -> object:
    life = keys.life(key)
    if life is None:
        return b"none"
    names = {Hash: b"hash", Members: b"set", Scores: b"zset", Elements: b"list", Stream: b"stream"}
    return names.get(type(life.text), b"string")


def _get(keys: _Keys, key: bytes) -> object:
    life = keys.life(key)
    if life is not None and not isinstance(life.text, bytes):
        raise _WrongTypeError
    return life and life.text


def _set(keys: _Keys, key: bytes, value: bytes) -> object:
    keys.put(key, Life(value, None))
    return b"OK"


def _del(keys: _Keys, *named: bytes) -> object:
    there = {key for key in named if keys.life(key) is not None}
    for key in there:
        keys.put(key, None)
    return len(there)


def _rename(keys: _Keys, source: bytes, destination: bytes) -> object:
    life = _without_ttl(keys, source)
    if life is None:
        return ERROR
    keys.put(source, None)
    keys.put(destination, life)
    return b"OK"


def _copy(keys: _Keys, source: bytes, destination: bytes, _: bytes) -> object:
    """Model COPY with REPLACE."""
    life = _without_ttl(keys, source)
    if life is not None:
        keys.put(destination, life)
    return int(life is not None)


def _without_ttl(keys: _Keys, key: bytes) -> Life | None:
    """Return the source key of RENAME or COPY; raises ValueError if it has a TTL, which the model cannot move."""
    life = keys.life(key)
    if life is not None and life.deadline is not None:
        raise ValueError(f"the checker has no model of renaming or copying {key!r:.80}, which has a TTL")
    return life


_ON_KEYS: Final[dict[bytes, Callable[..., object]]] = {
    b"SINTERCARD": _sintercard,
    b"SMOVE": _smove,
    b"LMOVE": _lmove,
    b"RPOPLPUSH": lambda keys, source, destination: _lmove(keys, source, destination, b"RIGHT", b"LEFT"),
    b"BLMOVE": lambda keys, source, destination, take, put, _: _lmove(keys, source, destination, take, put),
    b"BLPOP": _blpop,
    b"BRPOP": lambda keys, key, timeout: _blpop(keys, key, timeout, at=-1),
    b"BZPOPMIN": _bzpopmin,
    b"TYPE": _type,
    b"GET": _get,
    b"SET": _set,
    b"DEL": _del,
    b"EXISTS": lambda keys, *named: sum(keys.life(key) is not None for key in named),
    b"RENAME": _rename,
    b"COPY": _copy,
}
_BLOCKING: Final = frozenset({b"BLPOP", b"BRPOP", b"BZPOPMIN"})
_MOVING: Final = frozenset({b"SMOVE", b"BLMOVE", b"LMOVE", b"RPOPLPUSH", b"RENAME", b"COPY"})

TYPED_COMMANDS: Final = frozenset({*_SINGLE_KEY, *STORE_SORTED, *COMBINED, *STORED, *_ON_KEYS, *ON_STREAMS}) - {
    b"GET",
    b"SET",
    b"DEL",
    b"EXISTS",
}
"""The commands whose keys may hold values other than strings."""
ONLY_READING: Final = (TYPED_COMMANDS | {b"GET", b"EXISTS"}) - _CHANGING - {*_MOVING, *STORE_SORTED, *_BLOCKING}


def keys_of(command: Sequence[bytes]) -> Sequence[bytes]:
    """Return the key arguments of a command in `TYPED_COMMANDS`."""
    name = command[0]
    if name in ON_STREAMS:
        return [stream_key(command)]
    if name in COMBINED or name in STORED:
        return command[1:]
    if name == b"SINTERCARD":
        return command[2:]
    if name in STORE_SORTED:
        return [command[1], *command[3:]]
    return command[1:3] if name in _MOVING else command[1:2]
