"""Keys that end, whatever they hold: one is gone some time after its deadline, and not before.

The checker knows no clock. What takes a key away is a request of its own, which `with_ends` adds to a history for each
deadline that is set; and it takes the key away only if that still has this deadline.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import pairwise
from typing import Final, TypeAlias

from linearizability.answered_texts import text
from linearizability.commands import Commands, deeds_of, plain_answer
from linearizability.deeds import UNKNOWN
from linearizability.draws import DRAWN
from linearizability.holdings import ONLY_READING, TYPED_COMMANDS, Life, explains, keys_of
from linearizability.requests import ANYTHING, Action, Request, Values

ENDS: Final = "ENDS"
"""Not a command: the time of a key is over."""
CHANGED: Final = "CHANGED"
"""`("CHANGED", "k", "v")` is no command either: a transaction was refused, for `k` did not hold `v` any more."""

Name: TypeAlias = Hashable
"""Of a deadline: which request has set it."""

_UNITS: Final = {b"PX": 0.001, b"EX": 1.0}
_EXPIRY: Final = {b"PEXPIRE": 0.001, b"EXPIRE": 1.0}
_CONDITIONS: Final = frozenset({b"NX", b"XX", b"GET"})


def with_ends(history: Iterable[Request], *, early_s: float, late_s: float | None) -> list[Request]:
    """The history, and in it the ends of all deadlines that it sets.

    A key is there until `early_s` before its time is over, counted from when its deadline may have been set, and not
    `late_s` after it; where that is None, it may be there for any time.
    """
    seen = list(history)
    ends = (
        Request(
            client="time",
            asked=(ENDS, key.decode("utf-8", "surrogateescape"), _name(request, number)),
            invoked_at=max(request.invoked_at, request.invoked_at + lasts_s - early_s),
            returned_at=None
            if late_s is None or request.returned_at is None
            else request.returned_at + lasts_s + late_s,
        )
        for request in seen
        for number, command in enumerate(_commands(request))
        for key, lasts_s in _deadlines(command)
    )
    return [*seen, *ends]


class Lifetimes:
    """The model of a store that knows, beside all that `Commands` does, deadlines, hashes and sets.

    Deadlines are set by SET with PX or EX, PEXPIRE and EXPIRE without options, kept by SET with KEEPTTL and by whatever
    changes a part of what is there, and ended by PERSIST and by any other SET. On a key that is ever used as a hash or
    a set, the commands of `holdings` are known, and those on deadlines.
    """

    initial: Hashable = None

    def __init__(self, history: Iterable[Request]) -> None:
        seen = list(history)
        self._commands: Final = Commands(map(_as_read, seen))
        commands = [command for request in seen for command in _commands(request)]
        self._holding: Final = frozenset(
            key for command in commands if command[0] in TYPED_COMMANDS for key in keys_of(command)
        )
        self._mortal: Final = self._holding.union(command[1] for command in commands if _concerns_deadlines(command))

    def action(self, request: Request) -> Action:
        """Say what `request` does; ValueError for a command or an option that is not known."""
        if request.asked[0] == CHANGED:
            return _changed(request)
        if request.asked[0] == ENDS:
            return _ends(request)
        if request.asked[0] == DRAWN:
            return self._drawn(request)
        commands = tuple(_commands(request))
        keys = tuple(dict.fromkeys(key for command in commands for key in _keys(command)))
        if self._mortal.isdisjoint(keys):
            return self._commands.action(request)
        answered = UNKNOWN if request.returned_at is None else plain_answer(request.answered)
        is_transaction = isinstance(request.asked[0], tuple)
        answers = answered if is_transaction and isinstance(answered, tuple) else (answered,) * len(commands)

        def step(values: Values) -> Values | None:
            held = dict(zip(keys, values, strict=True))
            for number, (command, answer) in enumerate(zip(commands, answers, strict=True)):
                if not self._explains(command, answer, held, _name(request, number)):
                    return None
            return tuple(held.values())

        return Action(
            keys=tuple(key.decode("utf-8", "surrogateescape") for key in keys),
            step=step,
            only_reads=all(command[0] in ONLY_READING or command[0] == b"MGET" for command in commands),
            same_as=(commands, answered, _name(request, 0) if any(map(_lasts_s, commands)) else None),
        )

    def _drawn(self, request: Request) -> Action:
        """What chance may have decided, if it has not decided otherwise."""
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

    def _explains(self, command: Sequence[bytes], answer: object, held: dict[bytes, object], name: Name) -> bool:
        """Run one command, and say whether its answer can be the one that was given."""
        if command[0] in _EXPIRY or command[0] == b"PERSIST":
            old = held[command[1]]
            is_done = isinstance(old, Life) and (command[0] != b"PERSIST" or old.deadline is not None)
            if isinstance(old, Life) and is_done:
                held[command[1]] = Life(old.text, None if command[0] == b"PERSIST" else name)
            return answer is UNKNOWN or answer == is_done
        if command[0] in TYPED_COMMANDS or not self._holding.isdisjoint(_keys(command)):
            return explains(command, answer, held)
        before = {key: held[key] for key in _keys(command)}
        texts: dict[bytes, object] = {
            key: life.text if isinstance(life, Life) else life for key, life in before.items()
        }
        for deed in deeds_of(_without_deadline(command), answer):
            if not deed.explains(texts):
                return False
        for key, new in texts.items():
            held[key] = new
            if key in self._mortal and isinstance(new, bytes):
                held[key] = Life(new, _deadline_after(command, before[key], name))
        return True


def _deadline_after(command: Sequence[bytes], before: object, name: Name) -> Name | None:
    """The deadline of a key that is there after a command: whatever writes a text anew says that of it, too."""
    options = command[3:] if command[0] == b"SET" else ()
    old = before if isinstance(before, Life) else None
    is_refused = (b"NX" in options and old is not None) or (b"XX" in options and old is None)
    if command[0] not in {b"SET", b"GETSET", b"MSET"} or b"KEEPTTL" in options or is_refused:
        return None if old is None else old.deadline
    return None if _lasts_s(command) is None else name


def _ends(request: Request) -> Action:
    """A key goes if it still has that deadline."""
    _, key, name = request.asked

    def step(values: Values) -> Values | None:
        (life,) = values
        return (None,) if isinstance(life, Life) and life.deadline == name else values

    return Action(keys=(str(key),), step=step)


def _as_read(request: Request) -> Request:
    """What was read before a transaction that is refused is told apart from all else, like any answer."""
    return replace(request, answered=request.asked[2]) if request.asked[0] == CHANGED else request


def _changed(request: Request) -> Action:
    """A key holds something else."""
    _, key, was = request.asked
    before = None if was is None else text(was)

    def step(values: Values) -> Values | None:
        (now,) = values
        held = now.text if isinstance(now, Life) else now
        return None if held is not ANYTHING and held == before else values

    return Action(keys=(str(key),), step=step, only_reads=True, is_by_key=True)


def _name(request: Request, number: int) -> Name:
    """What tells the deadline that a command of a request sets from all others."""
    return request.client, request.invoked_at, request.asked, number


def _commands(request: Request) -> Iterator[tuple[bytes, ...]]:
    """All commands of a request, their names and options in capitals."""
    if request.asked[0] in {ENDS, CHANGED}:
        return
    asked = request.asked[2] if request.asked[0] == DRAWN else request.asked
    assert isinstance(asked, tuple)
    for command in asked if isinstance(asked[0], tuple) else (asked,):
        assert isinstance(command, tuple)
        name, *arguments = map(text, command)
        options = [each.upper() for each in arguments[2:]] if name.upper() == b"SET" else arguments[2:]
        yield name.upper(), *arguments[:2], *options


def _keys(command: Sequence[bytes]) -> Sequence[bytes]:
    if command[0] in TYPED_COMMANDS:
        return keys_of(command)
    if command[0] in {b"MGET", b"DEL", b"EXISTS"}:
        return command[1:]
    return command[1::2] if command[0] == b"MSET" else command[1:2]


def _deadlines(command: Sequence[bytes]) -> Iterator[tuple[bytes, float]]:
    """Which key a command gives a deadline, and how long that is from then on, in seconds."""
    found = _lasts_s(command)
    if found is not None:
        yield command[1], found


def _concerns_deadlines(command: Sequence[bytes]) -> bool:
    return command[0] in {*_EXPIRY, b"PERSIST"} or (command[0] == b"SET" and not _CONDITIONS.issuperset(command[3:]))


def _lasts_s(command: Sequence[bytes]) -> float | None:
    if command[0] in _EXPIRY:
        return int(command[2]) * _EXPIRY[command[0]]
    if command[0] == b"SET":
        for option, amount in pairwise(command[3:]):
            if option in _UNITS:
                return int(amount) * _UNITS[option]
    return None


def _without_deadline(command: Sequence[bytes]) -> Sequence[bytes]:
    """A SET as `Commands` knows it."""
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
