"""Commands on keys, whatever is under them."""

from kvstore.execution import x_commands_long_answers
from kvstore.execution.context import State
from kvstore.execution.glob import matcher
from kvstore.execution.spec import UNCHANGED, Outcome
from kvstore.resp import replies


def delete(state: State, arguments: tuple[str, ...]) -> Outcome:
    """DEL key [key ...]; the same for UNLINK."""
    there = [key for key in dict.fromkeys(arguments[1:]) if state.has(key)]
    return replies.integer(len(there)), [state.remove(key) for key in there]


def exists(state: State, arguments: tuple[str, ...]) -> Outcome:
    """EXISTS key [key ...]; a key that is named twice counts twice."""
    return replies.integer(sum(map(state.has, arguments[1:]))), UNCHANGED


def type_(state: State, arguments: tuple[str, ...]) -> Outcome:
    """TYPE key."""
    return replies.simple(state.type_of(arguments[1]) or "none"), UNCHANGED


def keys(state: State, arguments: tuple[str, ...]) -> Outcome:
    """KEYS pattern."""
    matches = matcher(arguments[1])
    return x_commands_long_answers.array(replies.bulk(key) for key, _ in state.all_keys() if matches(key)), UNCHANGED
