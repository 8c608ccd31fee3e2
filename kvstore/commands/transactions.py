"""Transactions on the leader: `WATCH`, and the execution of the commands queued between `MULTI` and `EXEC`."""

from collections.abc import Callable

from kvstore.execution import errors
from kvstore.execution.context import ExecutionContext
from kvstore.execution.spec import UNCHANGED, Outcome
from kvstore.resp import replies
from messages.call import Call, Transaction, Watched

NOT_THERE = "0"
"""The version that `WATCH` reports for a missing key; no log entry has this index."""


def watch(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """WATCH key [key ...]: return the keys' versions to the session, which stores them and replies `OK` to the
    client.
    """
    return replies.simple(" ".join(_number(state, key) for key in arguments[1:])), UNCHANGED


def _number(state: ExecutionContext, key: str) -> str:
    value = state.value(key)
    return NOT_THERE if value is None else value.number


def _has_changed(state: ExecutionContext, watched: Watched) -> bool:
    state.use(watched.db, state.protocol)
    return _number(state, watched.key) != watched.number


def execute_transaction(state: ExecutionContext, transaction: Transaction, execute: Callable[[Call], str]) -> str:
    """Execute the queued calls, or reply null if a watched key has changed. A call's error does not stop the others."""
    protocol = state.protocol
    if any(_has_changed(state, watched) for watched in transaction.watched):
        return replies.null_array(protocol)
    return errors.array(call if isinstance(call, str) else execute(call) for call in transaction.calls)
