"""The checks of the campaign `bursts`, whose help lists the promises."""

from collections.abc import Sequence
from itertools import chain
from typing import Final, TypeAlias

LIMIT: Final = 5

Rounds: TypeAlias = Sequence[Sequence[object]]
"""The outcome of each call, by round: a reply, which is false for a refusal, or `{"error": TEXT}`."""

_HOLDERS: Final = {"lock": 1, "semaphore": LIMIT}


def figure(promise: str, rounds: Rounds) -> str:
    """Return the numbers that the promise is about, for a table."""
    if errors := _errors(rounds):
        return f"{len(errors)} errors"
    if promise in _HOLDERS:
        return "/".join(map(str, sorted(set(_admitted(rounds)))))
    return str(sum(_admitted(rounds)) if promise.endswith("limit") else _distinct(rounds))


def breach(promise: str, rounds: Rounds, with_redis: Rounds) -> str | None:
    """Return how the outcomes break the promise, or None if they keep it."""
    calls, admitted = sum(map(len, rounds)), _admitted(rounds)
    if errors := _errors(rounds):
        return f"{len(errors)} calls have failed, the first with {errors[0]}"
    if promise in _HOLDERS:
        is_kept = set(admitted) == {_HOLDERS[promise]}
        return None if is_kept else f"the rounds had {admitted} holders instead of {_HOLDERS[promise]}"
    if promise.endswith("limit"):
        most = {"limit": LIMIT, "rough limit": max(3 * LIMIT, sum(_admitted(with_redis)))}[promise]
        return None if LIMIT <= sum(admitted) <= most else f"a limit of {LIMIT} has admitted {sum(admitted)} of {calls}"
    least = {"unique": calls, "spread": calls * 3 // 4}[promise]
    return None if _distinct(rounds) >= least else f"{calls} calls got {_distinct(rounds)} different replies"


def _errors(rounds: Rounds) -> list[str]:
    return [each["error"] for each in chain(*rounds) if isinstance(each, dict)]


def _admitted(rounds: Rounds) -> list[int]:
    return [sum(bool(each) and not isinstance(each, dict) for each in outcomes) for outcomes in rounds]


def _distinct(rounds: Rounds) -> int:
    return len(set(filter(None, chain(*rounds))))
