"""When a key is to end, as clients say it: `EX 60`, `PXAT 1767225600000`, `PERSIST`, ..."""

from dataclasses import dataclass
from typing import Final

from kvstore.execution.context import State
from kvstore.execution.errors import SYNTAX, Refusal, whole
from kvstore.resp.text import INTEGER_MAX, folded

_UNITS: Final = {"ex": (1000, True), "px": (1, True), "exat": (1000, False), "pxat": (1, False)}
"""Milliseconds, and whether they are counted from now."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Options:
    """What follows a key and a value; words without a value in lower case."""

    words: frozenset[str]
    unit: str = ""
    amount: str = ""


def read(arguments: tuple[str, ...], allowed: frozenset[str]) -> Options:
    """Sort out the options of SET and GETEX; each says at most one thing about the key's end."""
    words, unit, amount = set[str](), "", ""
    at = 0
    while at < len(arguments):
        word = folded(arguments[at])
        if word in _UNITS and at + 1 < len(arguments) and unit in {"", word}:
            unit, amount = word, arguments[at + 1]
            at += 1
        elif word in allowed:
            words.add(word)
        else:
            raise Refusal(SYNTAX)
        at += 1
    if len(words & {"keepttl", "persist"}) + bool(unit) > 1 or {"nx", "xx"} <= words:
        raise Refusal(SYNTAX)
    return Options(words=frozenset(words), unit=unit, amount=amount)


def deadline(state: State, unit: str, amount: str, command: str) -> int:
    """The end in milliseconds since 1970; it must not be before now when it is counted from there."""
    number = whole(amount)
    end = moment(state, unit, number, command)
    if number <= 0:
        raise invalid(command)
    return end


def moment(state: State, unit: str, number: int, command: str) -> int:
    """The same for any number: an end that is over already removes the key."""
    factor, from_now = _UNITS[unit]
    end = number * factor + (state.now_ms if from_now else 0)
    if from_now and number > 0:
        end += state.uncertainty_ms  # so that the TTL is not cut short when the time turns out to be later
    if abs(number * factor) > INTEGER_MAX or end > INTEGER_MAX:
        raise invalid(command)
    return end


def invalid(command: str) -> Refusal:
    """No key can end then."""
    return Refusal(f"ERR invalid expire time in '{command}' command")
