"""The entry point through which the sessions and the gateway report commands to the diagnostics."""

from collections.abc import Callable, Sequence
from typing import Final, Protocol

from msgspec import UNSET

from kvstore.execution.blocking import RESOLVED
from kvstore.session.diagnostics.acl_log import AclLog
from kvstore.session.diagnostics.command_stats import CommandStats, errors_in
from kvstore.session.diagnostics.slow_log import SlowLog
from kvstore.session.node_port import NodePort
from messages.call import Call


class Client(Protocol):
    """The properties by which the slow log identifies a client."""

    @property
    def address(self) -> str:
        """The client's `host:port`."""

    @property
    def name(self) -> str:
        """The name from CLIENT SETNAME."""


class Diagnostics:
    """The command statistics, the slow log and the ACL log of one node.

    A duration runs from a request's arrival at this node to its reply, so it includes replication. `stopwatch` reads
    the clock that stamps the arrivals. No decision of an actor depends on a reading, so replay needs none.
    """

    def __init__(self, node: NodePort, stopwatch: Callable[[], float] = float) -> None:
        self.stopwatch: Final = stopwatch
        self.commands: Final = CommandStats()
        self.slow_log: Final = SlowLog()
        self.acl_log: Final = AclLog()
        self._node: Final = node

    def replied(self, client: Client, call: Call, reply: str, arrived_at: float) -> None:
        """Record the reply to a call that was executed by a store. This is on the path of every request."""
        seconds = self.stopwatch() - arrived_at
        counts = self.commands.by_spelling.get(call.arguments[0])
        if counts is not None and seconds < self.slow_log.threshold_s and reply[:1] != "-":
            counts.calls += 1
            counts.seconds += seconds
        elif call.transaction is None:
            if not reply.startswith(RESOLVED):  # otherwise the session sends the call again
                self.executed(client, call.arguments, reply, seconds if call.waits_ms is UNSET else None)
        elif call.transaction.is_pipeline is True:
            self._batch_replied(client, call.transaction.calls, reply, seconds)
        else:
            self.executed(client, call.arguments, reply, seconds)
            if reply.startswith("*") and reply != "*-1\r\n":
                self._count_each(call.transaction.calls, reply.partition("\r\n")[2], 0.0)

    def executed(self, client: Client, arguments: Sequence[str], reply: str, seconds: float | None) -> None:
        """Record one command. `seconds` is None if it is not timed, as a blocking command is not."""
        counts = self.commands.of(arguments)
        counts.calls += 1
        if reply.startswith("-"):
            counts.failed += 1
            self.commands.count_error(reply)
        if seconds is not None:
            counts.seconds += seconds
            self._log_if_slow(client, arguments, seconds)

    def rejected(self, arguments: Sequence[str], reply: str) -> None:
        """Record a request that was refused before it could run."""
        self.commands.of(arguments).rejected += 1
        self.commands.count_error(reply)

    def _batch_replied(self, client: Client, calls: Sequence[Call | str], reply: str, seconds: float) -> None:
        """Record the commands of a pipeline that the reply covers. The others are sent again, and recorded then."""
        if reply.startswith("*"):
            header, _, replies = reply.partition("\r\n")
            calls = calls[: int(header[1:])]
        elif reply.startswith(("-UNKNOWN", "-UNAVAILABLE")):
            replies = reply * len(calls)
        else:
            return
        self._count_each(calls, replies, seconds)
        if calls and isinstance(calls[0], Call):
            self._log_if_slow(client, calls[0].arguments, seconds, others=len(calls) - 1)

    def _count_each(self, calls: Sequence[Call | str], replies: str, seconds: float) -> None:
        """Count the calls of a batch or transaction, and the errors among their replies."""
        commands = self.commands
        cached = commands.by_spelling.get
        for call in calls:
            if type(call) is Call:
                counts = cached(call.arguments[0]) or commands.of(call.arguments)
                counts.calls += 1
                counts.seconds += seconds
        if "-" in replies:
            for position, error in errors_in(replies):
                if isinstance(failed := calls[position], Call):
                    commands.of(failed.arguments).failed += 1
                    commands.count_error(error)

    def _log_if_slow(self, client: Client, arguments: Sequence[str], seconds: float, others: int = 0) -> None:
        if seconds >= self.slow_log.threshold_s:
            unix_s = self._node.unix_time()
            self.slow_log.add(
                arguments, seconds=seconds, unix_s=unix_s, address=client.address, name=client.name, others=others
            )
