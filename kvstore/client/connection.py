"""A Redis connection that survives the loss of its node: each request executes once, and gets its one reply.

One step is in flight at a time: a run of reads, a numbered run that includes writes, or a single special command.
Reads are simply sent again after a failure. For a numbered run, the next node is first asked for its outcome.
"""

import math
from collections import deque
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import islice
from typing import Final, NamedTuple

from kvstore.client import feed_position
from kvstore.client.attachment import RETRY_PAUSE_S, Attachment, GiveUpError
from kvstore.client.commands import ATTACH, BLOCKING_READS, NOT_QUEUED, Kind, kind_of, local_error, timeout_of
from kvstore.client.frames import split_array, text_of
from kvstore.client.link import Link, NodeLostError, Steps, Transport, check_outage
from kvstore.client.nodes import NodeList, SocketAddress
from kvstore.client.turns import Turns, Wake
from kvstore.client.witnesses import Ask
from kvstore.resp import errors, notices
from kvstore.resp.parser import Request
from kvstore.resp.text import ascii_lower

RUN_COMMANDS_MAX: Final = 500
_RUN_COMMANDS_MIN: Final = 8
RUN_CHARACTERS_MAX: Final = 500_000

REPLY_TIMEOUT_S: Final = 6.0
"""Default wait for a reply from a node without notices. A running one replies within 4 s, if only with an error."""

SESSION_USE_S: Final = 150.0
"""Maximum seconds for which a session is unused before a request, and for which that request blocks.

It is a quarter of a session's TTL. A record is renewed once it is a quarter old, so a quarter remains for an outage.
"""
UPGRADE_CHECK_S: Final = 5.0
"""Seconds between requests for a session while the cluster's data version has none."""

SMALL_REPLY_MAX: Final = 1024
RELEASE_AFTER_S: Final = 1.0
"""Seconds after which a stored reply above `SMALL_REPLY_MAX` is freed, unless another write has replaced it."""
LARGE_REPLY_MIN: Final = 64 * 1024
POOL_LARGE_REPLY_MIN: Final = 8 * 1024
"""Sizes from which a stored reply is freed at once. An idle connection of a pool may have no timer to do it later."""

SUSPECTED_MAX: Final = 2
"""Number of nodes that may fail while a request is in flight before it is no longer sent: it may be the cause."""
SENDS_MAX: Final = 8
"""Number of times that a request is sent to a node that stays up and drops its connection."""

_NO_SESSIONS: Final = (b"-ERR unknown command", b"-ERR 'session|open' is too new")
_NOT_RETRIED: Final = errors.NOT_RETRIED.partition(" ")[2]
_RESOLVED: Final = b"+RESOLVED "


@dataclass(slots=True, eq=False)
class ClientSession:
    """The client's record of a session. One connection uses it at a time."""

    id: str
    used_at: float
    user: str = "default"
    number: int = 0
    release_at: float = math.inf
    """The time at which to free the stored reply; infinite if it is small."""
    must_close: bool = False
    """True if a `SESSION CLOSE` is in doubt, or a blocking command of an earlier connection may still be waiting."""


class Failure(NamedTuple):
    """The reason why a connection gave up, and the numbers of its requests that are unanswered, and in doubt."""

    reason: str
    unanswered: int
    in_doubt: int


@dataclass(slots=True)
class _Attempts:
    """The history of the requests at the head of the queue."""

    breaks: int = 0
    suspected: set[object] = field(default_factory=set)
    is_retry: bool = False
    blocks_until: float | None = None
    unblocked: str = ""
    """The node's notice, if `CLIENT UNBLOCK` has ended the wait."""


class ResumableConnection:
    """One application connection. Its driver reports events with their time, and calls `tick` at `deadline`.

    If no node is available for `timeout_s`, the requests get `UNAVAILABLE`, or `UNKNOWN` if they may have executed, and
    the connection is closed. A cluster without sessions is used as a plain Redis connection would use it, except that
    reads are repeated. There, a reply may take `reply_timeout_s`, and a lost write gets `UNKNOWN`.

    With `ask`, the connection leaves a node as soon as another says that it is down (`kvstore.client.witnesses`).

    The connections of one pool share `spare_sessions`: one that is abandoned or gives up leaves its session there for
    the next. Such a connection is cheap to replace, so it also gives up as soon as a write without a session is lost.
    """

    def __init__(
        self,
        transport: Transport,
        nodes: NodeList,
        now: float,
        *,
        timeout_s: float,
        reply_timeout_s: float = REPLY_TIMEOUT_S,
        spare_sessions: list[ClientSession] | None = None,
        ask: Ask | None = None,
    ) -> None:
        self._transport: Final = transport
        self._nodes: Final = nodes
        self._link: Final = Link(transport, nodes, now, ask)
        self._output: Final[list[bytes]] = []
        self._node: Final = Attachment(self._link, nodes, self._output.append, timeout_s, reply_timeout_s)
        self._state: Final = self._node.state
        self._link.on_other_notice = self._on_notice
        self.requests: Final[deque[Request]] = deque()
        """The requests without a reply, in order."""
        self.submitted = 0
        self._session: ClientSession | None = None
        self._spare_sessions: Final = spare_sessions
        self._large_reply_min: Final = LARGE_REPLY_MIN if spare_sessions is None else POOL_LARGE_REPLY_MIN
        self._limit_s = self._expires_at = math.inf
        self._run_max = RUN_COMMANDS_MAX
        """The length of the next run. A node may execute only the first command, and the rest is then sent again."""
        self._fatal: GiveUpError | None = None
        """The reason to give up as soon as the outcome of the requests in doubt is known."""
        self.failure: Failure | None = None
        """Set when the connection gives up, before the resulting error replies are delivered."""
        self.turns: tuple[Turns, Wake] | None = None
        """Set by a driver that has many connections, which then take turns to find a node."""
        self._attempts: _Attempts | None = None
        self._in_flight: Kind | None = None
        self._in_doubt = 0
        """The number of leading requests that may have executed."""
        self._is_ended = self._is_closed = self._is_withdrawn = False
        self.is_done = False
        """True once both connections are closed, and nothing remains to be done."""
        self.failovers = self.recovered = 0
        """Counts of the lost connections to nodes, and of the requests whose stored replies were fetched."""
        self._steps: Final = self._run()

    # --- events ------------------------------------------------------------------------------------------------

    @property
    def deadline(self) -> float:
        """The time for the next `tick`; infinite if none is needed."""
        return min(self._link.deadline, self._expires_at) if self.requests else self._link.deadline

    @property
    def connect_deadline(self) -> float:
        """The time until which a driver may block to connect. Unlike `deadline`, it ignores questions to witnesses."""
        return min(self._link.fails_at, self._expires_at) if self.requests else self._link.fails_at

    @property
    def address(self) -> SocketAddress | None:
        """The address of the node that the connection has, or is trying."""
        return self._link.address

    @property
    def has_session(self) -> bool:
        """True if the connection has a session."""
        return self._session is not None

    @property
    def is_in_outage(self) -> bool:
        """True while the time limit for finding a node is running."""
        return self._node.gives_up_at < math.inf

    @property
    def is_authenticated(self) -> bool:
        """True if a node has accepted the login, or needs none."""
        return self._node.is_authenticated

    @property
    def is_blocked(self) -> bool:
        """True while a blocking command is in flight."""
        return self._in_flight == "blocking"

    @property
    def is_attached(self) -> bool:
        """True if the connection has a node, or is trying one."""
        return self._link.address is not None

    @property
    def is_in_transaction(self) -> bool:
        """True between WATCH or MULTI and EXEC."""
        return self._state.transaction is not None or self._state.is_watching

    @property
    def buffered_bytes(self) -> int:
        """The size of an incomplete reply, and of the commands of an open transaction."""
        return self._link.buffered_bytes + self._state.transaction_bytes

    def submit(self, requests: list[Request], now: float, limit_s: float = math.inf) -> None:
        """Take the application's next requests. Give up after `limit_s` plus the time for which they may block."""
        if not self._is_ended:
            self._limit_s, self._expires_at = limit_s, now + limit_s
            if limit_s < math.inf:
                timeouts = (timeout_of(request) for request in requests if kind_of(request) == "blocking")
                self._expires_at += sum(timeout.seconds for timeout in timeouts if timeout is not None)
            self.submitted += len(requests) - (ATTACH in requests[:1])
            self.requests.extend(requests)
            self.tick(now)

    def abandon(self) -> None:
        """Drop both connections and all requests at once. The session becomes a spare one, or is left to expire."""
        self._steps.close()
        self._spare_session()
        self.requests.clear()
        self._state.end_transaction()
        self._finish()

    def set_paused(self, is_paused: bool, now: float) -> None:
        """Note that the driver stops or continues reading from the node. No time limit applies meanwhile."""
        self._link.is_paused, self._link.heard_at = is_paused, now
        self._node.gives_up_at = math.inf

    def end(self, now: float) -> None:
        """Note the end of the application's input. Its requests still execute, up to the first blocking one."""
        self._is_ended = True
        if self.is_blocked:
            self._link.fail("broken", "the application has disconnected")
        self.tick(now)

    def withdraw(self) -> None:
        """Note that the application has stopped waiting for its replies: its requests are not sent any more."""
        self._is_withdrawn = self._state.reply_mode == "on"

    def received(self, data: bytes, now: float) -> None:
        """Take bytes from the node."""
        self._link.now = now
        self._link.feed(data)
        self.tick(now)

    def disconnected(self, reason: str, now: float) -> None:
        """Note that the connection to the node has failed, or was closed by it."""
        self._link.fail("broken", reason)
        self.tick(now)

    def tick(self, now: float) -> None:
        """Continue at time `now`. Report the bytes that have arrived first, or the node may count as frozen."""
        self._link.now = now
        next(self._steps, None)
        if now >= self._expires_at and self.requests:
            self._expire()
        self._flush()

    def _expire(self) -> None:
        """Give up at the application's time limit, which may be too short to tell a frozen node from a slow one."""
        link = self._link
        if link.address is not None and link.now - link.heard_at >= self._limit_s / 2:
            self._node.note("no reply in time")
            self._nodes.leave(link.address, link.now)
        with suppress(StopIteration):
            self._steps.throw(self._node.error(f"no reply within {self._limit_s:g} s"))

    def _flush(self) -> None:
        if self._output:
            data = b"".join(self._output)
            self._output.clear()
            self._transport.deliver(data)

    # --- the main loop -----------------------------------------------------------------------------------------

    def _run(self) -> Steps[None]:
        try:
            while self.requests or not self._is_ended:
                yield from self._surviving_loss(self._serve() if self.requests else self._idle())
                if self._fatal is not None and not self._in_doubt:
                    raise self._fatal  # noqa: TRY301 - handled like the other reasons
            self._close("")
            while self._session is not None:
                yield from self._surviving_loss(self._close_session())
        except GiveUpError as error:
            self._fail_all(str(error))
        except (Exception, KeyboardInterrupt, SystemExit) as error:  # from a signal handler, at any point
            self._in_doubt = len(self.requests)
            self._fail_all(f"the connection was interrupted by {type(error).__name__}")
            self._finish()
            raise
        self._finish()

    def _finish(self) -> None:
        self._link.close()
        self._link.deadline, self.is_done = math.inf, True

    def _surviving_loss(self, steps: Steps[None]) -> Steps[None]:
        try:
            yield from steps
        except NodeLostError as lost:
            self._on_loss(lost)
            if lost.cause in {"refused", "unknown"}:
                yield from self._link.sleep(RETRY_PAUSE_S)

    def _on_loss(self, lost: NodeLostError) -> None:
        kind, self._in_flight = self._in_flight, None
        self.failovers += not self._is_ended
        if kind is not None:
            attempts = self._history()
            attempts.is_retry = True
            if lost.cause == "refused" and self._session is not None:
                self._in_doubt = 0
            if kind != "blocking" and lost.cause == "broken":
                attempts.breaks += 1
                attempts.suspected.add(self._link.address)
            elif kind != "blocking" and (lost.cause == "unknown" or str(lost).startswith(_NOT_RETRIED)):
                attempts.suspected.add(len(attempts.suspected))  # a leader
        if lost.cause == "silent" and self._link.address is not None:
            self._node.silence_s *= 2
            self._nodes.note_silence(self._link.address, self._link.now)
        is_final = self._in_doubt > 0 and self._session is None and self._spare_sessions is not None
        self._node.detach(lost, blames_node=is_final)
        if is_final:
            raise self._node.error("the reply was lost, and the cluster has no sessions")

    def _attach(self) -> Steps[None]:
        if self.turns is None:
            return (yield from self._node.attach())
        turns, wake = self.turns
        try:
            while not turns.enter(wake):
                self._node.begin_outage()
                self._link.deadline = self._node.gives_up_at
                yield
            for _ in self._node.attach():
                if self._link.is_paused:  # an application that does not read must not hold up the others
                    turns.leave(wake)
                yield
        finally:
            turns.leave(wake)

    def _attach_for_request(self) -> Steps[None]:
        """Find a node. If the subscriptions cannot be resumed, a write in flight still gets its reply."""
        try:
            yield from self._attach()
        except GiveUpError as error:
            if not (self._in_doubt and self._state.subscriptions) or self._link.was_killed:
                raise
            self._link.close()
            self._state.subscriptions.clear()
            self._fatal = error

    def _on_notice(self, notice: str) -> None:
        if self._in_flight != "blocking":
            return
        if notice.startswith(notices.POSITION):
            self._state.subscriptions.advance(notice.removeprefix(notices.POSITION).rstrip())
        elif notice in {notices.UNBLOCKED, notices.UNBLOCKED_WITH_ERROR}:
            self._history().unblocked = notice

    def _history(self) -> _Attempts:
        self._attempts = self._attempts or _Attempts()
        return self._attempts

    def _idle(self) -> Steps[None]:
        """Wait for a request. Meanwhile, deliver messages, keep a subscriber attached, and free a stored reply."""
        link, node, state = self._link, self._node, self._state
        if link.address is None and state.subscriptions:
            yield from self._attach()
        node.end_outage()
        while not self.requests and not self._is_ended:
            self._check_link()
            link.deadline = min(self._release_at, node.position_due)
            if link.now >= link.deadline:
                return (yield from self._release_reply() if link.now >= self._release_at else node.update_position())
            yield

    def _check_link(self) -> None:
        """Handle what has arrived although no request is in flight."""
        while (frame := self._link.poll()) is not None:
            if not self._state.is_monitoring:
                raise NodeLostError("broken", f"it sent {frame[:60]!r} without a request")
            self._output.append(frame)

    def _serve(self) -> Steps[None]:
        """Take one step for the requests at the head of the queue."""
        request, link, state = self.requests[0], self._link, self._state
        kind = kind_of(request)
        is_unwanted = self._is_withdrawn or (kind == "blocking" and state.transaction is None)
        if self._is_ended and is_unwanted and not self._in_doubt:
            return self.requests.clear()
        if kind == "local" and (state.transaction is None or ascii_lower(request[0]) != "client"):
            return self._handle_locally(request)
        self._node.check_not_replaced()
        self._check_link()
        if link.address != self._nodes.current and not (
            state.subscriptions or state.is_watching or state.is_monitoring
        ):
            self._node.detach()  # another connection has seen this node fail
        if link.address is None:
            return (yield from self._attach_for_request())
        if self._in_doubt:
            yield from self._recover()
        elif state.subscriptions and link.now >= self._node.position_due and not state.is_monitoring:
            yield from self._node.update_position()  # a subscriber may never be idle
        elif kind == "blocking" and self._release_at < math.inf and ascii_lower(request[0]) in BLOCKING_READS:
            yield from self._release_reply()
        else:
            yield from self._dispatch(request, kind)
        if link.now >= self._release_at:
            yield from self._release_reply()

    def _dispatch(self, request: Request, kind: Kind) -> Steps[None]:
        attempts = self._attempts
        if attempts is not None and (len(attempts.suspected) >= SUSPECTED_MAX or attempts.breaks >= SENDS_MAX):
            raise GiveUpError("the request is not sent again, because nodes failed each time that it was in flight")
        if kind == "attach":
            self.requests.popleft()
        elif kind == "free":
            yield from self._free_sessions()
        elif self._state.transaction is not None and ascii_lower(request[0]) not in NOT_QUEUED:
            yield from self._enqueue()
        elif kind in {"read", "feed", "write"}:
            yield from self._send_run()
        elif kind == "blocking":
            yield from self._block(request)
        elif kind == "exec":
            yield from self._execute_transaction(request)
        elif kind == "subscribe":
            self._output.append((yield from self._node.subscribe(request)))
            self._complete(b"")
        else:
            yield from self._change_state(request)

    def _complete(self, reply: bytes, count: int = 1) -> None:
        """Deliver the replies to the first `count` requests."""
        state = self._state
        if state.reply_mode == "on":
            self._output.append(reply)
        elif state.reply_mode == "skip":
            state.reply_mode = "on"
        for _ in range(count):
            self.requests.popleft()
        self._in_flight, self._in_doubt, self._attempts = None, 0, None
        self._node.end_outage()

    def _fail_all(self, reason: str) -> None:
        self._flush()
        self.failure = Failure(reason, len(self.requests), self._in_doubt)
        self._spare_session()
        for position in range(len(self.requests) if self._state.reply_mode == "on" else 0):
            if self.requests[position] is ATTACH:
                continue
            if position < self._in_doubt:
                self._output.append(_error(f"UNKNOWN {reason}; the command may have executed or may still execute"))
            elif not self._link.was_killed:
                self._output.append(_error(f"UNAVAILABLE {reason}; the command was not executed"))
        self.requests.clear()
        self._close(reason)

    def _close(self, reason: str) -> None:
        self._state.subscriptions.clear()
        self._state.end_transaction()
        self._link.on_message = lambda _: None
        if not self._is_closed:
            self._is_ended = self._is_closed = True
            self._flush()
            self._transport.close(reason)

    # --- commands without data ---------------------------------------------------------------------------------

    def _handle_locally(self, request: Request) -> None:
        name = ascii_lower(request[0])
        if name == "client":
            mode = ascii_lower(request[2]) if len(request) == 3 else ""
            if mode == "on":
                self._state.reply_mode = "on"
            was_off = self._state.reply_mode == "off"
            self._complete({"on": b"+OK\r\n", "off": b"", "skip": b""}.get(mode, _error("ERR syntax error")))
            if mode in {"off", "skip"}:
                self._state.reply_mode = "off" if mode == "off" or was_off else "skip"
        elif name in {"quit", "post", "host:"}:  # the latter are HTTP, which a web page may have made a browser send
            self._complete(b"+OK\r\n" if name == "quit" else b"")
            self.requests.clear()
            self._is_ended = True
        else:
            self._complete(_error(local_error(request)))

    def _change_state(self, request: Request) -> Steps[None]:
        name, state = ascii_lower(request[0]), self._state
        is_login = name in {"auth", "reset"} or (name == "hello" and "auth" in map(ascii_lower, request[2:]))
        if is_login and self._session is not None:
            yield from self._close_session()  # it belongs to the present user
        self._link.send((request,))
        reply = yield from self._next_reply()
        if name == "watch" and state.transaction is None:
            state.is_watching = True
        elif reply[:1] != b"-":
            state.record(request)
            self._node.is_authenticated |= is_login
        self._complete(reply)
        if name == "reset":
            yield from self._node.update_position()
        if is_login and reply[:1] != b"-":
            yield from self._node.check_after_login()
        elif is_login and name == "hello":
            self._node.detach()  # it may have logged in before it failed

    def _next_reply(self, blocks_s: float = 0.0, *, may_be_outage: bool = True) -> Steps[bytes]:
        while True:
            frame = yield from self._node.reply(blocks_s, may_block=self.is_blocked)
            if not (self._state.is_monitoring and frame[:1] == b"+" and frame[1:2].isdigit()):
                return check_outage(frame) if may_be_outage else frame
            self._output.append(frame)

    # --- reads and writes --------------------------------------------------------------------------------------

    def _leading(self, *, are_queued: bool = False) -> tuple[list[Request], bool]:
        """Return the requests for the next run, and True if any of them may write."""
        run: list[Request] = []
        characters, may_write = 0, False
        most = 1 if self._state.reply_mode == "skip" else RUN_COMMANDS_MAX if are_queued else self._run_max
        for request in islice(self.requests, most):
            kind = kind_of(request)
            if not run and kind == "feed" and not are_queued:
                return [request], False
            if run:
                characters += sum(map(len, request))
                fits = ascii_lower(request[0]) not in NOT_QUEUED and kind != "local"
                if characters > RUN_CHARACTERS_MAX or not (fits if are_queued else kind in {"read", "write"}):
                    break
            elif len(self.requests) > 1:
                characters = sum(map(len, request))
            run.append(request)
            may_write = may_write or kind == "write"
        return run, may_write

    def _send_run(self) -> Steps[None]:
        run, may_write = self._leading()
        self._run_max = min(2 * self._run_max, RUN_COMMANDS_MAX)
        if may_write:
            if (outcome := (yield from self._write(run, "write"))) is not None:
                if outcome[1] < len(run) and self._session is not None:
                    self._run_max = min(2 * outcome[1] + _RUN_COMMANDS_MIN, RUN_COMMANDS_MAX)
                self._complete(*outcome)
            return
        self._link.send(run)
        for _ in run:
            self._in_flight = "read"
            self._complete((yield from self._next_reply()))

    def _enqueue(self) -> Steps[None]:
        run, _ = self._leading(are_queued=True)
        self._link.send(run)
        for request in run:
            self._in_flight = "read"
            reply = yield from self._next_reply()
            self._state.enqueue(request, is_rejected=reply[:1] == b"-")
            self._complete(reply)

    def _execute_transaction(self, request: Request) -> Steps[None]:
        state = self._state
        if state.transaction is not None and state.has_lost_watch and not state.is_aborted and len(request) == 1:
            yield from self._node.call(["DISCARD"])
            reply = state.null_array
        elif state.is_aborted or all(kind_of(each) in {"read", "feed"} for each in state.transaction or ()):
            self._in_flight = "read"
            self._link.send((request,))
            reply = yield from self._next_reply()
        elif (outcome := (yield from self._write([request], "exec"))) is not None:
            reply = outcome[0]
        else:
            return
        if state.transaction is not None:
            state.record_exec(reply)
        self._complete(reply)

    def _block(self, request: Request) -> Steps[None]:
        """Send a blocking command with the rest of its timeout.

        A long wait is split into parts: for a write to keep its session, and for `CHANGES` to advance its index.
        """
        timeout, attempts, link = timeout_of(request), self._history(), self._link
        assert timeout is not None
        name, is_first = ascii_lower(request[0]), attempts.blocks_until is None
        if name == "changes" and is_first and request[1] == "$":
            self._in_flight = "blocking"
            link.send((feed_position.resolving(request),))
            request = self.requests[0] = feed_position.resolved(request, (yield from self._next_reply()))
        if attempts.unblocked == notices.UNBLOCKED_WITH_ERROR:
            return self._complete(_error(errors.UNBLOCKED))
        if attempts.blocks_until is None:
            attempts.blocks_until = link.now + timeout.seconds
        left_s = 0.0 if attempts.unblocked else attempts.blocks_until - link.now
        part_s = min(left_s, _longest_part_s(request))
        is_unchanged = part_s == math.inf or (is_first and part_s == left_s and not attempts.unblocked)
        sent = request if is_unchanged else timeout.shortened(request, part_s)
        if left_s > 0:
            self._node.end_outage()  # the wait may see any number of outages
        if (reply := (yield from self._send_blocking(sent, part_s))) is None:
            return None
        is_part = part_s < left_s and not attempts.unblocked
        if reply.startswith(_RESOLVED):  # the IDs that `$` stands for, which hold on every node
            ids = text_of(reply).split()[1:]
            self.requests[0] = [*request[: -len(ids)], *ids]
        elif is_part and name == "changes" and (following := feed_position.advanced(request, reply)):
            self.requests[0] = following
            if link.now < link.sent_at + part_s / 2:  # CLIENT UNBLOCK at a node that sends no notice of it
                self._complete(reply)
        elif not (is_part and reply == self._state.null_array):
            self._complete(reply)
        return None

    def _send_blocking(self, request: Request, seconds: float) -> Steps[bytes | None]:
        """Return the reply to a command that blocks for up to `seconds`; None to try again."""
        if ascii_lower(request[0]) in BLOCKING_READS:
            self._in_flight = "blocking"
            self._link.send((request,))
            reply = yield from self._next_reply(seconds)
        elif (outcome := (yield from self._write([request], "blocking", seconds))) is not None:
            reply = outcome[0]
        else:
            return None
        self._in_flight, self._in_doubt = None, 0
        return reply

    # --- the session -------------------------------------------------------------------------------------------

    def _write(self, run: list[Request], kind: Kind, blocks_s: float = 0.0) -> Steps[tuple[bytes, int] | None]:
        """Send requests that may write. Return the replies to the first ones and their number; None to try again."""
        link = self._link
        if self._session is None and self._spare_sessions and link.has_notices:
            self._session = _take_spare(self._spare_sessions, self._state.user)
        session = self._session
        if session is None:
            if not link.has_notices or link.now < self._nodes.has_no_sessions_until:
                return (yield from self._write_without_session(run, kind, blocks_s))
            return (yield from self._open_session())
        if session.must_close or link.now > session.used_at + SESSION_USE_S:
            yield from self._close_session()
            return None
        session.number += 1
        words = ["SESSION", "RUN", session.id, str(session.number)]
        if self._attempts is not None and self._attempts.is_retry:
            words.append("RETRY")
        for request in run:
            words.append(str(len(request)))
            words += request
        self._in_flight, self._in_doubt, sent_at = kind, len(run), link.now
        session.release_at = max(session.release_at, sent_at + RELEASE_AFTER_S)
        link.send((words,))
        reply = yield from self._next_reply()
        self._in_flight, self._in_doubt = None, 0
        if reply.startswith((b"-NOSESSION", b"-SESSIONSFULL")):
            yield from self._on_refusal(reply, is_exec=kind == "exec")
            return None
        count, items = split_array(reply) if reply[:1] == b"*" else (-1, b"")
        if count < 0:  # the connection's node rejected the first command, or it blocked until its timeout
            return reply, 1
        session.used_at = sent_at
        self._note_stored(session, reply)
        return items, count

    def _on_refusal(self, reply: bytes, *, is_exec: bool = False) -> Steps[None]:
        self._node.note(text_of(reply).partition(" ")[2])
        if is_exec:
            self._node.detach()  # the node has ended the transaction, and a new connection restores it
        self._node.begin_outage()
        if reply.startswith(b"-NOSESSION"):
            self._session = None
        else:
            yield from self._link.sleep(RETRY_PAUSE_S)

    def _open_session(self) -> Steps[tuple[bytes, int] | None]:
        sent_at = self._link.now
        self._link.send((["SESSION", "OPEN"],))
        reply = yield from self._next_reply()
        if reply[:1] == b"$":
            self._session = ClientSession(text_of(reply), sent_at, self._state.user)
        elif reply.startswith(_NO_SESSIONS):
            self._nodes.has_no_sessions_until = self._link.now + UPGRADE_CHECK_S
        elif reply.startswith(b"-SESSIONSFULL"):
            yield from self._on_refusal(reply)
        elif self._state.transaction is None:
            return reply, 1  # such as NOAUTH
        else:
            raise GiveUpError(text_of(reply))
        return None

    def _write_without_session(self, run: list[Request], kind: Kind, blocks_s: float) -> Steps[tuple[bytes, int]]:
        """Send requests once. The replies to all but the last are delivered here."""
        link, reply = self._link, b""
        link.send(run)
        for left in range(len(run), 0, -1):
            self._in_flight, self._in_doubt = kind, left
            reply = yield from self._next_reply(blocks_s, may_be_outage=False)
            if reply.startswith((b"-UNAVAILABLE", b"-UNKNOWN")) and link.address is not None:
                self._nodes.leave(link.address, link.now)
            if left > 1:
                self._complete(reply)
        return reply, 1

    def _recover(self) -> Steps[None]:
        """Learn the outcome of the requests that were in flight. If they did not execute, they never will."""
        session, is_exec = self._session, kind_of(self.requests[0]) == "exec"
        reply, count, reason = b"", self._in_doubt, "the connection to the node was lost"
        if session is not None:
            self._link.send((["SESSION", "RESULT", session.id, str(session.number)],))
            reply = yield from self._next_reply()
            reason = text_of(reply).partition(" ")[2] if reply[:1] == b"-" else ""
        if reason:
            self._session = None
            if self._state.reply_mode != "on":  # the application would miss the error, and assume an execution
                raise GiveUpError(f"{reason}, so a command without a reply may or may not have executed")
            items = _error(f"UNKNOWN {reason}; the command may have executed or may still execute") * count
        else:
            count, items = split_array(reply)
            self.recovered += count
        self._in_doubt = 0
        if self._session is not None:
            self._note_stored(self._session, reply)
        if count:
            self._complete(items, count)
        if count and is_exec:
            self._state.record_exec(items)
            self._node.detach()  # this connection has restored the transaction, and lacks its effects

    def _note_stored(self, session: ClientSession, reply: bytes) -> None:
        """Schedule the release of a delivered reply. A leader of 0.3.0 may have kept the one before instead."""
        delay_s = 0.0 if len(reply) >= self._large_reply_min else RELEASE_AFTER_S
        if len(reply) > SMALL_REPLY_MAX or session.release_at < math.inf:
            session.release_at = self._link.now + delay_s

    @property
    def _release_at(self) -> float:
        """The time at which to free the stored reply. That alone is no reason to look for a node."""
        session = self._session
        return math.inf if session is None or self._link.address is None else session.release_at

    def _release_reply(self) -> Steps[None]:
        """Free the stored reply, by asking for the result of a request number that is never sent."""
        session = self._session
        assert session is not None
        session.number += 1
        self._link.send((["SESSION", "RESULT", session.id, str(session.number)],))
        if (yield from self._next_reply()).startswith(b"-NOSESSION"):
            self._session = None
        session.release_at = math.inf

    def _close_session(self) -> Steps[None]:
        assert self._session is not None
        if self._link.address is None:
            yield from self._attach()
        self._session.must_close = True
        self._link.send((["SESSION", "CLOSE", self._session.id],))
        yield from self._next_reply()
        self._session = None

    def _spare_session(self) -> None:
        session, self._session = self._session, None
        if session is not None and self._spare_sessions is not None:
            session.must_close |= self._in_doubt > 0 and any(
                kind_of(request) == "blocking" for request in islice(self.requests, 1)
            )
            self._spare_sessions.append(session)

    def _free_sessions(self) -> Steps[None]:
        """Close the sessions in one attempt, because they expire anyway. The time limit applies to each."""
        self._spare_session()
        closing: list[Request] = []
        with suppress(IndexError):
            while self._spare_sessions:
                closing.append(["SESSION", "CLOSE", self._spare_sessions.pop().id])
        self._link.send(closing)
        for _ in closing:
            yield from self._next_reply()
            self._expires_at = self._link.now + self._limit_s
        self._complete(b"+OK\r\n")


def _take_spare(sessions: list[ClientSession], user: str) -> ClientSession | None:
    """Remove and return a session of this user. With another user's, a lost reply would have an unknown outcome."""
    for session in sessions[::-1]:
        if session.user == user:
            with suppress(ValueError):  # another thread was faster
                sessions.remove(session)
                return session
    return None


def _longest_part_s(request: Request) -> float:
    name = ascii_lower(request[0])
    if name == "changes" and not feed_position.has_cursor(request):
        return feed_position.PART_S
    return math.inf if name in BLOCKING_READS else SESSION_USE_S


def _error(text: str) -> bytes:
    line = text.replace("\r", " ").replace("\n", " ")
    return f"-{line}\r\n".encode("latin-1", "replace")
