"""Commands that put a string under a key, under conditions or for some time."""

from typing import Final

from kvstore.commands import x_commands_deadline_options
from kvstore.execution.context import State
from kvstore.execution.errors import wrong_number
from kvstore.execution.spec import UNCHANGED, Outcome
from kvstore.resp import replies
from kvstore.resp.replies import OK
from messages.snapshot import Change

_SET: Final = frozenset({"nx", "xx", "get", "keepttl"})
_GETEX: Final = frozenset({"persist"})


def set_(state: State, arguments: tuple[str, ...]) -> Outcome:
    """SET key value [NX | XX] [GET] [EX seconds | PX milliseconds | EXAT second | PXAT millisecond | KEEPTTL]."""
    if len(arguments) == 3:
        return OK, (state.put(arguments[1], arguments[2]),)
    _, key, text, *rest = arguments
    options = x_commands_deadline_options.read(tuple(rest), _SET)
    deadline = (
        x_commands_deadline_options.deadline(state, options.unit, options.amount, "set") if options.unit else None
    )
    old = state.string_value(key) if "get" in options.words else state.value(key)
    if "keepttl" in options.words and old is not None:
        deadline = old.deadline_ms
    done = ("nx" if old is not None else "xx") not in options.words
    if "get" in options.words:
        answer = replies.bulk_or_null(old and old.data, state.protocol)
    else:
        answer = OK if done else replies.null(state.protocol)
    return answer, (state.put(key, text, deadline_ms=deadline),) if done else UNCHANGED


def setnx(state: State, arguments: tuple[str, ...]) -> Outcome:
    """SETNX key value."""
    _, key, text = arguments
    return (":0\r\n", UNCHANGED) if state.has(key) else (":1\r\n", (state.put(key, text),))


def setex(state: State, arguments: tuple[str, ...]) -> Outcome:
    """SETEX key seconds value."""
    _, key, amount, text = arguments
    return OK, (state.put(key, text, deadline_ms=x_commands_deadline_options.deadline(state, "ex", amount, "setex")),)


def psetex(state: State, arguments: tuple[str, ...]) -> Outcome:
    """PSETEX key milliseconds value."""
    _, key, amount, text = arguments
    return OK, (state.put(key, text, deadline_ms=x_commands_deadline_options.deadline(state, "px", amount, "psetex")),)


def getset(state: State, arguments: tuple[str, ...]) -> Outcome:
    """GETSET key value."""
    _, key, text = arguments
    return replies.bulk_or_null(state.string(key), state.protocol), (state.put(key, text),)


def getdel(state: State, arguments: tuple[str, ...]) -> Outcome:
    """GETDEL key."""
    text = state.string(arguments[1])
    return replies.bulk_or_null(text, state.protocol), UNCHANGED if text is None else (state.remove(arguments[1]),)


def getex(state: State, arguments: tuple[str, ...]) -> Outcome:
    """GETEX key [EX seconds | PX milliseconds | EXAT second | PXAT millisecond | PERSIST]."""
    _, key, *rest = arguments
    options = x_commands_deadline_options.read(tuple(rest), _GETEX)
    value = state.string_value(key)
    if value is None:
        return replies.null(state.protocol), UNCHANGED
    changes: tuple[Change, ...] = ()
    if options.unit:
        end = x_commands_deadline_options.deadline(state, options.unit, options.amount, "getex")
        changes = (state.put(key, value.data, deadline_ms=end),)
    elif "persist" in options.words and value.deadline_ms is not None:
        changes = (state.put(key, value.data),)
    return replies.bulk(value.data), changes


def mset(state: State, arguments: tuple[str, ...]) -> Outcome:
    """MSET key value [key value ...]."""
    return OK, _pairs(state, arguments, "mset")


def msetnx(state: State, arguments: tuple[str, ...]) -> Outcome:
    """MSETNX key value [key value ...]; all, or nothing when there is one of them."""
    changes = _pairs(state, arguments, "msetnx")
    return (":0\r\n", UNCHANGED) if any(map(state.has, arguments[1::2])) else (":1\r\n", changes)


def _pairs(state: State, arguments: tuple[str, ...], name: str) -> list[Change]:
    if not len(arguments) % 2:
        raise wrong_number(name)
    return [state.put(key, text) for key, text in zip(arguments[1::2], arguments[2::2], strict=True)]
