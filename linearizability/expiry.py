"""The checker's model of key expiry: a key of any type disappears some time after its expiry time, never before.

The model has no clock. Instead, `with_ends` adds an expiry request to the history for each TTL that is set. That
request deletes the key only if the key still has the same TTL.
"""

from collections.abc import Hashable, Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import pairwise
from typing import Final, TypeAlias

from linearizability.commands import Commands, models_of, plain_answer
from linearizability.observed_values import text
from linearizability.random_pops import DRAWN
from linearizability.requests import ANYTHING, Action, Request, Values
from linearizability.streams import added_fields, had_no_effect, revealed_ids
from linearizability.strings import UNKNOWN
from linearizability.typed_values import ONLY_READING, TYPED_COMMANDS, Life, explains, keys_of

ENDS: Final = "ENDS"
"""A pseudo-command, `("ENDS", key, ttl_id)`: the key expires."""
CHANGED: Final = "CHANGED"
"""A pseudo-command, `("CHANGED", "k", "v")`: a transaction was aborted because the watched `k` no longer held `v`."""

TtlId: TypeAlias = Hashable
"""The identity of a TTL: the request and command that set it."""

_UNITS: Final = {b"PX": 0.001, b"EX": 1.0}
_EXPIRY: Final = {b"PEXPIRE": 0.001, b"EXPIRE": 1.0}
_CONDITIONS: Final = frozenset({b"NX", b"XX", b"GET"})


def with_ends(history: Iterable[Request], *, early_s: float, late_s: float | None) -> list[Request]:
    """Return the history with an added expiry request for each TTL that it sets.

    A key may expire up to `early_s` seconds before its earliest possible expiry time, and must be gone `late_s` seconds
    after its latest possible one. If `late_s` is None, it may remain indefinitely.
    """
    seen = list(history)
    ends = (
        Request(
            client="time",
            asked=(ENDS, key.decode("utf-8", "surrogateescape"), _ttl_id(request, number)),
            invoked_at=max(request.invoked_at, request.invoked_at + ttl_s - early_s),
            returned_at=None if late_s is None or request.returned_at is None else request.returned_at + ttl_s + late_s,
        )
        for request in seen
        for number, command in enumerate(_commands(request))
        for key, ttl_s in _ttls(command)
    )
    return [*seen, *ends]


class Lifetimes:
    """The model of a store with the string commands of `Commands`, plus TTLs, collections and streams.

    A TTL is set by SET with PX or EX, and by PEXPIRE and EXPIRE without options. It is kept by SET with KEEPTTL and by
    commands that modify a value in place, and removed by PERSIST and any other SET. A key that is ever used as a
    collection supports the commands of `holdings` and the TTL commands.
    """

    initial: Hashable = None

    def __init__(self, history: Iterable[Request]) -> None:
        seen = list(history)
        self._commands: Final = Commands(map(_as_read, seen))
        commands = [command for request in seen for command in _commands(request)]
        self._typed: Final = frozenset(
            key for command in commands if command[0] in TYPED_COMMANDS for key in keys_of(command)
        )
        self._expiring: Final = self._typed.union(command[1] for command in commands if _uses_ttl(command))
        adds = any(command[0] == b"XADD" for command in commands)
        self._entry_ids: Final = revealed_ids(pair for request in seen for pair in _replies(request)) if adds else {}

    def action(self, request: Request) -> Action:
        """Return the effect of `request`; raises ValueError for an unsupported command or option."""
        if request.asked[0] == CHANGED:
            return _changed(request)
        if request.asked[0] == ENDS:
            return _expiry_action(request)
        if request.asked[0] == DRAWN:
            return self._drawn(request)
        commands = tuple(_commands(request))
        keys = tuple(dict.fromkeys(key for command in commands for key in command_keys(command)))
        if self._expiring.isdisjoint(keys):
            return self._commands.action(request)
        answered = UNKNOWN if request.returned_at is None else plain_answer(request.answered)
        is_transaction = isinstance(request.asked[0], tuple)
        answers = answered if is_transaction and isinstance(answered, tuple) else (answered,) * len(commands)

        def step(values: Values) -> Values | None:
            held = dict(zip(keys, values, strict=True))
            for number, (command, answer) in enumerate(zip(commands, answers, strict=True)):
                if not self._explains(command, answer, held, _ttl_id(request, number)):
                    return None
            return tuple(held.values())

        return Action(
            keys=tuple(key.decode("utf-8", "surrogateescape") for key in keys),
            step=step,
            only_reads=all(command[0] in ONLY_READING or command[0] == b"MGET" for command in commands)
            or all(map(had_no_effect, commands, answers)),
            same_as=(commands, answered, _ttl_id(request, 0) if any(map(_ttl_s, commands)) else None),
        )

    def _drawn(self, request: Request) -> Action:
        """Model one possible outcome of an SPOP whose reply was lost; a no-op if another outcome took effect."""
        _, token, commands = request.asked
        assert isinstance(commands, tuple)
        action = self.action(replace(request, asked=commands))

        def step(values: Values) -> Values | None:
            *held, decided = values
            if decided is not None:
                return values
            after = action.step(tuple(held))
            return None if after is None else (*after, True)

        return Action(keys=(*action.keys, str(token)), step=step)

    def _explains(self, command: Sequence[bytes], answer: object, held: dict[bytes, object], name: TtlId) -> bool:
        """Apply one command to the values in `held`, and check that the received reply is possible."""
        if command[0] in _EXPIRY or command[0] == b"PERSIST":
            old = held[command[1]]
            is_done = isinstance(old, Life) and (command[0] != b"PERSIST" or old.deadline is not None)
            if isinstance(old, Life) and is_done:
                held[command[1]] = Life(old.text, None if command[0] == b"PERSIST" else name)
            return answer is UNKNOWN or answer == is_done
        if command[0] == b"XADD" and answer is UNKNOWN:
            answer = self._entry_ids.get(added_fields(command), UNKNOWN)
        if command[0] in TYPED_COMMANDS or not self._typed.isdisjoint(command_keys(command)):
            return explains(command, answer, held)
        before = {key: held[key] for key in command_keys(command)}
        texts: dict[bytes, object] = {
            key: life.text if isinstance(life, Life) else life for key, life in before.items()
        }
        for command_model in models_of(_without_ttl(command), answer):
            if not command_model.explains(texts):
                return False
        for key, new in texts.items():
            held[key] = new
            if key in self._expiring and isinstance(new, bytes):
                held[key] = Life(new, _ttl_after(command, before[key], name))
        return True


def _ttl_after(command: Sequence[bytes], before: object, name: TtlId) -> TtlId | None:
    """Return a key's TTL after a string command: overwriting the value replaces the TTL, unless KEEPTTL is given."""
    options = command[3:] if command[0] == b"SET" else ()
    old = before if isinstance(before, Life) else None
    is_refused = (b"NX" in options and old is not None) or (b"XX" in options and old is None)
    if command[0] not in {b"SET", b"GETSET", b"MSET"} or b"KEEPTTL" in options or is_refused:
        return None if old is None else old.deadline
    return None if _ttl_s(command) is None else name


def _expiry_action(request: Request) -> Action:
    """Model an expiry request: it deletes the key if the key still has that TTL."""
    _, key, name = request.asked

    def step(values: Values) -> Values | None:
        (life,) = values
        return (None,) if isinstance(life, Life) and life.deadline == name else values

    return Action(keys=(str(key),), step=step)


def _as_read(request: Request) -> Request:
    """Return a `CHANGED` request (an aborted transaction) with its watched value as its reply; any other unchanged.

    This keeps `AnsweredTexts` from replacing that value by a placeholder, as it does with strings that no reply shows.
    """
    return replace(request, answered=request.asked[2]) if request.asked[0] == CHANGED else request


def _changed(request: Request) -> Action:
    """Model an aborted transaction: the key must differ from the watched value."""
    _, key, was = request.asked
    before = None if was is None else text(was)

    def step(values: Values) -> Values | None:
        (now,) = values
        held = now.text if isinstance(now, Life) else now
        return None if held is not ANYTHING and held == before else values

    return Action(keys=(str(key),), step=step, only_reads=True, is_by_key=True)


def _ttl_id(request: Request, number: int) -> TtlId:
    """Return the identity of the TTL that command `number` of `request` sets."""
    return request.client, request.invoked_at, request.asked, number


def _commands(request: Request) -> Iterator[tuple[bytes, ...]]:
    """Yield the commands of a request as bytes, with their names and SET options in upper case."""
    if request.asked[0] in {ENDS, CHANGED}:
        return
    asked = request.asked[2] if request.asked[0] == DRAWN else request.asked
    assert isinstance(asked, tuple)
    for command in asked if isinstance(asked[0], tuple) else (asked,):
        assert isinstance(command, tuple)
        name, *arguments = map(text, command)
        options = [each.upper() for each in arguments[2:]] if name.upper() == b"SET" else arguments[2:]
        yield name.upper(), *arguments[:2], *options


def _replies(request: Request) -> Iterable[tuple[tuple[bytes, ...], object]]:
    """Return each command of a request with its reply; nothing if the outcome is unknown."""
    if request.returned_at is None:
        return ()
    answered = plain_answer(request.answered)
    answers = answered if isinstance(request.asked[0], tuple) and isinstance(answered, tuple) else (answered,)
    return zip(_commands(request), answers, strict=False)


def command_keys(command: Sequence[bytes]) -> Sequence[bytes]:
    """Return the key arguments of any command of the model."""
    if command[0] in TYPED_COMMANDS:
        return keys_of(command)
    if command[0] in {b"MGET", b"DEL", b"EXISTS"}:
        return command[1:]
    return command[1::2] if command[0] == b"MSET" else command[1:2]


def _ttls(command: Sequence[bytes]) -> Iterator[tuple[bytes, float]]:
    """Yield the key and the TTL in seconds, if the command sets a TTL."""
    found = _ttl_s(command)
    if found is not None:
        yield command[1], found


def _uses_ttl(command: Sequence[bytes]) -> bool:
    return command[0] in {*_EXPIRY, b"PERSIST"} or (command[0] == b"SET" and not _CONDITIONS.issuperset(command[3:]))


def _ttl_s(command: Sequence[bytes]) -> float | None:
    if command[0] in _EXPIRY:
        return int(command[2]) * _EXPIRY[command[0]]
    if command[0] == b"SET":
        for option, amount in pairwise(command[3:]):
            if option in _UNITS:
                return int(amount) * _UNITS[option]
    return None


def _without_ttl(command: Sequence[bytes]) -> Sequence[bytes]:
    """Remove the TTL options from a SET, so that the string model accepts it."""
    if command[0] != b"SET":
        return command
    kept = list(command[:3])
    rest = iter(command[3:])
    for option in rest:
        if option in _UNITS:
            next(rest)
        elif option != b"KEEPTTL":
            kept.append(option)
    return kept
