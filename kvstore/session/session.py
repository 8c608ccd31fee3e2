"""One client's connection, without its socket: bytes in, calls to be worked out, bytes out."""

from collections import deque
from collections.abc import Callable
from typing import Final

from msgspec import UNSET

from kvstore.commands.acl_users import DEFAULT, UNCONFIRMED
from kvstore.commands.changes import parse_changes
from kvstore.commands.permissions import NO_AUTH
from kvstore.commands.table import find
from kvstore.execution import blocking
from kvstore.execution.errors import CommandError
from kvstore.execution.spec import Command
from kvstore.resp import replies
from kvstore.resp.parser import UNAUTHENTICATED_LIMITS, Limits, ProtocolError, Request, RequestParser
from kvstore.resp.text import ascii_lower
from kvstore.session import multi, pipeline, pubsub
from kvstore.session.activity import Activity, SessionClock
from kvstore.session.auth import Users
from kvstore.session.connection import Connection
from kvstore.session.local_commands import LOCAL_HANDLERS
from kvstore.session.logins import ALWAYS_CONFIRMED, LoginGate, PendingError
from kvstore.session.node_port import NodePort
from kvstore.session.subscriptions import Message, Subscriptions
from messages.call import Call
from messages.sizes import PART_BYTES_MAX, call_bytes

_HTTP_WORDS: Final = frozenset({"post", "host:"})
"""How a web page would speak that sends requests to an address of this machine; whatever follows must not be done."""
_USER_CHANGES: Final = frozenset({"acl|setuser", "acl|deluser"})
IN_FLIGHT_MAX: Final = 10_000
UNREAD_MAX: Final = 8 * 1024 * 1024
"""Who has so many bytes still to read is worked for when that is done."""

SAFE_REQUEST_BYTES: Final = 1_000_000
"""A request of so many bytes is never too long for the way to the leader."""

SHORT_REPLY_MAX: Final = 64 * 1024
"""While its answers are no longer, a client is worked for before it has them: nobody knows how long others are."""

_DOUBLINGS_MAX: Final = 16
"""So often one answer to many requests can double that number."""

QUEUED_REQUESTS_MAX: Final = 100_000
"""Until then, so many of its requests are read and wait: many clients send all that they want before they read."""


class Session:
    """Takes what a client sends, and gives out what is to be sent to it, in the order of its requests.

    ```
    session.receive(data)
    for number, call in session.calls():  # after `receive`, and after `answer`, as long as there are any
        ...                               # to be worked out in this order
    session.answer(number, text)          # in any order
    send(session.outgoing())              # and close the connection, if `session.is_over`
    ```

    A client that does not wait for its answers is not read on beyond `in_flight_max` requests, and fewer while answers
    are long: while `should_pause_reading`, leave what it sends in the socket. Nor is one worked for that does not read them, beyond
    `UNREAD_MAX`: let `receive` know, by nothing, when so much was sent and has left.
    """

    def __init__(
        self,
        *,
        id: int,
        node: NodePort,
        address: str = "",
        password: bytes | None = None,
        users: Users | None = None,
        limits: Limits = Limits(),  # noqa: B008 - it cannot be changed
        in_flight_max: int = IN_FLIGHT_MAX,
        initial_window: int = IN_FLIGHT_MAX,
        batch_max: int = 1,
        clock: SessionClock | None = None,
        subscriptions: Subscriptions | None = None,
        confirms_login: bool = False,
    ) -> None:
        """Until the first answer, nobody knows how long they are, so `initial_window` requests are worked out.

        Up to `batch_max` simple requests that come at once are one call (`pipelines`). Without `users`, there is
        only `default`, with that password. With `confirms_login`, a login waits while `gate.pending` is set.
        """
        users = users or Users(password)
        self._connection = Connection(
            node=node,
            id=id,
            address=address,
            activity=Activity(clock or SessionClock()),
            users=users,
            is_authenticated=users.allows_anonymous,
            is_confirmed=not confirms_login,
            subscriptions=Subscriptions() if subscriptions is None else subscriptions,
        )
        self.gate: Final = LoginGate(is_enabled=confirms_login)
        self._limits: Final = limits
        self._in_flight_max: Final = in_flight_max
        self._open_max = min(initial_window, in_flight_max)
        """So many requests may wait for their answers: twice as many with each short one, and one after a long one."""
        self._batch_max: Final = batch_max
        self._reader: Final = RequestParser()
        self._requests: Final[deque[Request]] = deque()
        """What was read and is not begun yet."""
        self._received = 0
        """The number of requests that were ever read."""
        self._started = 0
        self._replied = 0
        """So many requests have their answers in `_outgoing`, in order."""
        self._out_of_order: Final[dict[int, str]] = {}
        """Answers that wait for those before them, by number."""
        self._outgoing: list[str] = []
        self._deferred: Final[dict[int, list[str]]] = {}
        """Pub/sub messages that are sent once that many requests have their replies."""
        self._awaited: tuple[int, Callable[[str], str]] | None = None
        """A request that must be answered before any other is begun, and what its answer does to the connection."""
        self._is_blocking = False
        """Whether the client waits for something to take, which may take long."""
        self._blocked_in: tuple[str, ...] = ()
        """The request that it waits in, if it does."""
        self._is_evicted = False
        """Whether the connection closes without a reply to that request."""
        self._was_delayed = False
        """Whether the next request holds a password that was none before."""
        self._protocol_error: str | None = None
        """What was wrong with the bytes behind the last request."""
        self._unread = 0
        """So many bytes were sent since it is known that the client has read all."""
        self._unbatched = 0
        """So many requests are to be asked for one by one: together they were refused."""
        self._awaited_count = 1
        """So many requests the awaited answer is for; 0 when they are to be asked for one by one."""
        self.is_half_closed = False
        """Whether the client has closed its sending side: the session ends after the last reply."""
        self._batched_replies = 0
        """Requests that were answered with the one before them."""

    @property
    def description(self) -> str:
        """A line of CLIENT LIST."""
        return self._connection.describe(is_blocked=self._is_blocking)

    @property
    def has_failed_auth(self) -> bool:
        """Whether the client has given what is no password here: nothing more is done for it until `end_auth_delay`."""
        return self._connection.has_failed_auth

    def end_auth_delay(self) -> None:
        """It has waited, and this node may have heard of that password meanwhile."""
        self._connection.has_failed_auth = False

    def close_if_unauthorized(self) -> bool:
        """Close the connection if its user was removed, or has lost the right to what it subscribes to or waits for."""
        connection = self._connection
        users, user = connection.users, connection.user
        if self._is_blocking:
            connection.check_login(is_final=False)
        if (
            users.has(user)
            and (not connection.subscription_count or pubsub.is_still_permitted(connection))
            and (not self._is_blocking or (connection.is_authenticated and users.may(user, *self._blocked_in)))
        ):
            return False
        connection.is_closing, self._is_evicted = True, self._is_blocking
        connection.subscriptions.forget(connection.id)
        self._requests.clear()
        return True

    def recheck_login(self) -> None:
        """Check the login again before the next request: a snapshot may hide that its user was recreated."""
        self._connection.is_confirmed = False
        self.gate.forget()

    def close_if_subscribed(self) -> bool:
        """Whether it does: only a connection that ends tells a client that it may miss messages."""
        if not self._connection.subscription_count:
            return False
        self._connection.is_closing = True
        return True

    @property
    def answered(self) -> int:
        """So many requests were ever answered."""
        return self._replied + self._batched_replies

    @property
    def has_more(self) -> bool:
        """Whether `calls` has anything to do."""
        return bool(self._requests) or self._protocol_error is not None

    @property
    def should_pause_reading(self) -> bool:
        """Whether to leave what the client sends in its socket, until it was answered more.

        One that waits for something to take is read on: otherwise nobody would notice that it leaves.
        """
        if not self._requests:
            return False
        return (self._unread < UNREAD_MAX and not self._is_blocking) or len(self._requests) >= QUEUED_REQUESTS_MAX

    @property
    def is_over(self) -> bool:
        """Whether to close the connection, as soon as `outgoing` is sent."""
        is_ending = self._connection.is_closing or (self.is_half_closed and not self.has_more)
        return is_ending and (self._replied == self._started or self._is_evicted)

    @property
    def is_blocked(self) -> bool:
        """Whether the only request without a reply is a blocking one."""
        return self._is_blocking and self._started - self._replied == 1

    def has_unanswered_before(self, number: int) -> bool:
        """Whether a request before that one has no answer yet."""
        return self._replied < number

    def receive(self, data: bytes) -> None:
        """Take what the client has sent, in whatever pieces; nothing, when it has read all that it was sent."""
        if data:
            activity = self._connection.activity
            activity.received_at = activity.clock.now
        else:
            self._unread = 0
        if self._connection.is_closing or self._protocol_error is not None:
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
        """What is to be worked out next, in this order, each with its number; what the node knows is answered."""
        requests = self._requests
        is_idle = self._started == self._replied and self._unread < UNREAD_MAX and self._protocol_error is None
        if is_idle and len(requests) == 1 and not self._unbatched:
            call = pipeline.single_call(self._connection, requests[0])
            if call is not None:
                self._connection.activity.command = call.arguments[0]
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
            and self._started - self._replied < self._open_max
            and self._unread < UNREAD_MAX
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
            try:
                call = self._begin(number, arguments)
                if call is not None:
                    found.append((number, call))
            except (PendingError, CommandError) as error:
                if not isinstance(error, CommandError) or (self.has_failed_auth and not self._was_delayed):
                    self._was_delayed, self._started = self._was_delayed or self.has_failed_auth, number
                    requests.appendleft(list(arguments))
                    break
                self._reply_error(number, arguments[0], error)
            self._was_delayed = False
            if self._connection.is_closing:
                requests.clear()
        if self._protocol_error is not None and not requests and not self._connection.is_closing:
            self._started += 1
            self.answer(self._started - 1, replies.error(f"ERR Protocol error: {self._protocol_error}"))
            self._connection.is_closing = True
        return found

    def _begin_batch(self, number: int) -> Call | None:
        """Ask for all that waits as for one, and go on when that is answered, if it is of the simple kind."""
        most = min(self._open_max - (number - self._replied), self._batch_max)
        taken = pipeline.build_batch(self._connection, self._requests, most)
        if taken is None:
            return None
        requests = [self._requests.popleft() for _ in range(len(taken.calls))]
        self._connection.activity.command = requests[-1][0]

        def split(answer: str) -> str:
            reply = pipeline.split_reply(answer, len(requests))
            if reply is None:
                self._requests.extendleft(reversed(requests))
                self._unbatched, self._awaited_count = len(requests), 0
                return ""
            self._batched_replies += len(requests) - 1
            return reply

        self._awaited_count = len(requests)
        self._awaited = number, split
        return pipeline.batch_call(self._connection, taken)

    def _begin(self, number: int, arguments: tuple[str, ...]) -> Call | None:
        """Answer a request, or say what is to be worked out for it."""
        connection = self._connection
        command = self._find(arguments)
        connection.activity.command = command.name
        if connection.queue is not None and command.name not in multi.NOT_QUEUED:
            connection.confirms_exec = connection.confirms_exec or command.name in ALWAYS_CONFIRMED
            self.answer(number, multi.enqueue(connection, arguments))
        elif command.name == "exec":
            return self._begin_transaction(number)
        elif command.name == "changes":
            return self._begin_changes(number, arguments)
        elif command.run is None:
            self.answer(number, LOCAL_HANDLERS[command.name](connection, arguments))
            connection.is_confirmed = connection.is_confirmed or self.gate.is_current(self._position)
        else:
            if sum(map(len, arguments)) > SAFE_REQUEST_BYTES and call_bytes(arguments) > PART_BYTES_MAX:
                raise CommandError(
                    f"ERR a request takes at most {PART_BYTES_MAX} bytes between nodes: ask for less at once"
                )
            if command.name == "watch":
                self._watch(number, arguments)
            elif command.name in _USER_CHANGES:
                self._awaited = number, lambda answer: answer  # who comes next may be one of them
            if "blocking" in command.flags:
                return self._begin_blocking(number, arguments)
            is_read = "readonly" in command.flags and not command.may_write
            may_be_old = True if connection.allows_stale_reads and is_read else UNSET
            return Call(
                db=connection.db,
                protocol=connection.protocol,
                arguments=arguments,
                may_be_old=may_be_old,
                user=connection.call_user,
            )
        return None

    @property
    def _position(self) -> int:
        """The position, from 1, of the request that is being begun."""
        return self._received - len(self._requests)

    def _find(self, arguments: tuple[str, ...]) -> Command:
        """What is refused already here breaks a transaction, for it cannot be whole any more."""
        connection = self._connection
        try:
            command = find(arguments)
            if (
                not connection.is_confirmed
                or command.name in ALWAYS_CONFIRMED
                or (command.name == "exec" and connection.confirms_exec)
            ):
                self.gate.check(connection, command, self._position, self._received)
            if not connection.is_authenticated and "no_auth" not in command.flags:
                raise CommandError(NO_AUTH)  # noqa: TRY301 - refused like all else
            if connection.users.records or connection.user != DEFAULT:
                connection.check(command, arguments)
            if connection.subscription_count or connection.queue is not None:
                pubsub.check(connection, command.name)
        except CommandError as refusal:
            raise multi.abort_transaction(connection, arguments[0], refusal) from None
        return command

    def _begin_transaction(self, number: int) -> Call:
        """Go on when it is known whether it was done, if later requests depend on that."""
        call, after = multi.build_exec_call(self._connection)

        def adopt_state(answer: str) -> str:
            if multi.was_executed(answer):
                after.is_closing = self._connection.is_closing
                after.is_confirmed = after.is_confirmed and self._connection.is_confirmed
                self._connection = after
            return answer

        if after != self._connection:
            self._awaited = number, adopt_state
        return call

    def _watch(self, number: int, arguments: tuple[str, ...]) -> None:
        """Go on when it is known what the keys are like."""
        connection, db = self._connection, self._connection.db
        multi.watch(connection, arguments)
        self._awaited = number, lambda answer: multi.record_watched(connection, arguments, db, answer)

    def _begin_blocking(self, number: int, arguments: tuple[str, ...]) -> Call:
        """Go on when there was something to take, or time is over."""
        patience_ms, connection = blocking.timeout_ms_of(arguments), self._connection
        self._awaited = number, lambda answer: answer
        self._is_blocking, self._blocked_in = patience_ms is not None, arguments
        waits_ms = UNSET if patience_ms is None else patience_ms
        return Call(
            db=connection.db,
            protocol=connection.protocol,
            arguments=arguments,
            waits_ms=waits_ms,
            user=connection.call_user,
        )

    def _begin_changes(self, number: int, arguments: tuple[str, ...]) -> Call:
        """Go on when there was something to tell, or time is over; the node knows by itself what has changed."""
        connection, waits_ms = self._connection, parse_changes(arguments).block_ms
        self._awaited = number, lambda answer: answer
        self._is_blocking, self._blocked_in = True, arguments
        return Call(
            db=connection.db,
            protocol=connection.protocol,
            arguments=arguments,
            waits_ms=waits_ms or 0,
            user=connection.call_user,
        )

    def _reply_error(self, number: int, name: str, refusal: CommandError) -> None:
        """Say why; but to a browser nothing. A password is not called wrong by users that may be out of date."""
        if self.has_failed_auth and not self.gate.is_current(self._position):
            refusal = CommandError("; ".join(filter(None, (UNCONFIRMED, self._connection.node.missing()))))
        self._connection.has_failed_auth = False
        if ascii_lower(name) in _HTTP_WORDS:
            self._connection.is_closing = True
            self.answer(number, "")
        else:
            self.answer(number, replies.error(str(refusal)))

    def tell(self, message: Message) -> None:
        """Send a pub/sub message, after the replies to the requests in flight: one of them may have published it.

        A blocking request delays no message.
        """
        text, after = pubsub.encode_message(self._connection, message), self._started - self._is_blocking
        if after > self._replied:
            self._deferred.setdefault(after, []).append(text)
        else:
            self._outgoing.append(text)

    def answer(self, number: int, text: str) -> None:
        """Take the answer to a request, a character a byte."""
        count = 1
        if self._awaited is not None and self._awaited[0] == number:
            text = self._awaited[1](text)
            self._awaited = None
            self._is_blocking = False
            count, self._awaited_count = self._awaited_count, 1
        if not count or len(text) > SHORT_REPLY_MAX * count:
            self._open_max = 1
        elif self._open_max < self._in_flight_max:
            self._open_max = min(self._open_max << min(count, _DOUBLINGS_MAX), self._in_flight_max)
        if number != self._replied:
            self._out_of_order[number] = text
            return
        self._send_reply(text)
        while self._out_of_order and (next_one := self._out_of_order.pop(self._replied, None)) is not None:
            self._send_reply(next_one)

    def _send_reply(self, text: str) -> None:
        self._outgoing.append(text)
        self._replied += 1
        if self._deferred:
            self._outgoing += self._deferred.pop(self._replied, ())

    def outgoing(self) -> bytes:
        """What is to be sent now; each byte once."""
        if not self._outgoing:
            return b""
        data = "".join(self._outgoing).encode("latin-1")
        self._outgoing.clear()
        self._unread += len(data)
        return data
