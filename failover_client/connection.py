"""A Redis connection that survives the loss of its node: each request executes once, and gets its one reply.

One step is in flight at a time: a run of reads, a numbered run that includes writes, or a single special command.
Reads are simply sent again after a failure. For a numbered run, the next node is first asked for its outcome.

This module has the events and the main loop. `Attachment` finds a node, `Dispatcher` sends each kind of request,
`SessionWriter` numbers the writes, and `RequestQueue` holds the requests until their replies.
"""

import math
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from typing import Final

from failover_client.attachment import RETRY_PAUSE_S, Attachment, GiveUpError
from failover_client.commands import BLOCKING_READS, Kind, kind_of, timeout_of
from failover_client.dispatcher import Dispatcher
from failover_client.frames import error_reply
from failover_client.link import Link, NodeLostError, Steps, Transport
from failover_client.nodes import NodeList, SocketAddress
from failover_client.requests import Failure, RequestQueue
from failover_client.session import LARGE_REPLY_MIN, POOL_LARGE_REPLY_MIN, ClientSession, SessionWriter
from failover_client.tracking import PING, PING_TIMEOUT_S
from failover_client.turns import Turns, Wake
from failover_client.witnesses import Ask
from kvstore.resp import notices
from kvstore.resp.parser import Request
from kvstore.resp.text import ascii_lower

REPLY_TIMEOUT_S: Final = 6.0
"""Default wait for a reply from a node without notices. A running one replies within 4 s, if only with an error."""


@dataclass(slots=True)
class FailoverCounts:
    """The numbers of lost connections to nodes, and of the requests whose stored replies were fetched."""

    failovers: int = 0
    recovered: int = 0


class ResumableConnection:
    """One application connection. Its driver reports events with their time, and calls `tick` at `deadline`.

    If no node is available for `timeout_s`, the requests get `UNAVAILABLE`, or `UNKNOWN` if they may have executed, and
    the connection is closed. A cluster without sessions is used as a plain Redis connection would use it, except that
    reads are repeated. There, a reply may take `reply_timeout_s`, and a lost write gets `UNKNOWN`.

    With `ask`, the connection leaves a node as soon as another says that it is down (`failover_client.witnesses`).

    The connections of one pool share `spare_sessions`: one that is abandoned or gives up leaves its session there for
    the next. Such a connection is cheap to replace, so it also gives up as soon as a write without a session is lost.
    """

    hides_nodes = False
    """True if `CLUSTER` and `SENTINEL` are refused, because their replies would lead a client past the proxy."""
    turns: tuple[Turns, Wake] | None = None
    """Set by a driver that has many connections, which then take turns to find a node."""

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
        self._tracking: Final = self._state.tracking
        self._tracking.deliver, self._tracking.client_ids = self._output.append, nodes.client_ids
        self._tracking.on_redirected = self._on_redirected
        self._queue: Final = RequestQueue(self._node, self._output)
        self._is_pooled: Final = spare_sessions is not None
        large_reply_min = POOL_LARGE_REPLY_MIN if self._is_pooled else LARGE_REPLY_MIN
        self._writer: Final = SessionWriter(self._node, self._queue, spare_sessions, large_reply_min)
        self._dispatcher: Final = Dispatcher(self._node, self._queue, self._writer)
        self._link.on_other_notice = self._on_notice
        self.requests: Final = self._queue.waiting
        """The requests without a reply, in order."""
        self.submitted = 0
        self._limit_s = self._expires_at = math.inf
        self._fatal: GiveUpError | None = None
        """The reason to give up as soon as the outcome of the requests in doubt is known."""
        self.failure: Failure | None = None
        """Set when the connection gives up, before the resulting error replies are delivered."""
        self._is_closed = self._is_withdrawn = self._needs_node = self._frees_sessions = False
        self._is_pinging = False
        self._is_resting = False
        """True while the main loop only waits for a request."""
        self.is_done = False
        """True once both connections are closed, and nothing remains to be done."""
        self.counts = FailoverCounts()
        """A driver may replace this with the counts of all its connections."""
        self._steps: Final = self._run()

    # --- state -------------------------------------------------------------------------------------------------

    @property
    def deadline(self) -> float:
        """The time for the next `tick`; infinite if none is needed."""
        deadline = min(self._link.deadline, self._expires_at) if self.requests else self._link.deadline
        return min(deadline, self._cache_expires_at) if self._tracking.is_on else deadline

    @property
    def cache_trusted_until(self) -> float:
        """The time from which a driver that has not called `tick` in time must do so before the cache is used."""
        return self._tracking.trusted_until

    @property
    def _cache_expires_at(self) -> float:
        """The time at which the node's silence drops the cache. A ping that was sent late still gets its time."""
        trusted_until = self._tracking.trusted_until
        return max(trusted_until, self._link.sent_at + PING_TIMEOUT_S) if self._is_pinging else trusted_until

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
        return self._writer.session is not None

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
        return self._queue.in_flight == "blocking"

    @property
    def is_attached(self) -> bool:
        """True if the connection has a node, or is trying one for a request."""
        return self._link.address is not None and not self._needs_node

    @property
    def is_in_transaction(self) -> bool:
        """True between WATCH or MULTI and EXEC."""
        return self._state.transaction is not None or self._state.is_watching

    @property
    def buffered_bytes(self) -> int:
        """The size of an incomplete reply, and of the commands of an open transaction."""
        return self._link.buffered_bytes + self._state.transaction_bytes

    # --- events of the application -----------------------------------------------------------------------------

    def submit(self, requests: list[Request], now: float, limit_s: float = math.inf) -> None:
        """Take the application's next requests. Give up after `limit_s` plus the time for which they may block."""
        if not self._queue.is_ended:
            self._limit_s, self._expires_at = limit_s, now + limit_s
            if limit_s < math.inf:
                timeouts = (timeout_of(request) for request in requests if kind_of(request) == "blocking")
                self._expires_at += sum(timeout.seconds for timeout in timeouts if timeout is not None)
            self.submitted += len(requests)
            self.requests.extend(requests)
            self.tick(now)

    def divert_invalidations(self, handler: Callable[[bytes], None]) -> None:
        """Pass each invalidation to `handler` as soon as it arrives, instead of delivering it among the replies."""
        self._tracking.deliver = handler

    def find_node(self) -> bool:
        """Make the next `tick` attach without a request, to learn `is_authenticated`. Return False if it has begun."""
        is_new, self._needs_node = not self._needs_node, True
        return is_new

    def free_sessions(self) -> None:
        """Close the connection's session and all spare ones before the next request."""
        self._frees_sessions = True

    def end(self, now: float, error: str = "") -> None:
        """Note the end of the application's input. Its requests still execute, up to the first blocking one.

        Their replies are followed by `error`, if the input has ended with a protocol error.
        """
        if not self._queue.is_ended:
            self._queue.is_ended, self._queue.last_error = True, error
        if self.is_blocked:
            self._link.fail("broken", "the application has disconnected")
        self.tick(now)

    def withdraw(self) -> None:
        """Note that the application has stopped waiting for its replies: its requests are not sent any more."""
        self._is_withdrawn = self._state.reply_mode == "on"

    def abandon(self) -> None:
        """Drop both connections and all requests at once. The session becomes a spare one, or is left to expire."""
        self._steps.close()
        self._writer.set_aside()
        self.requests.clear()
        self._state.end_transaction()
        self._finish()

    def set_paused(self, is_paused: bool, now: float) -> None:
        """Note that the driver stops or continues reading from the node. No time limit applies meanwhile."""
        self._link.is_paused, self._link.heard_at = is_paused, now
        self._node.gives_up_at = math.inf

    # --- events of the node and the timer ----------------------------------------------------------------------

    def received(self, data: bytes, now: float) -> None:
        """Take bytes from the node."""
        self._link.now = now
        self._link.feed(data)
        if self._tracking.is_on and data and self.requests and not self._is_pinging:
            self._tracking.confirm(now)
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
        if self._tracking.is_on and now >= self._cache_expires_at:
            self._tracking.drop_cache(now)
        self._flush()

    def _expire(self) -> None:
        """Give up at the application's time limit, which may be too short to tell a frozen node from a slow one."""
        link = self._link
        if link.address is not None and link.now - link.heard_at >= self._limit_s / 2:
            self._node.note("no reply in time")
            self._nodes.leave(link.address, link.now)
        with suppress(StopIteration):
            self._steps.throw(self._node.error(f"no reply within {self._limit_s:g} s"))

    def _on_notice(self, notice: str) -> None:
        if not self.is_blocked:
            return
        if notice.startswith(notices.POSITION):
            self._state.subscriptions.advance(notice.removeprefix(notices.POSITION).rstrip())
        elif notice in {notices.UNBLOCKED, notices.UNBLOCKED_WITH_ERROR}:
            self._queue.history().unblocked = notice

    def _on_redirected(self) -> None:
        """Deliver the invalidation of a connection that redirects to this one. It arrives between two ticks."""
        self._flush()

    def _flush(self) -> None:
        if self._output:
            data = b"".join(self._output)
            self._output.clear()
            self._transport.deliver(data)

    # --- the main loop -----------------------------------------------------------------------------------------

    def _run(self) -> Steps[None]:
        queue = self._queue
        try:
            while self.requests or not queue.is_ended:
                yield from self._surviving_loss(self._serve() if self.requests else self._idle())
                if self._fatal is not None and not queue.in_doubt:
                    raise self._fatal  # noqa: TRY301 - handled like the other reasons
            if queue.last_error:
                queue.complete(error_reply(queue.last_error), 0)
            self._close("")
            while self._writer.session is not None:
                yield from self._surviving_loss(self._end_session())
        except GiveUpError as error:
            self._give_up(str(error))
        except (Exception, KeyboardInterrupt, SystemExit) as error:  # from a signal handler, at any point
            queue.in_doubt = len(self.requests)
            self._give_up(f"the connection was interrupted by {type(error).__name__}")
            self._finish()
            raise
        self._finish()

    def _idle(self) -> Steps[None]:
        """Wait for a request. Meanwhile, deliver messages, keep a subscriber attached, and free a stored reply."""
        link, node, writer = self._link, self._node, self._writer
        if link.address is None and (self._state.subscriptions or self._tracking.is_broadcast or self._needs_node):
            yield from self._attach()
        self._needs_node = False
        node.end_outage()
        while not (self.requests or self._queue.is_ended or self._needs_node):
            self._check_link()
            ping_due = math.inf if link.address is None else self._tracking.ping_due
            if link.now >= ping_due:
                return (yield from self._ping())
            link.deadline = min(writer.release_at, self._position_due, ping_due)
            if link.now >= link.deadline:
                return (yield from writer.release_reply() if link.now >= writer.release_at else node.update_position())
            self._is_resting = True
            yield
            self._is_resting = False

    def _ping(self) -> Steps[None]:
        """Confirm that the node of a tracking connection is running. A driver may read the reply much later."""
        self._link.send((PING,))
        sent_at, self._is_pinging = self._link.now, True
        try:
            yield from self._queue.next_reply()
        finally:
            self._is_pinging = False
        self._tracking.confirm(sent_at)

    def _serve(self) -> Steps[None]:
        """Take one step for the requests at the head of the queue."""
        request, link, state, queue, writer = self.requests[0], self._link, self._state, self._queue, self._writer
        kind = kind_of(request)
        is_unwanted = self._is_withdrawn or (kind == "blocking" and state.transaction is None)
        if queue.is_ended and is_unwanted and not queue.in_doubt:
            return queue.drop_all()
        if self._is_local(request, kind) and not self._frees_sessions:
            return self._dispatcher.handle_locally(request)
        self._node.check_not_replaced()
        self._check_link()
        if not (self._node.is_at_preferred_node or state.is_bound_to_node):
            self._node.detach()
        if link.address is None:
            return (yield from self._attach_for_request())
        if queue.in_doubt:
            yield from self._recover()
        elif self._frees_sessions:
            yield from self._free_sessions()
        elif state.subscriptions and link.now >= self._position_due and not state.is_monitoring:
            yield from self._node.update_position()  # a subscriber may never be idle
        elif kind == "blocking" and writer.release_at < math.inf and ascii_lower(request[0]) in BLOCKING_READS:
            yield from writer.release_reply()
        else:
            yield from self._dispatch(request, kind)
        if link.now >= writer.release_at:
            yield from writer.release_reply()

    def _dispatch(self, request: Request, kind: Kind) -> Steps[None]:
        return self._dispatcher.dispatch(request, kind)

    @property
    def _position_due(self) -> float:
        """The time at which a subscriber asks for its log position."""
        return self._node.position_due

    def _is_local(self, request: Request, kind: Kind) -> bool:
        if kind == "local":
            return self._state.transaction is None or ascii_lower(request[0]) != "client"
        return kind == "discovery" and self.hides_nodes

    def _check_link(self) -> None:
        """Handle what has arrived although no request is in flight."""
        while (frame := self._link.poll()) is not None:
            if not self._state.is_monitoring:
                raise NodeLostError("broken", f"it sent {frame[:60]!r} without a request")
            self._output.append(frame)

    # --- failovers ---------------------------------------------------------------------------------------------

    def _surviving_loss(self, steps: Steps[None]) -> Steps[None]:
        try:
            yield from steps
        except NodeLostError as lost:
            self._on_loss(lost)
            if lost.cause in {"refused", "unknown"}:
                yield from self._link.sleep(RETRY_PAUSE_S)

    def _on_loss(self, lost: NodeLostError) -> None:
        queue, link = self._queue, self._link
        kind, queue.in_flight = queue.in_flight, None
        self.counts.failovers += not queue.is_ended
        if kind is not None:
            queue.history().note_loss(kind, lost, link.address)
            if lost.cause == "refused" and self.has_session:
                queue.in_doubt = 0
        if lost.cause == "silent" and link.address is not None:
            self._node.silence_s *= 2
            self._nodes.note_silence(link.address, link.now)
        is_final = queue.in_doubt > 0 and not self.has_session and self._is_pooled
        self._node.detach(lost, blames_node=is_final)
        if is_final:
            raise self._node.error("the reply was lost, and the cluster has no sessions")

    def _recover(self) -> Steps[None]:
        recovered = yield from self._writer.recover()
        self.counts.recovered += recovered

    def _attach(self) -> Steps[None]:
        return self._in_turn(self._node.attach())

    def _in_turn(self, steps: Steps[None]) -> Steps[None]:
        """Take the steps that make a new connection to a node, once it is this connection's turn."""
        if self.turns is None:
            return (yield from steps)
        turns, wake = self.turns
        try:
            while not turns.enter(wake, self._state.profile.login):
                self._node.begin_outage()
                self._link.deadline = self._node.gives_up_at
                yield
            for _ in steps:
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
            if not (self._queue.in_doubt and self._state.subscriptions) or self._link.was_killed:
                raise
            self._link.close()
            self._state.subscriptions.clear()
            self._fatal = error

    # --- the end -----------------------------------------------------------------------------------------------

    def _end_session(self) -> Steps[None]:
        if self._link.address is None:
            yield from self._attach()
        yield from self._writer.close()

    def _free_sessions(self) -> Steps[None]:
        """Close the sessions in one attempt, because they expire anyway. The time limit applies to each."""
        self._frees_sessions = False
        for _ in range(self._writer.start_closing_all()):
            yield from self._queue.next_reply()
            self._expires_at = self._link.now + self._limit_s

    def _give_up(self, reason: str) -> None:
        self._tracking.note_detached(self._link.now)
        self._flush()
        self.failure = Failure(reason, len(self.requests), self._queue.in_doubt)
        self._writer.set_aside()
        self._queue.fail_all(reason, was_killed=self._link.was_killed)
        self._close(reason)

    def _close(self, reason: str) -> None:
        self._state.subscriptions.clear()
        self._state.end_transaction()
        self._tracking.close()
        self._link.on_message = lambda _: None
        if not self._is_closed:
            self._queue.is_ended = self._is_closed = True
            self._flush()
            self._transport.close(reason)

    def _finish(self) -> None:
        self._link.close()
        self._tracking.close()
        self._link.deadline, self.is_done = math.inf, True
