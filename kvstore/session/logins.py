"""Which requests wait until the node has confirmed its users with the leader, and what happens when it cannot.

A node's copy of the users may be out of date: after a restart, while it catches up, or behind a partition. So a login
is checked against users that were confirmed after the client sent it, which makes it linearizable like a read.
"""

import math
from typing import Final, NamedTuple

from kvstore.commands.acl_users import UNCONFIRMED
from kvstore.execution.errors import CommandError
from kvstore.execution.spec import Command
from kvstore.session.connection import Connection

ALWAYS_CONFIRMED: Final = frozenset({"auth", "hello", "raft|invite"})
"""Commands that wait on a confirmed connection, too. An invitation grants access to all data without the leader."""

_DIAGNOSTIC: Final = frozenset(
    {
        *("auth", "hello", "quit", "reset", "select", "readonly", "readwrite", "multi", "discard", "unwatch"),
        *("ping", "echo", "info", "command", "client", "config|get", "acl|cat", "acl|whoami"),
        *("raft|members", "raft|promote", "raft|remove", "raft|transfer", "raft|upgrade"),
    }
)
"""Commands that the last known users suffice for: they show no data, and only a leader acts on those of RAFT."""

_SETS_MODE: Final = frozenset({"hello", "select", "multi", "reset", "quit"})
"""When one of these is refused, the connection closes: requests pipelined after it would have another meaning."""


class PendingError(Exception):
    """A request cannot begin before the users are confirmed."""


class Pending(NamedTuple):
    """The request at `position` of its connection waits; `received` requests had arrived by then."""

    position: int
    received: int
    is_diagnostic: bool


class LoginGate:
    """Holds back the requests of one connection until a confirmation of the users covers them."""

    def __init__(self, *, is_enabled: bool) -> None:
        """Unless it `is_enabled`, the node's users always count as current."""
        self.pending: Pending | None = None
        self._covered: float = 0 if is_enabled else math.inf
        """The position of the last request that the latest outcome applies to."""
        self._error: str | None = None
        """Why that confirmation failed; None when it succeeded."""

    def is_current(self, position: int) -> bool:
        """Whether the users were confirmed after the request at `position` arrived."""
        return position <= self._covered and self._error is None

    def check(self, connection: Connection, command: Command, position: int, received: int) -> None:
        """Check the connection's login for a request; raises `PendingError`, or `CommandError`."""
        if self.is_current(position):
            connection.check_login(is_final=True)
            return
        users = connection.users
        is_diagnostic = users.are_known and _is_diagnostic(connection, command)
        if position > self._covered and not (is_diagnostic and users.is_leader_unreachable):
            self.pending = Pending(position, received, is_diagnostic)
            raise PendingError
        if not is_diagnostic:
            connection.is_closing = command.name in _SETS_MODE
            raise CommandError(self._error or UNCONFIRMED)
        connection.check_login(is_final=False)

    def resolve(self, error: str | None) -> None:
        """End the wait: the users are confirmed, or `error` says why not."""
        pending, self.pending = self.pending, None
        assert pending is not None
        waited_briefly = error is not None and pending.is_diagnostic
        self._covered, self._error = pending.position if waited_briefly else pending.received, error

    def forget(self) -> None:
        """Let no earlier confirmation cover another request."""
        if self._covered < math.inf:
            self._covered = 0


def _is_diagnostic(connection: Connection, command: Command) -> bool:
    if connection.queue is not None and command.name not in {"exec", "watch"}:
        return True  # it is only queued
    name = command.name
    return name != "client|list" and (name in _DIAGNOSTIC or name.partition("|")[0] in _DIAGNOSTIC)
