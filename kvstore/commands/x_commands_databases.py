"""Commands on whole databases, and what a server of databases is asked for."""

from kvstore.execution.context import State
from kvstore.execution.errors import SYNTAX, Refusal
from kvstore.execution.spec import UNCHANGED, Outcome
from kvstore.keyspace.records import DATABASES
from kvstore.resp import replies
from kvstore.resp.replies import OK
from kvstore.resp.text import folded


def dbsize(state: State, arguments: tuple[str, ...]) -> Outcome:  # noqa: ARG001 - as all commands
    """DBSIZE."""
    return replies.integer(state.count()), UNCHANGED


def flushdb(state: State, arguments: tuple[str, ...]) -> Outcome:
    """FLUSHDB [ASYNC | SYNC]; it makes no difference, for nothing is ever waited for."""
    _check_mode(arguments)
    return OK, state.empty(state.db)


def flushall(state: State, arguments: tuple[str, ...]) -> Outcome:
    """FLUSHALL [ASYNC | SYNC]."""
    _check_mode(arguments)
    return OK, [change for db in range(DATABASES) for change in state.empty(db)]


def _check_mode(arguments: tuple[str, ...]) -> None:
    if len(arguments) > 2 or not {folded(mode) for mode in arguments[1:]} <= {"async", "sync"}:
        raise Refusal(SYNTAX)


def time(state: State, arguments: tuple[str, ...]) -> Outcome:  # noqa: ARG001 - as all commands
    """TIME: seconds, and microseconds behind them, which end with the millisecond."""
    seconds, milliseconds = divmod(state.now_ms, 1000)
    return replies.array([replies.bulk(str(seconds)), replies.bulk(str(milliseconds * 1000))]), UNCHANGED
