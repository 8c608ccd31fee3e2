"""The exactly-once check for counters. Linearizability implies it, but this check reports the size of the error."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Literal

from linearizability.minimize import shown
from linearizability.requests import Request
from linearizability.strings import ERROR

_SIGNS = {"INCR": 1, "INCRBY": 1, "DECR": -1, "DECRBY": -1}


@dataclass(frozen=True, slots=True, kw_only=True)
class Miscount:
    """A counter whose final value is too high or too low for its increments; `by` is the absolute difference."""

    key: str
    kind: Literal["applied twice", "lost", "lost or applied twice"]
    by: int
    explanation: str


def miscount(history: Iterable[Request], key: str, *, holds: int, held: int = 0) -> Miscount | None:
    """Compare the final value of a counter, `holds`, with its INCR, INCRBY, DECR and DECRBY requests in `history`.

    An acknowledged request counts once; one with an unknown outcome counts once or not at all. `held` is the initial
    value. No other command may have written `key`, and no request may still be in flight. Return None if they agree.
    """
    acknowledged: list[int] = []
    unknown: list[int] = []
    for request in history:
        added = unknown if request.returned_at is None else acknowledged
        added.extend(_added(request, key))
    sure = held + sum(acknowledged)
    least, most = sure + sum(by for by in unknown if by < 0), sure + sum(by for by in unknown if by > 0)
    if least <= holds <= most:
        return None
    by = holds - most if holds > most else holds - least
    along, against = ([each for each in acknowledged + unknown if each * by * sign > 0] for sign in (1, -1))
    kind: Literal["applied twice", "lost", "lost or applied twice"] = "lost or applied twice"
    if not along or not against:
        kind = "applied twice" if along else "lost"
    due = str(least) if least == most else f"{least} to {most}"
    return Miscount(
        key=key,
        kind=kind,
        by=abs(by),
        explanation=f"key {shown(key)} holds {holds} instead of {due}: an amount of {abs(by)} was {kind} "
        f"({len(acknowledged)} increments acknowledged, {len(unknown)} of unknown outcome)",
    )


def _added(request: Request, key: str) -> Iterator[int]:
    """Yield the amounts that a request's commands add to `key`. A command with an error reply adds nothing."""
    commands: Sequence[object] = (request.asked,)
    answers: Sequence[object] = (request.answered,)
    if all(isinstance(each, tuple) for each in request.asked):
        commands = request.asked
        answers = request.answered if isinstance(request.answered, tuple) else [None] * len(commands)
    for command, answer in zip(commands, answers, strict=True):
        assert isinstance(command, tuple)
        match [each.decode() if isinstance(each, bytes) else str(each) for each in command]:
            case [name, changed, *by] if changed == key and name.upper() in _SIGNS and answer is not ERROR:
                yield _SIGNS[name.upper()] * int(by[0] if by else 1)
            case _:
                pass
