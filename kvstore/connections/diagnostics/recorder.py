"""The entry point through which the connections and the gateway report commands to the diagnostics."""

from collections.abc import Callable, Sequence
from typing import Final, Protocol, cast

from msgspec import UNSET

from kvstore.connections.batch_reply import ONE_REPLY, split_reply
from kvstore.connections.diagnostics.acl_log import AclLog
from kvstore.connections.diagnostics.admin_log import LOGGED, AdminLog
from kvstore.connections.diagnostics.command_stats import CommandStats, errors_in, split_replies
from kvstore.connections.diagnostics.slow_log import SlowLog
from kvstore.connections.node_port import NodePort
from kvstore.execution.blocking import RESOLVED
from messages.kvstore.call import Call, Transaction
from protocol.resp.constants import DEFAULT_USER
from protocol.resp.text import ascii_lower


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
        self.admin_log: Final = AdminLog(node)
        self.replies: Final[list[tuple[Client, Call, str, float]]] = []
        """The calls that a store has replied to and that are not recorded yet, each with its time of arrival."""
        self.internal_errors = 0
        """Number of calls of `report_bug`."""
        self._node: Final = node

    def report_bug(self, error: Exception) -> None:
        """Count and log an unexpected exception that has changed no state."""
        self.internal_errors += 1
        self._node.report_bug(error)

    def record_replies(self) -> None:
        """Record and clear `replies`. All requests pass through here, so the clock is read once for all of them."""
        now, threshold_s, cached = self.stopwatch(), self.slow_log.threshold_s, self.commands.by_spelling
        for client, call, sent, arrived_at in self.replies:
            seconds, reply = now - arrived_at, sent
            if call.session is not UNSET and (call.transaction is None or call.transaction.is_pipeline is not True):
                reply = sent.removeprefix(ONE_REPLY)
            counts = cached.get(call.arguments[0])
            if counts is not None and seconds < threshold_s and reply and reply[0] != "-":
                counts.calls += 1
                counts.seconds += seconds
            elif call.transaction is not None:
                self._record_transaction(client, call, call.transaction, reply, seconds)
            elif not reply.startswith(RESOLVED):  # otherwise the connection sends the call again
                self.executed(client, call.arguments, reply, seconds if call.waits_ms is UNSET else None)
                self.admin_log.add_call(call.user or DEFAULT_USER, client.address, call, reply)
        self.replies.clear()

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
        """Record a request that was refused before it could run.

        `NOAUTH` for SESSION NODES is no error: `connect` and the proxy learn from it that a login is needed.
        """
        if reply.startswith("-NOAUTH") and list(map(ascii_lower, arguments[:2])) == ["session", "nodes"]:
            return
        self.commands.of(arguments).rejected += 1
        self.commands.count_error(reply)

    def _record_transaction(
        self, client: Client, call: Call, transaction: Transaction, reply: str, seconds: float
    ) -> None:
        """Record EXEC with its commands, which are not timed singly, or a batch of a pipeline."""
        if transaction.is_pipeline is True:
            self._record_batch(client, call, cast("Sequence[Call]", transaction.calls), reply, seconds)
            return
        self.admin_log.add_call(call.user or DEFAULT_USER, client.address, call, reply)
        self.executed(client, ("EXEC",), reply, seconds)
        self._record_queued(transaction, reply)

    def _record_queued(self, transaction: Transaction, reply: str) -> None:
        if reply.startswith("*") and reply != "*-1\r\n":
            for call in transaction.calls:
                if isinstance(call, Call):
                    self.commands.of(call.arguments).calls += 1
            self._count_errors(transaction.calls, reply.partition("\r\n")[2])

    def _record_batch(self, client: Client, batch: Call, calls: Sequence[Call], reply: str, seconds: float) -> None:
        """Record the commands of a batch that the reply covers. The others are sent again, and recorded then."""
        replies, count = split_reply(reply, len(calls))
        names = [call.arguments[0] for call in calls[:count]]
        needs_log = False
        for name in set(names):
            needs_log = needs_log or name == "EXEC" or name.lower() in LOGGED
            counts, times = self.commands.of((name,)), names.count(name)
            counts.calls += times
            counts.seconds += times * seconds
        if needs_log:
            self.admin_log.add_call(batch.user or DEFAULT_USER, client.address, batch, reply)
        self._count_errors(calls, replies)
        for call, each in zip(calls, split_replies(replies, len(replies)), strict=False) if "EXEC" in names else ():
            if call.transaction is not None:
                self.commands.of(("MULTI",)).calls += 1
                self._record_queued(call.transaction, each)
        if count:
            self._log_if_slow(client, calls[0].arguments, seconds, others=count - 1)

    def _count_errors(self, calls: Sequence[Call | str], replies: str) -> None:
        for position, error in errors_in(replies) if "-" in replies else ():
            self.commands.count_error(error)
            if isinstance(failed := calls[position], Call):
                self.commands.of(failed.arguments).failed += 1

    def _log_if_slow(self, client: Client, arguments: Sequence[str], seconds: float, others: int = 0) -> None:
        if seconds >= self.slow_log.threshold_s:
            unix_s = self._node.unix_time()
            self.slow_log.add(
                arguments, seconds=seconds, unix_s=unix_s, address=client.address, name=client.name, others=others
            )
