"""The protocol state machine of one client connection, without its socket: bytes in, calls for the leader,
bytes out.
"""

from collections import deque
from collections.abc import Callable, Mapping
from typing import Final

from msgspec import UNSET
from msgspec.structs import replace

from kvstore.commands.admin.acl_users import DEFAULT, UNCONFIRMED
from kvstore.commands.admin.permissions import NO_AUTH
from kvstore.commands.changes import parse_changes, parse_message_position
from kvstore.commands.table import find
from kvstore.commands.transactions import NOT_QUEUED
from kvstore.execution import blocking
from kvstore.execution.errors import CommandError
from kvstore.execution.spec import Command
from kvstore.resp import errors, notices, replies
from kvstore.resp.parser import UNAUTHENTICATED_LIMITS, Limits, ProtocolError, Request, RequestParser
from kvstore.resp.text import ascii_lower
from kvstore.session import client_commands, export, multi, pipeline, pubsub, resumable
from kvstore.session.activity import Activity, SessionClock
from kvstore.session.auth import Users
from kvstore.session.backpressure import IN_FLIGHT_MAX, SHORT_REPLY_MAX, UNREAD_MAX, Backpressure
from kvstore.session.batch_reply import ONE_REPLY, split_reply
from kvstore.session.clients import Clients
from kvstore.session.connection import Connection
from kvstore.session.diagnostics.recorder import Diagnostics
from kvstore.session.discovery import Discovery
from kvstore.session.local_commands import LocalHandler, local_handler
from kvstore.session.logins import ALWAYS_CONFIRMED, LoginGate, PendingError
from kvstore.session.node_port import NodePort
from kvstore.session.subscriptions import Messages, Subscriptions
from messages.call import Call
from messages.sizes import PART_BYTES_MAX, call_bytes

_HTTP_WORDS: Final = frozenset({"post", "host:"})
"""First words of HTTP request lines. They close the connection, so that a web page cannot make a browser send
commands.
"""
_WITHOUT_LEADER: Final = frozenset({"session|attach", "session|cluster", "session|down"})
"""Commands by which clients choose a node. They need no login, and must work while no leader can confirm one."""
_USER_CHANGES: Final = frozenset({"acl|setuser", "acl|deluser"})
_UNBLOCKED: Final = replies.error(errors.UNBLOCKED)

SAFE_REQUEST_BYTES: Final = 1_000_000
"""Request size in bytes up to which a request always fits into a message to the leader, so no exact check is needed."""


class Session:
    """One client's session: parses its requests, and produces its replies in request order.

    ```
    session.receive(data)
    for number, call in session.calls():  # after `receive`, and after `answer`, as long as there are any
        ...                               # execute them in this order
    session.answer(number, text)          # in any order
    send(session.outgoing())              # and close the connection, if `session.is_over`
    ```

    At most `in_flight_max` requests are in flight, and fewer while replies are long (see `Backpressure`). Do not read
    the socket while `should_pause_reading` is true. No request starts after `UNREAD_MAX` bytes of output, until
    `receive(b"")` reports that the output buffer has drained.
    """

    _framed: int | None = None
    """The number of the SESSION RUN whose only command is being started."""
    blocks_from = 0.0
    """The time from which the latest blocking request's timeout counts. The gateway keeps it for a repeat."""

    def __init__(
        self,
        *,
        id: int,
        node: NodePort,
        address: str = "",
        local_address: str = "",
        password: bytes | None = None,
        users: Users | None = None,
        limits: Limits = Limits(),  # noqa: B008 - immutable
        in_flight_max: int = IN_FLIGHT_MAX,
        initial_window: int = IN_FLIGHT_MAX,
        batch_max: int = 1,
        clock: SessionClock | None = None,
        subscriptions: Subscriptions | None = None,
        confirms_login: bool = False,
        discovery: Discovery | None = None,
        clients: Clients | None = None,
        diagnostics: Diagnostics | None = None,
    ) -> None:
        """Create a session that starts at most `initial_window` requests before the first reply shows how long replies
        are.

        Up to `batch_max` pipelined simple requests become one call (see `pipeline`). Without `users`, the only user is
        `default`, with `password`. With `confirms_login`, a login waits while `gate.pending` is set.
        """
        users = users or Users(password)
        self._connection = Connection(
            node=node,
            id=id,
            address=address,
            local_address=local_address,
            clients=clients or Clients({id: self}),
            diagnostics=diagnostics or Diagnostics(node),
            activity=Activity(clock or SessionClock()),
            users=users,
            is_authenticated=users.allows_anonymous,
            is_confirmed=not confirms_login,
            subscriptions=Subscriptions() if subscriptions is None else subscriptions,
            discovery=discovery or Discovery(),
        )
        self._monitors: Final = self._connection.clients.monitors
        self._diagnostics: Final = self._connection.diagnostics
        self.gate: Final = LoginGate(is_enabled=confirms_login)
        self._limits: Final = limits
        self._backpressure: Final = Backpressure(window=min(initial_window, in_flight_max), window_max=in_flight_max)
        self._batch_max: Final = batch_max
        self._reader: Final = RequestParser()
        self._requests: Final[deque[Request]] = deque()
        """Requests that were parsed and have not started yet."""
        self._received = 0
        """Total number of requests parsed on this connection."""
        self._started = 0
        self._replied = 0
        """Number of requests whose replies were appended, in order, to `_outgoing`."""
        self._out_of_order: Final[dict[int, str]] = {}
        """By request number, replies that wait for the replies to earlier requests."""
        self._outgoing: list[str] = []
        self._deferred: Final[dict[int, list[str]]] = {}
        """Pub/sub messages that are held back, keyed by the number of requests that must have their replies first."""
        self._awaited: tuple[int, Callable[[str], str]] | None = None
        """The number of a request that must complete before any other starts, and a callback that processes its
        reply.
        """
        self._is_blocking = False
        """True while a blocking request is in flight."""
        self._blocked_in: tuple[str, ...] = ()
        """The arguments of the latest blocking request."""
        self._is_evicted = False
        """True if the connection closes without a reply to its blocking request."""
        self._was_delayed = False
        """True if the next request is a failed authentication that is being tried again after its penalty delay."""
        self._protocol_error: str | None = None
        """The protocol error in the bytes after the last valid request, if any."""
        self._unbatched = 0
        """Number of requests to send one by one, because they were rejected as a batch."""
        self._awaited_count = 1
        """Number of requests that the awaited reply covers; 0 if their batch was rejected and they are sent again
        singly.
        """
        self.is_half_closed = False
        """True if the client has closed its sending side, or was dismissed; the session ends after the last reply."""
        self._batched_replies = 0
        """Number of replies that `_replied` omits because it counts a batch as one request, less the repeated ones."""
        self._muted: Final[set[int]] = set()
        """The numbers of the requests whose replies are dropped, after CLIENT REPLY OFF or SKIP."""
        self.has_dropped_reply = False
        """True if a reply was dropped since the gateway last cleared this flag."""
        self.is_repeat = False
        """True if the next request repeats the previous one with resolved stream IDs."""
        self._is_admitted = False
        """True if the request that is being started has passed the checks of `_find`."""

    def client_fields(self) -> Mapping[str, object]:
        """Return this connection's fields of CLIENT LIST; none if it is closing."""
        return {} if self._connection.is_closing else self._connection.fields(is_blocked=self._is_blocking)

    @property
    def address(self) -> str:
        """The client's `host:port`."""
        return self._connection.address

    @property
    def name(self) -> str:
        """The name from CLIENT SETNAME."""
        return self._connection.name

    @property
    def is_no_evict(self) -> bool:
        """True after CLIENT NO-EVICT ON."""
        return self._connection.is_no_evict

    @property
    def is_authenticated(self) -> bool:
        """True if the client has logged in, or needs no password."""
        return self._connection.is_authenticated

    @property
    def is_waiting(self) -> bool:
        """True if the client may be waiting for a reply."""
        return self._started > self._replied or self.has_more

    @property
    def is_subscribed(self) -> bool:
        """True if the client has any pub/sub subscription."""
        return bool(self._connection.subscription_count)

    @property
    def has_failed_auth(self) -> bool:
        """True after a failed authentication; no further request starts until `end_auth_delay` is called."""
        return self._connection.has_failed_auth

    def end_auth_delay(self) -> None:
        """Resume after the delay for a failed authentication. The password is tried again, as the users may have
        changed.
        """
        self._connection.has_failed_auth = False

    def close_if_unauthorized(self) -> bool:
        """Close the connection if its user was deleted or has lost permission for a subscription or a blocking request.

        Return True if the connection is closed for that reason.
        """
        connection = self._connection
        users, user = connection.users, connection.user
        if self._is_blocking:
            connection.check_login(is_final=False)
        if (
            users.has(user)
            and (connection.id not in self._monitors or users.may(user, "MONITOR"))
            and (not connection.subscription_count or pubsub.is_still_permitted(connection))
            and (not self._is_blocking or (connection.is_authenticated and users.may(user, *self._blocked_in)))
        ):
            return False
        self.kill()
        return True

    def kill(self) -> None:
        """Close the connection after the replies to the requests in flight; a blocking request gets no reply."""
        connection = self._connection
        if connection.is_attached and not connection.is_closing:
            self._outgoing.append(notices.KILLED)
        connection.is_closing, self._is_evicted = True, self._is_blocking
        connection.subscriptions.forget(connection.id)
        self._monitors.pop(connection.id, None)
        self._requests.clear()

    def unblock(self, *, with_error: bool) -> bool:
        """Prepare the reply for a blocking request that the gateway is about to end; return False if there is none."""
        if not self._is_blocking or self._awaited is None:
            return False
        timed_out = replies.null_array(self._connection.protocol)
        is_feed = ascii_lower(self._blocked_in[0]) == "changes"  # its client keeps the cursor, so nothing is lost

        def finish(answer: str) -> str:
            if answer == timed_out or answer.startswith(blocking.RESOLVED) or (is_feed and with_error):
                return _UNBLOCKED if with_error else timed_out
            return answer

        self._awaited = self._awaited[0], finish
        if self._connection.is_attached:
            self.push(notices.UNBLOCKED_WITH_ERROR if with_error else notices.UNBLOCKED)
        return True

    def dismiss(self) -> None:
        """End the session gracefully: ignore further input, and close the connection after the last pending reply."""
        self.is_half_closed = True

    @property
    def stays_without_majority(self) -> bool:
        """True if the connection stays open when the node loses its majority.

        That applies to clients that chose this particular node: for READONLY reads, or for a RAFT admin command.
        """
        return self._connection.allows_stale_reads or self._connection.activity.command.startswith("raft|")

    def recheck_login(self) -> None:
        """Require a new check of the login before the next request, after a snapshot was installed.

        The log entries that the snapshot replaced may have deleted and recreated the user without this node noticing.
        """
        self._connection.is_confirmed = False
        self.gate.forget()

    def close_if_subscribed(self) -> bool:
        """Close the connection if it has subscriptions, and return True if so.

        A closed connection is the only way to signal to a subscriber that it may have missed messages.
        """
        if not self._connection.subscription_count:
            return False
        self._connection.is_closing = True
        if self._connection.is_attached and self._is_blocking:
            self._is_evicted = True  # the reply to SESSION MESSAGES would be a position after the missed messages
        self._connection.subscriptions.forget(self._connection.id)
        return True

    @property
    def answered(self) -> int:
        """Total number of requests on this connection that have received a reply."""
        return self._replied + self._batched_replies

    @property
    def has_more(self) -> bool:
        """True if a request or a protocol error is waiting to be processed by `calls`."""
        return bool(self._requests) or self._protocol_error is not None

    @property
    def should_pause_reading(self) -> bool:
        """True if the socket should not be read until more replies were sent (backpressure)."""
        if not self._requests:
            return False
        return self._backpressure.should_pause_reading(len(self._requests), is_blocking=self._is_blocking)

    @property
    def is_over(self) -> bool:
        """True if the connection is to be closed once the bytes from `outgoing` are sent."""
        is_ending = self._connection.is_closing or (self.is_half_closed and not self.has_more)
        return is_ending and (self._replied == self._started or self._is_evicted)

    @property
    def is_blocked(self) -> bool:
        """True if the only request without a reply is a blocking one."""
        return self._is_blocking and self._started - self._replied == 1

    @property
    def needs_position(self) -> bool:
        """True for an attached subscriber that cannot ask for its log position, because a command blocks it."""
        connection = self._connection
        is_subscriber = connection.is_attached and connection.subscription_count > 0 and not connection.is_closing
        return is_subscriber and self.is_blocked and ascii_lower(self._blocked_in[0]) != "session"

    def has_unanswered_before(self, number: int) -> bool:
        """Return True if a request before request `number` has no reply yet."""
        return self._replied < number

    def receive(self, data: bytes) -> None:
        """Parse bytes from the client, split at any point. Empty `data` signals that the output buffer has drained."""
        if data:
            activity = self._connection.activity
            activity.received_at = activity.clock.now
        else:
            self._backpressure.unread_bytes = 0
        if self._connection.is_closing or self._protocol_error is not None or (self.is_half_closed and data):
            return
        before = len(self._requests)
        try:
            limits = self._limits if self._connection.is_authenticated else UNAUTHENTICATED_LIMITS
            self._requests.extend(self._reader.receive(data, limits))
        except ProtocolError as error:
            self._requests.extend(error.found)
            self._protocol_error = str(error)
        self._received += len(self._requests) - before

    def calls(self) -> list[tuple[int, Call]]:
        """Start the next requests: reply to local commands, and return the calls to execute, in order, with their
        numbers.
        """
        requests = self._requests
        is_idle = (
            self._started == self._replied
            and self._backpressure.unread_bytes < UNREAD_MAX
            and self._protocol_error is None
        )
        if is_idle and len(requests) == 1 and not self._unbatched:
            call = pipeline.single_call(self._connection, requests[0])
            if call is not None:
                self._connection.activity.command = call.arguments[0]
                if self._monitors:
                    self._connection.feed_monitors(call.arguments)
                requests.clear()
                self._started += 1
                return [(self._replied, call)]
        return self._begin_all()

    def _begin_all(self) -> list[tuple[int, Call]]:
        found: list[tuple[int, Call]] = []
        requests = self._requests
        while (
            requests
            and self._awaited is None
            and self._started - self._replied < self._backpressure.window
            and self._backpressure.unread_bytes < UNREAD_MAX
            and not self._connection.has_failed_auth
            and self.gate.pending is None
            and (self._started == self._replied or ascii_lower(requests[0][0]) not in pubsub.AFTER_EARLIER_REPLIES)
        ):
            number = self._started
            self._started += 1
            if self._unbatched:
                self._unbatched -= 1
            elif len(requests) > 1 and (batch := self._begin_batch(number)) is not None:
                found.append((number, batch))
                break
            arguments = tuple(requests.popleft())
            if self._connection.reply_mode != "on":
                self._mute(number, arguments[0])
            try:
                call = self._begin(number, arguments)
                if call is not None:
                    found.append((number, call))
            except (PendingError, CommandError) as error:
                if not isinstance(error, CommandError) or (self.has_failed_auth and not self._was_delayed):
                    self._was_delayed, self._started = self._was_delayed or self.has_failed_auth, number
                    requests.appendleft(list(arguments))
                    break
                self._reply_error(number, arguments, error)
            self._was_delayed = False
            if self._connection.is_closing:
                requests.clear()
        if self._protocol_error is not None and not requests and not self._connection.is_closing:
            self._started += 1
            self.answer(self._started - 1, replies.error(f"ERR Protocol error: {self._protocol_error}"))
            self._connection.is_closing = True
        return found

    def _mute(self, number: int, name: str) -> None:
        """Drop the reply to a request after CLIENT REPLY OFF or SKIP, unless it consists of pub/sub confirmations."""
        if self._connection.reply_mode == "skip":
            self._connection.reply_mode = "on"
        if not ascii_lower(name).endswith("subscribe"):
            self._muted.add(number)

    def _begin_batch(self, number: int) -> Call | None:
        """Start the queued requests as one batch if they are simple commands; later requests wait for its reply."""
        most = min(self._backpressure.window - (number - self._replied), self._batch_max)
        taken = pipeline.build_batch(self._connection, self._requests, most)
        if taken is None:
            return None
        requests = [self._requests.popleft() for _ in range(len(taken.calls))]
        self._connection.activity.command = requests[-1][0]

        def split(answer: str) -> str:
            reply, count = split_reply(answer, len(requests))
            if not self._connection.is_closing:
                self._requests.extendleft(reversed(requests[count:]))
            self._awaited_count = count
            for request in requests[:count] if self._monitors else ():
                self._connection.feed_monitors(request)
            if count:
                self._batched_replies += count - 1
            else:
                self._unbatched = len(requests)
            return reply

        self._awaited = number, split
        return pipeline.batch_call(self._connection, taken)

    def _begin(self, number: int, arguments: tuple[str, ...]) -> Call | None:
        """Start a request: reply to it locally and return None, or return the call to execute."""
        connection = self._connection
        self._is_admitted = False
        command = self._find(arguments)
        if command.name == "session|run":
            return self._begin_run(number, resumable.parse_run(arguments))
        self._is_admitted = True
        connection.activity.command = command.name
        if self._monitors and not (self._was_delayed or self.is_repeat):
            client_commands.show_to_monitors(connection, command, arguments)
        self.is_repeat = False
        if connection.queue is not None and command.name not in NOT_QUEUED:
            connection.confirms_exec = connection.confirms_exec or command.name in ALWAYS_CONFIRMED
            self.answer(number, multi.enqueue(connection, command.name, arguments))
        elif command.name == "exec":
            return self._begin_transaction(number)
        elif command.name in {"changes", "session|messages", "sync"}:
            return self._begin_sync(number) if command.name == "sync" else self._begin_feed(number, command, arguments)
        elif (handler := local_handler(connection, command, arguments)) is not None:
            self._run_locally(number, command, handler, arguments)
            connection.is_confirmed = connection.is_confirmed or self.gate.is_current(self._position)
        else:
            return self._begin_forwarded(number, command, arguments)
        return None

    def _begin_forwarded(self, number: int, command: Command, arguments: tuple[str, ...]) -> Call:
        if sum(map(len, arguments)) > SAFE_REQUEST_BYTES and call_bytes(arguments) > PART_BYTES_MAX:
            raise CommandError(f"ERR request exceeds the limit of {PART_BYTES_MAX} bytes; split it into smaller ones")
        if command.name == "watch":
            self._watch(number, arguments)
        elif command.name in _USER_CHANGES:
            self._awaited = number, lambda answer: answer  # the next request may log in as the changed user
        if "blocking" in command.flags and blocking.may_block(arguments):
            return self._begin_blocking(number, arguments)
        connection = self._connection
        return Call(
            db=connection.db,
            protocol=connection.protocol,
            arguments=arguments,
            may_be_old=connection.may_be_stale(command),
            user=connection.call_user,
        )

    def _begin_run(self, number: int, run: resumable.Run) -> Call | None:
        """Start SESSION RUN with its leading commands that go to the leader, or else with its first command."""
        connection = self._connection
        call = resumable.pipeline_call(connection, run.commands) if len(run.commands) > 1 else None
        if call is None:
            resumable.check_allowed(connection, run.commands[0])
            self._framed = number
            try:
                call = self._begin(number, run.commands[0])
            finally:
                self._framed = None
        elif self._monitors:
            self._awaited = number, lambda answer: resumable.feed_monitors(connection, run.commands, answer)
        return call and replace(call, session=run.ticket, is_retry=run.is_retry or UNSET, may_be_old=UNSET)

    def _run_locally(self, number: int, command: Command, handler: LocalHandler, arguments: tuple[str, ...]) -> None:
        """Execute a command on this node, record it, and reply."""
        stopwatch = self._diagnostics.stopwatch
        started_at = stopwatch()
        reply = handler(self._connection, arguments)
        self._diagnostics.executed(self, arguments, reply, stopwatch() - started_at)
        if command.name in {"client|reply", "reset"}:
            self._muted.discard(number)
        self.answer(number, replies.array([reply]) if number == self._framed else reply)
        if command.name in {"slowlog|get", "client|list"}:
            self._backpressure.shrink()  # as after a long reply: the length differs in replay, and the window must not

    @property
    def _position(self) -> int:
        """The position on the connection, counted from 1, of the request that is being started."""
        return self._received - len(self._requests)

    def _find(self, arguments: tuple[str, ...]) -> Command:
        """Look up a command and check that the client may run it. A rejection aborts the open transaction, if any."""
        connection = self._connection
        try:
            command = find(arguments)
            if command.name in _WITHOUT_LEADER:
                return command
            if (
                not connection.is_confirmed
                or command.name in ALWAYS_CONFIRMED
                or (command.name == "exec" and connection.confirms_exec)
            ):
                self.gate.check(connection, command, self._position, self._received)
            if not connection.is_authenticated and "no_auth" not in command.flags:
                raise CommandError(NO_AUTH)  # noqa: TRY301 - handled like the other errors
            if connection.users.records or connection.user != DEFAULT:
                connection.check(command, arguments)
            if connection.subscription_count or connection.queue is not None:
                pubsub.check(connection, command.name)
        except CommandError as refusal:
            raise multi.abort_transaction(connection, arguments[0], refusal) from None
        if connection.allows_stale_reads:
            connection.limit_stale_reads(command)
        return command

    def _begin_transaction(self, number: int) -> Call:
        """Start EXEC. If the transaction changes the connection's state, later requests wait for its outcome."""
        call, after = multi.build_exec_call(self._connection)
        header = ONE_REPLY if number == self._framed else ""

        def adopt_state(answer: str) -> str:
            if multi.was_executed(answer.removeprefix(header)):
                after.is_closing = self._connection.is_closing
                after.is_confirmed = after.is_confirmed and self._connection.is_confirmed
                self._connection = after
            elif multi.failed_in_outage(answer):
                self._connection.is_closing = True  # so that an attached client is not told to stay away
                self.kill()  # the following requests would run in another database, or as another user
            return answer

        if after != self._connection:
            self._awaited = number, adopt_state
        return call

    def _watch(self, number: int, arguments: tuple[str, ...]) -> None:
        """Start WATCH; later requests wait until the leader has reported the versions of the keys."""
        connection, db = self._connection, self._connection.db
        multi.watch(connection, arguments)
        self._awaited = number, lambda answer: multi.record_watched(connection, arguments, db, answer)

    def _begin_blocking(self, number: int, arguments: tuple[str, ...]) -> Call:
        """Start a blocking command; later requests wait until it is served or times out."""
        patience_ms, connection = blocking.timeout_ms_of(arguments), self._connection

        def repeat_if_resolved(answer: str) -> str:
            if not answer.startswith(blocking.RESOLVED) or connection.is_attached:
                return answer
            if not self._connection.is_closing:
                self._requests.appendleft(blocking.with_resolved(arguments, answer))
            self._batched_replies -= 1
            self.is_repeat = True
            if number in self._muted:
                self._muted.add(number + 1)
            return ""

        self._awaited = number, repeat_if_resolved
        self._is_blocking, self._blocked_in = patience_ms is not None, arguments
        waits_ms = UNSET if patience_ms is None else patience_ms
        return Call(
            db=connection.db,
            protocol=connection.protocol,
            arguments=arguments,
            waits_ms=waits_ms,
            user=connection.call_user,
        )

    def _begin_feed(self, number: int, command: Command, arguments: tuple[str, ...]) -> Call:
        """Start CHANGES or SESSION MESSAGES, which this node serves. Later requests wait for it; messages do not."""
        parse = parse_changes if command.name == "changes" else parse_message_position
        connection, waits_ms = self._connection, parse(arguments).block_ms
        self._awaited = number, lambda answer: answer
        self._is_blocking, self._blocked_in = True, arguments
        self._diagnostics.executed(self, arguments, "", None)
        return Call(
            db=connection.db,
            protocol=connection.protocol,
            arguments=arguments,
            waits_ms=waits_ms or 0,
            user=connection.call_user,
        )

    def _begin_sync(self, number: int) -> Call:
        """Start SYNC, which ends the session unless it fails."""
        call = export.sync_call(self._connection)

        def end(answer: str) -> str:
            if answer.startswith("-"):
                return answer
            self._requests.clear()
            export.end_session(self._connection)
            return ""

        self._awaited = number, end
        return call

    def _reply_error(self, number: int, arguments: tuple[str, ...], refusal: CommandError) -> None:
        """Reply with an error, or close the connection without a reply if the request is HTTP.

        A password is not reported as wrong on the basis of users that may be out of date.
        """
        if self.has_failed_auth and not self.gate.is_current(self._position):
            refusal = CommandError("; ".join(filter(None, (UNCONFIRMED, self._connection.node.missing()))))
            self._connection.is_closing = True  # the following requests would run as the previous user
        self._connection.has_failed_auth = self.is_repeat = False
        self._connection.log_denial(refusal, in_transaction=self._connection.queue is not None)
        reply = replies.error(str(refusal))
        if self._is_admitted:
            self._diagnostics.executed(self, arguments, reply, None)
        else:
            self._diagnostics.rejected(arguments, reply)
        if ascii_lower(arguments[0]) in _HTTP_WORDS:
            self._connection.is_closing = True
            self.answer(number, "")
        else:
            self.answer(number, reply)

    def tell(self, messages: Messages) -> None:
        """Send pub/sub messages."""
        self.push(messages.encoded(self._connection.protocol))

    def push(self, text: str) -> None:
        """Send data that is not a reply, after the replies to the requests in flight: one of those may have caused it.

        A blocking request delays nothing.
        """
        after = self._started - self._is_blocking
        if after > self._replied:
            self._deferred.setdefault(after, []).append(text)
        else:
            self._outgoing.append(text)

    def answer(self, number: int, text: str) -> None:
        """Accept the reply to request `number`, in any order; `text` is RESP with one character per byte."""
        count = 1
        if self._awaited is not None and self._awaited[0] == number:
            text = self._awaited[1](text)
            self._awaited = None
            self._is_blocking = False
            count, self._awaited_count = self._awaited_count, 1
        backpressure = self._backpressure
        if not count or len(text) > SHORT_REPLY_MAX * count:
            backpressure.shrink()
        elif backpressure.window < backpressure.window_max:
            backpressure.grow(count)
        if number != self._replied:
            self._out_of_order[number] = text
            return
        self._send_reply(text)
        while self._out_of_order and (next_one := self._out_of_order.pop(self._replied, None)) is not None:
            self._send_reply(next_one)

    def _send_reply(self, text: str) -> None:
        if self._muted and self._replied in self._muted:
            self._muted.remove(self._replied)
            self.has_dropped_reply = True
        else:
            self._outgoing.append(text)
        self._replied += 1
        if self._deferred:
            self._outgoing += self._deferred.pop(self._replied, ())

    def outgoing(self) -> bytes:
        """Return and clear the bytes that are ready to be sent to the client."""
        if not self._outgoing:
            return b""
        data = "".join(self._outgoing).encode("latin-1")
        self._outgoing.clear()
        self._backpressure.unread_bytes += len(data)
        return data
