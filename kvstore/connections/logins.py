"""The login gate: holds requests until the node has confirmed its users with the leader, or rejects them if it cannot.

A node's copy of the users may be out of date: after a restart, while it catches up, or during a partition. So a login
is checked against users that were confirmed after the client sent it, which makes it linearizable like a read.
"""

import math
from typing import Final, NamedTuple

from kvstore.connections.connection import SETS_MODE, Connection
from kvstore.execution.errors import CommandError
from kvstore.execution.spec import Command
from protocol.resp.errors import UNCONFIRMED

ALWAYS_CONFIRMED: Final = frozenset({"auth", "hello", "raft|invite", "acl|dryrun", "sync"})
"""Commands for which the leader must confirm the ACL users to be up to date, even after a confirmed login.

RAFT INVITE is among them because an invitation grants access to all data without involving the leader.
"""

_DIAGNOSTIC: Final = frozenset(
    {
        *("auth", "hello", "quit", "reset", "select", "readonly", "readwrite", "multi", "discard", "unwatch"),
        *("ping", "echo", "info", "command", "client", "config|get", "acl|cat", "acl|whoami"),
        *("sentinel", "cluster", "role", "asking"),
        *("raft|members", "raft|promote", "raft|remove", "raft|scrub", "raft|transfer", "raft|upgrade"),
    }
)
"""Commands that may run on the last known ACL users if the leader cannot confirm them.

They reveal no data, and the RAFT commands among them take effect only on a leader.
"""

_WAITS_BRIEFLY: Final = "acl|cat"
"""The command that waits no longer than a diagnostic one even if no users are known yet, and is then rejected. With
it, `typed-raft status` learns promptly why a restarted node does not reply.
"""

_ABOUT_OTHER_CLIENTS: Final = frozenset({"client|kill", "client|list", "client|tracking", "client|unblock"})


class PendingError(Exception):
    """Raised when a request cannot start until the leader has confirmed the users."""


class Pending(NamedTuple):
    """A request that waits for the users to be confirmed: its position on the connection, and the number of requests
    received by then.
    """

    position: int
    received: int
    is_diagnostic: bool


class LoginGate:
    """A gate that holds each request of a connection until the leader has confirmed, after the request arrived, that
    this node's ACL users are up to date.
    """

    def __init__(self, *, is_enabled: bool) -> None:
        """Create a gate; if `is_enabled` is false, the node's users always count as current."""
        self.pending: Pending | None = None
        self._covered: float = 0 if is_enabled else math.inf
        """The position of the last request that the latest confirmation, successful or not, applies to."""
        self._error: str | None = None
        """The error of the latest confirmation; None if it succeeded."""

    def is_current(self, position: int) -> bool:
        """Return True if the users were confirmed after the request at `position` arrived."""
        return position <= self._covered and self._error is None

    def check(self, connection: Connection, command: Command, position: int, received: int) -> None:
        """Check the connection's login for a request. Raises `PendingError` if it must wait, `CommandError` if it is
        rejected.
        """
        if self.is_current(position):
            connection.check_login(is_final=True)
            return
        users = connection.users
        is_diagnostic = users.are_known and _is_diagnostic(connection, command)
        if position > self._covered and not (is_diagnostic and users.is_leader_unreachable):
            self.pending = Pending(position, received, is_diagnostic or command.name == _WAITS_BRIEFLY)
            raise PendingError
        if not is_diagnostic:
            connection.is_closing = connection.is_closing or command.name in SETS_MODE
            raise CommandError(self._error or UNCONFIRMED)
        connection.check_login(is_final=False)

    def resolve(self, error: str | None) -> None:
        """End the wait for confirmation; `error` is None on success, and otherwise the reason for the failure."""
        pending, self.pending = self.pending, None
        assert pending is not None
        waited_briefly = error is not None and pending.is_diagnostic
        self._covered, self._error = pending.position if waited_briefly else pending.received, error

    def forget(self) -> None:
        """Invalidate earlier confirmations, so that the next checked request needs a new one."""
        if self._covered < math.inf:
            self._covered = 0


def _is_diagnostic(connection: Connection, command: Command) -> bool:
    if connection.queue is not None and command.name not in {"exec", "watch"}:
        return True  # the command is only queued
    name = command.name
    return name not in _ABOUT_OTHER_CLIENTS and (name in _DIAGNOSTIC or name.partition("|")[0] in _DIAGNOSTIC)
