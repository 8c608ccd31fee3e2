"""Commands on parts of a string."""

from kvstore.execution.context import State
from kvstore.execution.errors import Refusal, whole
from kvstore.execution.spec import UNCHANGED, Outcome
from kvstore.resp import replies


def append(state: State, arguments: tuple[str, ...]) -> Outcome:
    """APPEND key value."""
    _, key, text = arguments
    value = state.string_value(key)
    whole_text = text if value is None else value.data + text
    return replies.integer(len(whole_text)), (state.put(key, whole_text, deadline_ms=value and value.deadline_ms),)


def getrange(state: State, arguments: tuple[str, ...]) -> Outcome:
    """GETRANGE key start end, and SUBSTR; both ends are included, and count from the end when they are negative."""
    start, end = whole(arguments[2]), whole(arguments[3])
    text = state.string(arguments[1]) or ""
    if start < 0 and end < 0 and start > end:
        return replies.bulk(""), UNCHANGED
    first, last = (max(at + len(text), 0) if at < 0 else at for at in (start, end))
    return replies.bulk(text[first : last + 1]), UNCHANGED


def setrange(state: State, arguments: tuple[str, ...]) -> Outcome:
    """SETRANGE key offset value; before a place that is beyond the end come zeros."""
    _, key, offset, text = arguments
    start = whole(offset)
    if start < 0:
        raise Refusal("ERR offset is out of range")
    value = state.string_value(key)
    old = "" if value is None else value.data
    if not text:
        return replies.integer(len(old)), UNCHANGED
    state.check_length(start + len(text))
    new = old[:start].ljust(start, "\0") + text + old[start + len(text) :]
    return replies.integer(len(new)), (state.put(key, new, deadline_ms=value and value.deadline_ms),)
