"""Commands on when keys end."""

from typing import Final

from kvstore.commands import x_commands_deadline_options
from kvstore.execution.context import State
from kvstore.execution.errors import Refusal, whole
from kvstore.execution.spec import UNCHANGED, Outcome
from kvstore.keyspace.records import Value
from kvstore.resp import replies
from kvstore.resp.text import folded

_UNITS: Final = {"expire": "ex", "pexpire": "px", "expireat": "exat", "pexpireat": "pxat"}
_CONDITIONS: Final = frozenset({"nx", "xx", "gt", "lt"})
_NOT_THERE: Final = -2
_WITHOUT_END: Final = -1


def expire(state: State, arguments: tuple[str, ...]) -> Outcome:
    """EXPIRE key seconds [NX | XX | GT | LT], and its three other forms."""
    name, key, amount, *rest = arguments
    conditions = _conditions(rest)
    end = x_commands_deadline_options.moment(state, _UNITS[folded(name)], whole(amount), folded(name))
    value = state.value(key)
    if value is None or not _may_end(value, end, conditions):
        return ":0\r\n", UNCHANGED
    return ":1\r\n", (state.keep(key, value, deadline_ms=end),)


def _conditions(words: list[str]) -> frozenset[str]:
    for word in words:
        if folded(word) not in _CONDITIONS:
            raise Refusal(f"ERR Unsupported option {word}")
    conditions = frozenset(map(folded, words))
    if "nx" in conditions and len(conditions) > 1:
        raise Refusal("ERR NX and XX, GT or LT options at the same time are not compatible")
    if {"gt", "lt"} <= conditions:
        raise Refusal("ERR GT and LT options at the same time are not compatible")
    return conditions


def _may_end(value: Value, end: int, conditions: frozenset[str]) -> bool:
    """A key without an end ends later than any other."""
    now = value.deadline_ms
    return not (
        ("nx" in conditions and now is not None)
        or ("xx" in conditions and now is None)
        or ("gt" in conditions and (now is None or end <= now))
        or ("lt" in conditions and now is not None and end >= now)
    )


def persist(state: State, arguments: tuple[str, ...]) -> Outcome:
    """PERSIST key."""
    value = state.value(arguments[1])
    if value is None or value.deadline_ms is None:
        return ":0\r\n", UNCHANGED
    return ":1\r\n", (state.keep(arguments[1], value, deadline_ms=None),)


def pexpiretime(state: State, arguments: tuple[str, ...]) -> Outcome:
    """PEXPIRETIME key."""
    return replies.integer(_end(state, arguments[1])), UNCHANGED


def expiretime(state: State, arguments: tuple[str, ...]) -> Outcome:
    """EXPIRETIME key."""
    return replies.integer(_seconds(_end(state, arguments[1]))), UNCHANGED


def pttl(state: State, arguments: tuple[str, ...]) -> Outcome:
    """PTTL key."""
    return replies.integer(_left(state, arguments[1])), UNCHANGED


def ttl(state: State, arguments: tuple[str, ...]) -> Outcome:
    """TTL key."""
    return replies.integer(_seconds(_left(state, arguments[1]))), UNCHANGED


def _end(state: State, key: str) -> int:
    value = state.value(key)
    if value is None:
        return _NOT_THERE
    return _WITHOUT_END if value.deadline_ms is None else value.deadline_ms


def _left(state: State, key: str) -> int:
    end = _end(state, key)
    return end if end < 0 else end - state.now_ms


def _seconds(milliseconds: int) -> int:
    """To the nearest second; what is no time stays."""
    return milliseconds if milliseconds < 0 else (milliseconds + 500) // 1000
