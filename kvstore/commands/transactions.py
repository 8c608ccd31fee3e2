"""Calls that take effect together."""

from collections.abc import Callable

from kvstore.execution import errors
from kvstore.execution.context import ExecutionContext
from kvstore.execution.spec import UNCHANGED, Outcome
from kvstore.resp import replies
from messages.call import Call, Transaction, Watched

NOT_THERE = "0"
"""The number of a key that there is not; no entry has this index."""


def watch(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """WATCH key [key ...]: the numbers of their last changes, for the session, which tells the client only `OK`."""
    return replies.simple(" ".join(_number(state, key) for key in arguments[1:])), UNCHANGED


def _number(state: ExecutionContext, key: str) -> str:
    value = state.value(key)
    return NOT_THERE if value is None else value.number


def _has_changed(state: ExecutionContext, watched: Watched) -> bool:
    state.use(watched.db, state.protocol)
    return _number(state, watched.key) != watched.number


def execute_transaction(state: ExecutionContext, transaction: Transaction, execute: Callable[[Call], str]) -> str:
    """Work out all calls by `execute`, unless a watched key has changed; an error is the answer to its call alone."""
    protocol = state.protocol
    if any(_has_changed(state, watched) for watched in transaction.watched):
        return replies.null_array(protocol)
    return errors.array(call if isinstance(call, str) else execute(call) for call in transaction.calls)
