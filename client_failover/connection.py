"""A Redis connection that survives the loss of its node: each request executes once, and gets its one reply.

One step is in flight at a time: a run of reads, a numbered run that includes writes, or a single special command.
This module has the events and the main loop, which is a generator: each event lets it continue.
"""

import inspect
import math
from collections import Counter
from contextlib import suppress
from enum import Enum, IntEnum, auto
from typing import Final, Literal

from client_failover.attachment import RETRY_PAUSE_S, Attachment
from client_failover.commands import BLOCKING_READS, Kind, kind_of, timeout_of
from client_failover.dispatcher import Dispatcher
from client_failover.frames import error_reply
from client_failover.link import GiveUpError, Link, NodeLostError, NoNodeError, Steps, Transport
from client_failover.nodes import NodeList
from client_failover.requests import Failure, RequestQueue
from client_failover.session import LARGE_REPLY_MIN, POOL_LARGE_REPLY_MIN, ClientSession, SessionWriter
from client_failover.state import ConnectionState, user_of
from client_failover.tracking import PING, PING_TIMEOUT_S
from client_failover.witnesses import Ask
from protocol.resp import notices
from protocol.resp.parser import Request
from protocol.resp.text import ascii_lower

REPLY_TIMEOUT_S: Final = 6.0
"""Default wait for a reply from a node without notices. A running one replies within 4 s, if only with an error."""


class Phase(IntEnum):
    """The life cycle of a connection. `_advance` makes all transitions: only forward, and it may skip phases."""

    OPEN = auto()
    ENDING = auto()
    """The application's input has ended. Its requests still execute, up to the first blocking one."""
    WITHDRAWN = auto()
    """The application waits no longer. Requests in doubt are settled, and no others are sent."""
    CLOSED = auto()
    """The application's connection is closed. Only the session remains to be closed."""
    DONE = auto()


class Activity(Enum):
    """The state of the main loop: WORKING <-> RESTING, and WORKING <-> PINGING."""

    WORKING = auto()
    RESTING = auto()
    """It only waits for a request."""
    PINGING = auto()


class Errand(Enum):
    """Work that a driver asks for, besides the requests."""

    FIND_NODE = auto()
    """Attach without a request, to learn whether a login is needed."""
    FREE_SESSIONS = auto()
    """Close the connection's session and all spare ones before the next request."""


class ResumableConnection:
    """One application connection. Its driver reports events with their time, and calls `tick` at `deadline`.

    If no node is available for `timeout_s`, the requests get `UNAVAILABLE`, or `UNKNOWN` if they may have executed, and
    the connection is closed. Only a blocking command that may have taken an element waits on.

    A server without sessions, such as a proxy, is used as a plain Redis connection would use it, except that reads are
    repeated. There, a reply may take `reply_timeout_s`, and a lost write gets `UNKNOWN`.

    With `ask`, the connection leaves a node as soon as another says that it is down (`client_failover.witnesses`).
    `counts` gets the numbers of `failovers`, and of the replies that were `recovered` from a session.

    The connections of one pool share `spare_sessions`: one that is abandoned or gives up leaves its session there for
    the next. Such a connection is cheap to replace, so it also gives up as soon as a write without a session is lost.
    """

    role: Literal["application", "proxied", "shared"] = "application"
    """The user of the connection. `client_failover.sharing` has the subclasses for the two roles in a proxy."""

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
        counts: Counter[str] | None = None,
    ) -> None:
        self._transport: Final = transport
        self._output: Final[list[bytes]] = []
        self._is_pooled: Final = spare_sessions is not None and self.role == "application"
        deliver, is_shared = self._output.append, self.role == "shared"
        large_reply_min = POOL_LARGE_REPLY_MIN if self._is_pooled else LARGE_REPLY_MIN
        self.state: Final = ConnectionState(deliver, self._on_redirected, nodes.client_ids)
        self.link: Final = Link(transport, nodes, self.state, now, ask, self._on_notice)
        self.node: Final = Attachment(
            self.link, nodes, self.state, deliver, timeout_s, reply_timeout_s, prefers_leader=is_shared
        )
        self.queue: Final = RequestQueue(self.node, self._output)
        self.writer: Final = SessionWriter(
            self.node, self.queue, spare_sessions, large_reply_min, waits_while_full=not is_shared
        )
        self._dispatcher: Final = Dispatcher(self.node, self.queue, self.writer)
        self.requests: Final = self.queue.waiting
        """The requests without a reply, in order."""
        self.counts: Final = Counter[str]() if counts is None else counts
        self.phase, self._activity = Phase.OPEN, Activity.WORKING
        self.is_done = False
        """True in the last phase: both connections are closed, and nothing remains to be done."""
        self._errand: Errand | None = None
        self._wakes_at = self._limit_s = self._expires_at = math.inf
        self._last_error = ""
        """An error that follows the last reply."""
        self._own_request: Request | None = None
        """A write in the queue that is not the application's, and so executes even if that has withdrawn."""
        self._fatal: GiveUpError | None = None
        """The reason to give up as soon as the outcome of the requests in doubt is known."""
        self.failure: Failure | None = None
        """Set when the connection gives up, before the resulting error replies are delivered."""
        self._steps: Final = self._run()

    # --- state -------------------------------------------------------------------------------------------------

    @property
    def deadline(self) -> float:
        """The time for the next `tick`; infinite if none is needed."""
        deadline = min(self._wakes_at, self._expires_at) if self.requests else self._wakes_at
        return min(deadline, self._cache_expires_at) if self.state.tracking.is_on else deadline

    @property
    def _cache_expires_at(self) -> float:
        """The time at which the node's silence drops the cache. A ping that was sent late still gets its time."""
        until = self.state.tracking.trusted_until
        return max(until, self.link.sent_at + PING_TIMEOUT_S) if self._activity is Activity.PINGING else until

    @property
    def connect_deadline(self) -> float:
        """The time until which a driver may block to connect. Unlike `deadline`, it ignores questions to witnesses."""
        return min(self.link.fails_at, self._expires_at) if self.requests else self.link.fails_at

    @property
    def is_attached(self) -> bool:
        """True if the connection has a node, or is trying one for a request."""
        return self.link.address is not None and not self._needs_node

    @property
    def was_finalized(self) -> bool:
        """True if the garbage collector has closed the main loop, so that no event has any effect."""
        return not self.is_done and inspect.getgeneratorstate(self._steps) == inspect.GEN_CLOSED

    @property
    def _needs_node(self) -> bool:
        return self._errand is Errand.FIND_NODE

    def _advance(self, phase: Phase) -> bool:
        """Enter a phase, and return True, unless the connection has reached or passed it."""
        is_new, self.phase = phase > self.phase, max(self.phase, phase)
        self.is_done = self.phase is Phase.DONE
        return is_new

    # --- events of the application -----------------------------------------------------------------------------

    def submit(self, requests: list[Request], now: float, limit_s: float = math.inf) -> None:
        """Take the application's next requests. Give up after `limit_s` plus the time for which they may block."""
        if self.phase is Phase.OPEN:
            self._limit_s, self._expires_at = limit_s, now + limit_s
            if limit_s < math.inf:
                timeouts = (timeout_of(request) for request in requests if kind_of(request) == "blocking")
                self._expires_at += sum(timeout.seconds for timeout in timeouts if timeout is not None)
            self.queue.add(requests)
            self.tick(now)

    def begin(self, errand: Errand) -> bool:
        """Let the next `tick` begin an errand. Return False if it has begun."""
        is_new, self._errand = self._errand is not errand, errand
        return is_new

    def take_login(self, login: tuple[str, ...] | None) -> None:
        """Take the answer to `Attachment.ask_login`; None after a failure. Call `tick` next.

        Requests in doubt keep their user, because no other can read their session.
        """
        is_other_user = login is not None and user_of(login) != self.state.user
        self.node.renew_login(None if is_other_user and self.queue.in_doubt else login)

    def end(self, now: float, error: str = "") -> None:
        """Note the end of the application's input. If that was a protocol error, `error` follows the last reply."""
        if self._advance(Phase.ENDING):
            self._last_error = error
        if self.queue.is_blocked:
            self.link.fail("broken", "the application has disconnected")
        self.tick(now)

    def withdraw(self) -> None:
        """Note that the application has stopped waiting for its replies, if it expects any. Call `end` next."""
        if self.state.reply_mode == "on":
            self._advance(Phase.WITHDRAWN)

    def cancel_run(self) -> None:
        """Disconnect, so that a busy leader drops the writes in flight. Call `tick` next."""
        if self.queue.in_flight and self.queue.in_doubt and self.writer.session is not None:
            self.queue.set_in_flight(None, in_doubt=self.queue.in_doubt)  # so they are not suspected of a crash
            self.link.fail("broken", "the application has disconnected")

    def interrupt(self, error: GiveUpError) -> None:
        """Give up now on the requests, of which there must be some. Call `tick` next."""
        with suppress(StopIteration):
            self._wakes_at = self._steps.throw(error)

    def abandon(self) -> None:
        """Drop both connections and all requests at once. The session becomes a spare one, or is left to expire."""
        self._steps.close()
        self.writer.set_aside()
        self.requests.clear()
        self.state.end_transaction()
        self._finish()

    # --- events of the node and the timer ----------------------------------------------------------------------

    def received(self, data: bytes, now: float) -> None:
        """Take bytes from the node."""
        self.link.feed(data, now)
        if self.state.tracking.is_on and data and self.requests and self._activity is not Activity.PINGING:
            self.state.tracking.confirm(now)
        self.tick(now)

    def disconnected(self, reason: str, now: float) -> None:
        """Note that the connection to the node has failed, or was closed by it."""
        self.link.fail("broken", reason)
        self.tick(now)

    def tick(self, now: float) -> None:
        """Continue at time `now`. Report the bytes that have arrived first, or the node may count as frozen."""
        self.link.now = now
        self._wakes_at = next(self._steps, math.inf)
        if now >= self._expires_at and self.requests:
            self._expire()
        if self.state.tracking.is_on and now >= self._cache_expires_at:
            self.state.tracking.drop_cache(now)
        self._flush()

    def _expire(self) -> None:
        """Give up at the application's time limit, which may be too short to tell a frozen node from a slow one."""
        link, node = self.link, self.node
        if link.address is not None and link.now - link.heard_at >= self._limit_s / 2:
            node.note("no reply in time")
            node.nodes.leave(link.address, link.now)
        self.interrupt(node.error(f"no reply within {self._limit_s:g} s"))

    def _on_notice(self, notice: str) -> None:
        if notice == notices.KILLED and self.role != "shared":  # a shared connection belongs to no single client
            self.state.was_killed = True
        elif self.queue.is_blocked and notice.startswith(notices.POSITION):
            self.state.subscriptions.advance(notice.removeprefix(notices.POSITION).rstrip())
        elif self.queue.is_blocked and notice in {notices.UNBLOCKED, notices.UNBLOCKED_WITH_ERROR}:
            self.queue.history().unblocked = notice

    def _on_redirected(self) -> None:
        """Deliver the invalidation of a connection that redirects to this one. It arrives between two ticks."""
        self._flush()

    def _flush(self) -> None:
        if self._output:
            data = b"".join(self._output)
            self._output.clear()
            self._deliver(data)

    def _deliver(self, data: bytes) -> None:
        self._transport.deliver(data)

    # --- the main loop -----------------------------------------------------------------------------------------

    def _run(self) -> Steps[None]:
        try:
            while self.requests or self.phase is Phase.OPEN:
                try:
                    yield from self._surviving_loss(self._serve() if self.requests else self._idle())
                except NoNodeError as error:
                    self._on_timeout(error)
                if self._fatal is not None and not self.queue.in_doubt:
                    raise self._fatal  # noqa: TRY301 - handled like the other reasons
            if self._last_error:
                self.queue.complete(error_reply(self._last_error), 0)
            self._close("")
            while self.writer.session is not None:
                yield from self._surviving_loss(self._end_session())
        except GiveUpError as error:
            self._give_up(error)
        except (Exception, KeyboardInterrupt, SystemExit) as error:  # from a signal handler, at any point
            self.queue.set_in_flight(None, in_doubt=len(self.requests))
            self._give_up(GiveUpError(f"the connection was interrupted by {type(error).__name__}"))
            self._finish()
            raise
        self._finish()

    def _idle(self) -> Steps[None]:
        """Wait for a request. Meanwhile, deliver messages, keep a subscriber attached, and free a stored reply."""
        link, node, writer, tracking = self.link, self.node, self.writer, self.state.tracking
        if link.address is None and (self.state.subscriptions or tracking.is_broadcast or self._needs_node):
            yield from self._attach()
        if self._needs_node:
            self._errand = None
        node.end_outage()
        while not self.requests and self.phase is Phase.OPEN and not self._needs_node:
            self._check_link()
            ping_due = math.inf if link.address is None else tracking.ping_due
            if link.now >= ping_due:
                return (yield from self._ping())
            if link.now >= (due := min(writer.release_at, self._position_due, ping_due)):
                return (yield from writer.release_reply() if link.now >= writer.release_at else node.update_position())
            self._activity = Activity.RESTING
            yield due
            self._activity = Activity.WORKING

    def _ping(self) -> Steps[None]:
        """Confirm that the node of a tracking connection is running. A driver may read the reply much later."""
        self.link.send((PING,))
        sent_at, self._activity = self.link.now, Activity.PINGING
        try:
            yield from self.queue.next_reply()
        finally:
            self._activity = Activity.WORKING
        self.state.tracking.confirm(sent_at)

    def _serve(self) -> Steps[None]:
        """Take one step for the requests at the head of the queue."""
        request, link, state, writer = self.requests[0], self.link, self.state, self.writer
        kind, frees_sessions = kind_of(request), self._errand is Errand.FREE_SESSIONS
        last_phase = Phase.OPEN if kind == "blocking" and state.transaction is None else Phase.ENDING
        if self.phase > last_phase and not self.queue.in_doubt and request is not self._own_request:
            return self._drop_requests()
        if self._is_local(request, kind) and not frees_sessions:
            return None if self._dispatcher.handle_locally(request) else self._drop_requests()
        self.node.check_not_replaced()
        self._check_link()
        if not (self.node.is_at_preferred_node or state.is_bound_to_node):
            self.node.detach()
        if link.address is None:
            return (yield from self._attach_for_request())
        if self.queue.in_doubt:
            yield from self._recover()
        elif frees_sessions:
            yield from self._free_sessions()
        elif state.subscriptions and link.now >= self._position_due and not state.is_monitoring:
            yield from self.node.update_position()  # a subscriber may never be idle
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
        return self.node.subscriber.position_due

    def _is_local(self, request: Request, kind: Kind) -> bool:
        if kind == "local":
            return self.state.transaction is None or ascii_lower(request[0]) != "client"
        return kind == "discovery" and self.role == "proxied"  # the reply would lead the client past the proxy

    def _check_link(self) -> None:
        """Handle what has arrived although no request is in flight."""
        while (frame := self.link.poll()) is not None:
            if not self.state.is_monitoring:
                raise NodeLostError("broken", f"it sent {frame[:60]!r} without a request")
            self._output.append(frame)

    # --- failovers ---------------------------------------------------------------------------------------------

    def _surviving_loss(self, steps: Steps[None]) -> Steps[None]:
        """Take some steps. If the node is lost, the next pass of the main loop attaches, recovers, and sends again."""
        try:
            yield from steps
        except NodeLostError as lost:
            self._on_loss(lost)
            if lost.cause in {"refused", "unknown"}:
                yield from self.link.sleep(RETRY_PAUSE_S)

    def _on_loss(self, lost: NodeLostError) -> None:
        has_session = self.writer.session is not None
        self.counts.update(failovers=int(self.phase is Phase.OPEN))
        self.node.note_work(lost, was_blocked=self.queue.is_blocked)
        self.queue.note_loss(lost, has_session=has_session)
        if lost.cause == "silent" and self.link.address is not None:
            self.node.note_silence()
        is_final = self.queue.in_doubt > 0 and not has_session and self._is_pooled
        self.node.detach(lost, blames_node=is_final)
        if is_final:
            raise self.node.error("the reply was lost, and the cluster has no sessions")

    def _on_timeout(self, error: NoNodeError) -> None:
        """End the connection, unless its request waits for the cluster however long that takes."""
        if not self._outwaits_outage:
            raise error
        self.node.end_outage()

    @property
    def _outwaits_outage(self) -> bool:
        """True for a blocking command that may have taken an element. An error would lose that element.

        A caller that sets a time limit, as a lock does for its wake-up, has accepted that loss.
        """
        is_in_doubt = self.queue.in_doubt > 0 and self.writer.session is not None
        is_awaited = self.phase is Phase.OPEN and self._limit_s == math.inf
        return is_in_doubt and is_awaited and kind_of(self.requests[0]) == "blocking"

    def _attach(self) -> Steps[None]:
        return self.node.attach()

    def _attach_for_request(self) -> Steps[None]:
        """Find a node. If the subscriptions cannot be resumed, a write in flight still gets its reply."""
        try:
            yield from self._attach()
        except GiveUpError as error:
            if not (self.queue.in_doubt and self.state.subscriptions) or self.state.was_killed:
                raise
            self.link.close()
            self.state.subscriptions.clear()
            self._fatal = error

    def _recover(self) -> Steps[None]:
        self.counts.update(recovered=(yield from self.writer.recover()))

    # --- the end -----------------------------------------------------------------------------------------------

    def _drop_requests(self) -> None:
        self.requests.clear()
        self._last_error = ""
        self._advance(Phase.ENDING)

    def _end_session(self) -> Steps[None]:
        if self.link.address is None:
            yield from self._attach()
        yield from self.writer.close()

    def _free_sessions(self) -> Steps[None]:
        """Close the sessions in one attempt, because they expire anyway. The time limit applies to each."""
        self._errand = None
        for _ in range(self.writer.start_closing_all()):
            yield from self.queue.next_reply()
            self._expires_at = self.link.now + self._limit_s

    def _give_up(self, error: GiveUpError) -> None:
        self.state.tracking.note_detached(self.link.now)
        self._flush()
        self.failure = Failure(error, len(self.requests), self.queue.in_doubt)
        self.writer.set_aside()
        self._fail_requests(error)
        self._close(str(error))

    def _fail_requests(self, error: GiveUpError) -> None:
        self.queue.fail_all(str(error))

    def _close(self, reason: str) -> None:
        self.state.subscriptions.clear()
        self.state.end_transaction()
        self.state.tracking.close()
        self.link.route_messages(lambda _: None)
        if self._advance(Phase.CLOSED):
            self._flush()
            self._transport.close(reason)

    def _finish(self) -> None:
        self.link.close()
        self.state.tracking.close()
        self._wakes_at, self._activity = math.inf, Activity.WORKING
        self._advance(Phase.DONE)
