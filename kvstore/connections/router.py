"""The start of one request: checks it, and executes it on this node or turns it into a call."""

from dataclasses import dataclass
from typing import Final

from msgspec import UNSET
from msgspec.structs import replace

from kvstore.commands.admin.permissions import NO_AUTH
from kvstore.commands.changes import parse_changes, parse_message_position
from kvstore.commands.table import find
from kvstore.commands.transactions import NOT_QUEUED
from kvstore.connections import awaited, client_commands, export, multi, pubsub, resumable
from kvstore.connections.connection import Connection
from kvstore.connections.local_commands import LocalHandler, local_handler
from kvstore.connections.logins import ALWAYS_CONFIRMED, LoginGate
from kvstore.connections.reply_queue import ReplyQueue
from kvstore.connections.request_queue import Attempt, RequestQueue
from kvstore.connections.tracking.table import Tracking
from kvstore.execution import blocking
from kvstore.execution.errors import CommandError
from kvstore.execution.spec import Command
from messages.kvstore.call import Call
from messages.kvstore.sizes import PART_BYTES_MAX, call_bytes
from protocol.resp import replies
from protocol.resp.constants import DEFAULT_USER

_WITHOUT_LEADER: Final = frozenset(
    f"session|{name}" for name in ("attach", "cluster", "down", "invalidations", "leader", "multiplex", "take")
)
"""Commands by which clients choose a node. They need no login, and must work while no leader can confirm one."""
_USER_CHANGES: Final = frozenset({"acl|setuser", "acl|deluser"})

SAFE_REQUEST_BYTES: Final = 1_000_000
"""Request size in bytes up to which a request always fits into a message to the leader, so no exact check is needed."""


@dataclass(slots=True)
class Starting:
    """The request that is being started."""

    connection: Connection
    number: int
    arguments: tuple[str, ...]
    is_in_run: bool = False
    """True once `arguments` are those of the command that a SESSION RUN executes alone."""
    command: Command | None = None
    """None until the command has passed the checks. An error before that counts as a rejection, not as a failure."""


class Router:
    """Starts each request that `Dispatcher` gives it, and notes in the reply queue if later ones must wait for it."""

    def __init__(self, requests: RequestQueue, reply_queue: ReplyQueue, gate: LoginGate) -> None:
        self._input: Final = requests
        self._replies: Final = reply_queue
        self._gate: Final = gate

    def start(self, request: Starting) -> Call | None:
        """Reply to a request and return None, or return its call. Raises CommandError, or PendingError to wait."""
        connection, number, arguments = request.connection, request.number, request.arguments
        command = self._check(connection, arguments)
        if command.name == "session|run":
            return self._start_run(request, resumable.parse_run(arguments))
        request.command = command
        connection.activity.command = command.name
        if connection.clients.monitors and self._input.attempt is Attempt.FIRST:
            client_commands.show_to_monitors(connection, command, arguments)
        if connection.queue is not None and command.name not in NOT_QUEUED:
            connection.confirms_exec = connection.confirms_exec or command.name in ALWAYS_CONFIRMED
            self._replies.answer(number, multi.enqueue(connection, command.name, arguments))
        elif command.name == "exec":
            return self._start_transaction(request)
        elif command.name in {"changes", "session|messages", "sync"}:
            return self._start_sync(request) if command.name == "sync" else self._start_feed(request, command)
        elif (handler := local_handler(command, arguments)) is not None:
            self._run_locally(request, command, handler)
        else:
            return self._start_forwarded(request, command)
        return None

    def start_tracked(self, request: Starting, tracking: Tracking) -> Call | None:
        """Start a request of a client that uses client-side caching, and ask the leader for the keys that it uses."""
        tracks_reads = tracking.tracks_reads
        try:
            call = self.start(request)
        except CommandError:
            _end_caching(request, tracking)
            raise
        tracks_reads = tracks_reads or tracking.tracks_reads  # a transaction may contain CLIENT CACHING
        _end_caching(request, tracking)
        return call and replace(call, tracks_reads=tracks_reads)

    def _check(self, connection: Connection, arguments: tuple[str, ...]) -> Command:
        """Look up a command and check that the client may run it. A rejection aborts the open transaction, if any."""
        try:
            command = find(arguments)
            if command.name in _WITHOUT_LEADER:
                return command
            if (
                not connection.is_confirmed
                or command.name in ALWAYS_CONFIRMED
                or (command.name == "exec" and connection.confirms_exec)
            ):
                self._gate.check(connection, command, self._input.position, self._input.received)
            if not connection.is_authenticated and "no_auth" not in command.flags:
                raise CommandError(NO_AUTH)  # noqa: TRY301 - handled like the other errors
            if connection.users.records or connection.user != DEFAULT_USER:
                connection.check(command, arguments)
            if connection.subscription_count or connection.queue is not None:
                pubsub.check(connection, command.name)
        except CommandError as refusal:
            raise multi.abort_transaction(connection, arguments[0], refusal) from None
        if connection.allows_stale_reads:
            connection.limit_stale_reads(command)
        return command

    def _start_run(self, request: Starting, run: resumable.Run) -> Call | None:
        """Start SESSION RUN with its leading commands that go to the leader, or else with its first command."""
        connection = request.connection
        is_single = len(run.commands) == 1 or (connection.tracking is not None and connection.tracking.has_caching)
        call = None if is_single else resumable.pipeline_call(connection, run.commands)
        if call is None:
            resumable.check_allowed(connection, run.commands[0])
            request.arguments, request.is_in_run = run.commands[0], True
            try:
                call = self.start(request)
            except CommandError as error:
                connection.log_if_administrative(run.commands[0], replies.error(str(error)))
                raise
        else:
            self._replies.awaited = awaited.SessionBatch(request.number, run, call)
        return call and replace(call, session=run.ticket, is_retry=run.is_retry or UNSET, may_be_old=UNSET)

    def _start_transaction(self, request: Starting) -> Call:
        call, after = multi.build_exec_call(request.connection)
        if after != request.connection:
            self._replies.awaited = awaited.Exec(request.number, after, request.is_in_run)
        return call

    def _start_sync(self, request: Starting) -> Call:
        call = export.sync_call(request.connection)
        self._replies.awaited = awaited.Sync(request.number)
        return call

    def _start_feed(self, request: Starting, command: Command) -> Call:
        parse = parse_changes if command.name == "changes" else parse_message_position
        waits_ms = parse(request.arguments).block_ms
        self._replies.awaited = awaited.BlockedOnFeed(request.number, request.arguments)
        request.connection.diagnostics.executed(request.connection, request.arguments, "", None)
        return _blocking_call(request, waits_ms or 0)

    def _run_locally(self, request: Starting, command: Command, handler: LocalHandler) -> None:
        """Execute a command on this node, record it, and reply."""
        connection, arguments = request.connection, request.arguments
        stopwatch = connection.diagnostics.stopwatch
        started_at = stopwatch()
        reply = handler(connection, arguments)
        connection.diagnostics.executed(connection, arguments, reply, stopwatch() - started_at)
        connection.log_if_administrative(arguments, reply)
        if command.name in {"client|reply", "reset"}:
            self._replies.muted.discard(request.number)
        self._replies.answer(request.number, replies.array([reply]) if request.is_in_run else reply)
        if command.name in {"slowlog|get", "client|list"}:
            self._replies.backpressure.shrink()  # the reply's length differs in replay, and the window must not
        connection.is_confirmed = connection.is_confirmed or self._gate.is_current(self._input.position)

    def _start_forwarded(self, request: Starting, command: Command) -> Call:
        connection, number, arguments = request.connection, request.number, request.arguments
        if sum(map(len, arguments)) > SAFE_REQUEST_BYTES and call_bytes(arguments) > PART_BYTES_MAX:
            raise CommandError(f"ERR request exceeds the limit of {PART_BYTES_MAX} bytes; split it into smaller ones")
        if command.name == "watch":
            multi.watch(connection, arguments)
            self._replies.awaited = awaited.Watch(number, arguments)
        elif command.name in _USER_CHANGES:
            self._replies.awaited = awaited.Plain(number)  # the next request may log in as the changed user
        elif "blocking" in command.flags and blocking.may_block(arguments):
            return self._start_blocking(request)
        return Call(
            db=connection.db,
            protocol=connection.protocol,
            arguments=arguments,
            may_be_old=connection.may_be_stale(command),
            user=connection.call_user,
        )

    def _start_blocking(self, request: Starting) -> Call:
        waits_ms, tracking = blocking.timeout_ms_of(request.arguments), request.connection.tracking
        if waits_ms is None:
            self._replies.awaited = awaited.Plain(request.number)  # the leader rejects the timeout
        else:
            has_caching = tracking is not None and tracking.has_caching
            self._replies.awaited = awaited.BlockedOnKeys(request.number, request.arguments, has_caching)
        return _blocking_call(request, waits_ms)


def _blocking_call(request: Starting, waits_ms: int | None) -> Call:
    connection = request.connection
    return Call(
        db=connection.db,
        protocol=connection.protocol,
        arguments=request.arguments,
        waits_ms=UNSET if waits_ms is None else waits_ms,
        user=connection.call_user,
    )


def _end_caching(request: Starting, tracking: Tracking) -> None:
    """End the effect of CLIENT CACHING after a command, unless that is part of a transaction or reads no key.

    The proxy sends SESSION commands of its own between those of its client.
    """
    reads_no_key = request.command is not None and request.command.name.partition("|")[0] in {"client", "session"}
    if request.connection.queue is None and not reads_no_key:
        tracking.has_caching = False
