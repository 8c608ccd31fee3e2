"""Commands that look at strings, and that count."""

from kvstore.execution import x_commands_long_answers
from kvstore.execution.context import State
from kvstore.execution.errors import Refusal, whole
from kvstore.execution.spec import UNCHANGED, Outcome
from kvstore.keyspace.records import STRING
from kvstore.resp import replies
from kvstore.resp.text import INTEGER_MAX, INTEGER_MIN


def get(state: State, arguments: tuple[str, ...]) -> Outcome:
    """GET key."""
    text = state.string(arguments[1])
    return replies.null(state.protocol) if text is None else replies.bulk(text), UNCHANGED


def mget(state: State, arguments: tuple[str, ...]) -> Outcome:
    """MGET key [key ...]; what is no string is missing."""
    found = [state.value(key) for key in arguments[1:]]
    texts = [value.data if value is not None and value.type == STRING else None for value in found]
    return x_commands_long_answers.array(replies.bulk_or_null(text, state.protocol) for text in texts), UNCHANGED


def strlen(state: State, arguments: tuple[str, ...]) -> Outcome:
    """STRLEN key."""
    return replies.integer(len(state.string(arguments[1]) or "")), UNCHANGED


def incr(state: State, arguments: tuple[str, ...]) -> Outcome:
    """INCR key."""
    return _add(state, arguments[1], 1)


def decr(state: State, arguments: tuple[str, ...]) -> Outcome:
    """DECR key."""
    return _add(state, arguments[1], -1)


def incrby(state: State, arguments: tuple[str, ...]) -> Outcome:
    """INCRBY key increment."""
    return _add(state, arguments[1], whole(arguments[2]))


def decrby(state: State, arguments: tuple[str, ...]) -> Outcome:
    """DECRBY key decrement."""
    decrement = whole(arguments[2])
    if decrement == INTEGER_MIN:
        raise Refusal("ERR decrement would overflow")
    return _add(state, arguments[1], -decrement)


def _add(state: State, key: str, increment: int) -> Outcome:
    """A key that is not there counts from 0; its deadline, if it has one, stays."""
    value = state.string_value(key)
    total = increment if value is None else whole(value.data) + increment
    if not INTEGER_MIN <= total <= INTEGER_MAX:
        raise Refusal("ERR increment or decrement would overflow")
    return f":{total}\r\n", (state.put(key, str(total), deadline_ms=value and value.deadline_ms),)
