"""The connection of one client of a proxy. The package's docstring defines circuit, carrier, share, pool and hub.

Each step takes the cheapest of three paths that has the same effect:

1. A few simple commands become a *share*. The connection gives it to a *pool* of the *hub*, and waits. If the pool
   cannot finish the share, it hands the rest back, and the connection continues on the second path.
2. Other commands go on the client's own *circuit*, which a *carrier* transports together with those of other clients.
3. Before a step that may wait for long, or have large replies, the circuit moves to a socket of its own.

On every path, a request that no node serves within the time limit gets the reply of a `Refusal`.
"""

import math
from collections.abc import Callable
from contextlib import suppress
from copy import copy
from itertools import islice
from typing import Final

from client_failover.attachment import NOTICING_S, RETRY_PAUSE_S
from client_failover.commands import QUICK, SCRIPTS, SHORT_REPLIES, Kind, is_bare, kind_of, shared_kind
from client_failover.connection import Activity, Errand, Phase, ResumableConnection
from client_failover.driver import Application, Driver
from client_failover.frames import ReplySplitter, text_of
from client_failover.link import SILENCE_S, GiveUpError, LinkState, NodeLostError, NoNodeError, OutageError, Steps
from client_failover.network import Socket
from client_failover.nodes import SocketAddress
from client_failover.session import Ticket
from client_failover.sharing.circuits import Circuit
from client_failover.sharing.handshake import only_subscribes
from client_failover.sharing.hub import Hub
from client_failover.sharing.pool import Pool
from client_failover.sharing.pops import (
    Fate,
    ask_expiries,
    fate_of,
    is_blocking_pop,
    may_take_elements,
    put_back,
    reverse_of,
    takes_elements,
    unknown_fate,
    with_expiry,
)
from client_failover.sharing.refusal import Refusal
from client_failover.sharing.shared import LARGE_REPLIES_BYTES, Handback, Share, SharedConnection
from client_failover.state import ConnectionState
from protocol.resp.circuits import DATA_BYTES_MAX
from protocol.resp.parser import Request
from protocol.resp.text import ascii_lower

SHARED_COMMANDS_MAX: Final = 32
"""Maximum length of a pipeline that is shared. A longer one is cheap by itself, and would hold up the other clients."""
SLOW_COMMANDS_MAX: Final = 2
"""Maximum number of possibly slow commands in a shared pipeline. A node lets its connections take turns, but executes
the requests of one in order, so the other clients' pipelines would wait for them all.
"""
CIRCUIT_COMMANDS_MAX: Final = 4
"""Maximum number of reads and writes that are sent on the carrier at once. Each may have a large reply."""
ALONE_S: Final = 5.0
"""Seconds for which a client shares nothing after large replies, or after a command that its node has rejected. A node
ends a run at either, which costs the other clients a round trip.
"""
ALONE_AFTER_ERRORS: Final = 10
"""Number of failed scripts in a row from which a client is alone too. A node can slow down a retry loop only in a
session of its own.
"""
ONLY_READER_AFTER: Final = 100
"""Number of reads in a row, with no other client between them, after which sharing is only a detour."""
SOCKET_IDLE_S: Final = 10.0
"""Seconds after which a client gives up a socket that it has not needed."""
HANDSHAKE_PAUSE_S: Final = 0.5
"""Maximum seconds between the proxy's own reply to a handshake command and a request that belongs to the same call."""
STOPPING: Final = "the proxy is stopping"

_RECHECK_S: Final = 0.25
_NEED_SOCKET: Final = frozenset({"blocking", "subscribe", "feed"})


class ProxiedDriver(Driver["ProxiedConnection"]):
    """The driver of a `ProxiedConnection`, whose socket is a circuit on one of the hub's carriers."""

    def __init__(self, application: Application, hub: Hub) -> None:
        self._carriers: Final = hub.carriers
        self.circuit: Circuit | None = None
        """The latest circuit."""
        loop, dial = hub.surroundings.loop, hub.surroundings.dial
        super().__init__(application, loop, dial, hub.nodes, lambda _: ProxiedConnection(self, hub))

    def _open(self, address: SocketAddress) -> Socket:
        self.circuit = self._carriers.open(address, self)
        if self.core.state.needs_own_connection:  # before the subscriptions are restored
            self.circuit.request_socket()
        return self.circuit

    def on_position(self, position: str, /) -> None:
        """Take the log position that precedes the next bytes."""
        self.core.adopt_position(position)

    def submit_piece(self, requests: list[Request], *, may_continue: bool, is_open: bool) -> None:
        """Take the requests of one read. They `may_continue` the last pipeline; if `is_open`, more of it follows."""
        queue = self.core.queue
        queue.may_continue_pipeline = may_continue
        self.core.submit(requests, self._loop.time())
        if requests:  # the first bytes of a request do not show whether its piece is large
            queue.is_pipeline_open = is_open
        self._after_event()

    def find_node(self) -> None:
        """Attach to a node without a request."""
        if self.core.begin(Errand.FIND_NODE):
            self.wake()

    def fail_requests(self, reason: str) -> None:
        """Reply to the waiting requests now, as at the end of their time limit."""
        if self.core.requests:
            self.core.interrupt(OutageError(reason))
            self.tick()


class ProxiedConnection(ResumableConnection):
    """One client's connection. It has a circuit to one node, and at most one share in a pool.

    It opens the circuit before it shares anything, so that the node has checked its login and can end it.
    """

    role = "proxied"

    def __init__(self, driver: ProxiedDriver, hub: Hub) -> None:
        now, spare = hub.surroundings.loop.time(), hub.spare_sessions
        super().__init__(
            driver, hub.nodes, now, timeout_s=hub.timeout_s, spare_sessions=spare, ask=driver.ask, counts=hub.counts
        )
        self._driver: Final = driver
        self._hub: Final = hub
        self._share: Share | None = None
        """The requests that a pool has. The main loop is suspended until they are done."""
        self._pool: Pool | None = None
        self.connected_at: Final = now
        self._waits_since = now
        self.before_tick: Callable[[], None] | None = None
        """A function that brings the connection up to date, with `adopt_share`."""
        self._report: Callable[[Fate], None] | None = None
        """Set when the client has left."""
        self._reverse: Request = []
        """The plain write that undoes a pop. `_own_request` is the form in which it is sent."""
        self._pop_ticket: Ticket | None = None
        """The run of that pop, until the expiry of its key is known."""
        self.refusal: Refusal | None = None
        """Set by a failure. Until `end_refusal`, the client's requests go to `refuse` instead of `submit`."""
        self._handback: Handback | None = None
        self._errors_in_a_row = 0
        self._has_missed_tick = self._is_moving = self._has_dropped_requests = False
        self._alone_until = self._socket_until = self._socket_needed_at = self._handshake_until = -math.inf

    @property
    def _timeout_s(self) -> float:
        return max(self.node.timeout_s, SILENCE_S)

    @property
    def is_monitoring(self) -> bool:
        """True after MONITOR."""
        return self.state.is_monitoring and not self.is_done

    @property
    def buffered_bytes(self) -> int:
        """The size of an incomplete reply, on any path, and of the commands of an open transaction."""
        shared = 0 if self._share is None else self._share.incomplete_bytes
        return shared + len(self.link.splitter.buffer) + self.state.transaction_bytes

    # --- the questions of the proxy's client -------------------------------------------------------------------

    @property
    def answered(self) -> int:
        """The number of requests that have had their replies."""
        return self.queue.submitted - len(self.requests)

    @property
    def is_closed(self) -> bool:
        """True after its last reply."""
        return self.phase >= Phase.CLOSED

    @property
    def owes_prompt_replies(self) -> bool:
        """True if a healthy node would reply to the requests at once."""
        return self.state.reply_mode == "on" and not (self.queue.is_blocked or self.is_closed)

    def has_write(self) -> bool:
        """Return True if a write or a transaction has no reply yet."""
        return any(kind_of(each) in {"write", "exec"} for each in self.requests)

    def ends_in_transaction(self) -> bool:
        """Return True if a WATCH or MULTI is open after the requests that were taken."""
        for request in reversed(self.requests):
            if (name := ascii_lower(request[0])) in {"discard", "exec", "multi", "reset", "watch"}:
                return name in {"multi", "watch"}
        return self.state.is_in_transaction

    def is_trying(self, address: SocketAddress) -> bool:
        """Return True if the first requests of the connection wait for this node."""
        return bool(self.requests) and not self.node.is_authenticated and self.link.address == address

    # --- events ------------------------------------------------------------------------------------------------

    def time_out(self) -> None:
        """Send no request again, and let a busy leader drop those that would take elements. Call `end` next."""
        self.withdraw()
        if any(map(may_take_elements, (*self.requests, *(self.state.transaction or ())))):
            self.cancel_run()

    def submit(self, requests: list[Request], now: float, _limit_s: float = math.inf) -> None:
        """Take the client's next requests. Usually they go to a pool at once, without a pass of the main loop."""
        if self.phase is Phase.OPEN:
            is_ready = self.is_ready_to_share(now)
            self._add(requests, now)
            if not (is_ready and self._start_share(may_send=True)):
                self.tick(now)

    def _add(self, requests: list[Request], now: float) -> None:
        self.link.now = now
        if not self.requests:
            self._waits_since, self._expires_at = now, now + self._timeout_s
        self.queue.add(requests)

    def is_ready_to_share(self, now: float) -> bool:
        """Return True if the connection only waits for a request, and may share it."""
        link, node = self.link, self.node
        if self.requests or self._activity is not Activity.RESTING or not self._may_share(now):
            return False
        is_current = link.address == node.nodes.current and not node.is_replaced
        return is_current and self._wakes_at == math.inf and not link.is_paused

    def adopt_share(self, share: Share, pool: Pool, sent_at: float, *, is_delivered: bool) -> None:
        """Take over a whole pipeline that the client has given to a pool by itself, while `is_ready_to_share`."""
        self.queue.may_continue_pipeline, share.wake = False, self._driver.tick
        self._add(share.requests, sent_at)
        self._own(share, pool)
        if is_delivered:
            self.queue.complete(share.replies[0])
            self._output.clear()
            self._share, self._errors_in_a_row = None, 0
        self._driver.tick_by(self.deadline)

    def tick(self, now: float) -> None:
        """Continue at time `now`."""
        if self.before_tick is not None:
            self.before_tick()
        if (share := self._share) is not None:
            if now >= self._expires_at and not share.is_done:
                self.link.now = now
                self._expire()
            if not share.is_done:
                self._has_missed_tick = True
                if self.phase is Phase.WITHDRAWN or self.link.has_unread_kill:
                    share.withdraw()
                return
            self.link.now = now
            self._finish_share(share)
            if self._activity is Activity.RESTING and not (self.requests or self._has_missed_tick):
                self._flush()
                return
        self._has_missed_tick = False
        if self.link.state is LinkState.WAITING and (circuit := self._driver.circuit) is not None:
            self.link.note_alive(circuit.delayed_at)
        super().tick(now)

    def abandon(self) -> None:
        """Drop the connection and all requests at once."""
        if self._share is not None:
            self._share.hand_back(Handback())
            self._share = None
        super().abandon()

    def interrupt(self, error: GiveUpError) -> None:
        """Give up now. A pool sends nothing more of the client's share."""
        if (share := self._share) is None:
            return super().interrupt(error)
        if not share.is_done:
            in_doubt = sum(each.count_in_doubt(share) for each in self._shared_connections())
            share.hand_back(Handback(str(error), in_doubt, is_outage=True))
        return None

    def _shared_connections(self) -> list[SharedConnection]:
        return [] if self._share is None or self._pool is None else self._pool.connections_for(self._share)

    def _deliver(self, data: bytes) -> None:
        if len(data) >= LARGE_REPLIES_BYTES:
            self._alone_until = self._socket_until = self.link.now + ALONE_S
        self._transport.deliver(data)

    def _on_redirected(self) -> None:
        super()._on_redirected()
        self._hub.surroundings.loop.call_soon(self._driver.tick)  # the proxy counts a client's unread bytes at a tick

    # --- the choice of a path ----------------------------------------------------------------------------------

    def _dispatch(self, request: Request, kind: Kind) -> Steps[None]:
        if self.link.is_paused:  # start nothing, because only a socket of its own could hold the replies back
            return self._suspend()
        if self._pop_ticket is not None:
            return self._learn_expiry(self._pop_ticket)
        is_shared = kind in {"read", "write"} and self._may_share(self.link.now) and self._start_share(may_send=False)
        return self._suspend() if is_shared else self._send_alone(request, kind)

    def _suspend(self) -> Steps[None]:
        yield math.inf

    def _may_share(self, now: float) -> bool:
        state = self.state
        if now < self._alone_until or state.transaction is not None or state.needs_own_connection:
            return False
        is_served = self.link.has_notices and self.node.is_authenticated
        return is_served and state.reply_mode == "on" and self.queue.attempts is None

    def _start_share(self, *, may_send: bool) -> bool:
        """Give the leading requests to a pool, and return True, if they can be shared."""
        run, characters, may_write = [], 0, False
        for request in self.requests if len(self.requests) <= SHARED_COMMANDS_MAX else ():
            kind, size = shared_kind(request), sum(map(len, request), len(request))
            if kind is None or characters + size > DATA_BYTES_MAX:
                break
            run.append(request)
            characters, may_write = characters + size, may_write or kind == "write"
        if not run or (len(run) > SLOW_COMMANDS_MAX and sum(each[0] not in QUICK for each in run) > SLOW_COMMANDS_MAX):
            return False
        if (pool := self._hub.pool(self.state.profile, may_write, self.connected_at, self.link.now)) is None:
            return False
        share = Share(run, characters, may_write, self._driver.tick, self._hub.nodes.cluster.replacements)
        self._own(share, pool)
        pool.add(share, self.link.now, may_send=may_send)
        return True

    def _own(self, share: Share, pool: Pool) -> None:
        self._share, self._pool = share, pool
        if share.may_write:
            self.queue.note_write()

    def _finish_share(self, share: Share) -> None:
        """Take a share's replies. A socket of its own is faster for a client that reads while all others rest."""
        self._handback, hub = share.handback, self._hub
        if replies := share.replies:
            self.queue.complete(b"".join(replies), len(replies))
            has_failed = replies[-1][:1] == b"-" and ascii_lower(share.requests[len(replies) - 1][0]) in SCRIPTS
            self._errors_in_a_row = self._errors_in_a_row + 1 if has_failed else 0
        self._share = None
        if share.reply_bytes >= LARGE_REPLIES_BYTES or (
            hub.count_reads(self, has_written=share.may_write) >= ONLY_READER_AFTER
            and hub.nodes.leader in {None, self.link.address}
        ):
            self._alone_until = self._socket_until = self.link.now + ALONE_S
        elif share.was_rejected or self._errors_in_a_row >= ALONE_AFTER_ERRORS:
            self._alone_until = self.link.now + ALONE_S

    def _serve(self) -> Steps[None]:
        if self._handback is not None:
            handback, self._handback = self._handback, None
            self._take_back(handback)
        return super()._serve()

    def _take_back(self, handback: Handback) -> None:
        """Continue alone with the requests that a shared connection has handed back, if that is still safe."""
        self.queue.adopt(handback.attempts, handback.in_doubt)  # requests with a history are not shared again
        if handback.in_doubt or handback.is_outage:
            with suppress(NodeLostError):
                self._check_link()  # the client may have been killed
            raise (NoNodeError if handback.is_outage else OutageError)(handback.reason)

    def _send_alone(self, request: Request, kind: Kind) -> Steps[None]:
        circuit = self._driver.circuit
        assert circuit is not None
        self.adopt_position(circuit.position)
        needs_socket = self._needs_socket(request, kind)
        if needs_socket and not circuit.has_socket:
            return (yield from self._move_to_socket(circuit))
        try:
            yield from super()._dispatch(request, kind)
        finally:
            if needs_socket or circuit.was_write_long:
                self._socket_needed_at = self.link.now
            if circuit.has_socket or self.state.needs_own_connection:
                circuit.request_socket()
                self._hub.note_socket(self)
        if self.state.is_monitoring:
            self._hub.note_monitor(self)
        return None

    def _needs_socket(self, request: Request, kind: Kind) -> bool:
        """Return True for a step that may wait for long, or whose replies may need backpressure."""
        state, attempts = self.state, self.queue.attempts
        if state.transaction is None and (kind in _NEED_SOCKET or ascii_lower(request[0]) in {"watch", "monitor"}):
            return True
        is_run = state.transaction is None and kind in {"read", "write"}
        commands_max = CIRCUIT_COMMANDS_MAX if is_run else SHARED_COMMANDS_MAX
        if len(self.requests) > commands_max or self.link.now < self._socket_until:
            return True
        if kind == "exec" and any(each[0] not in SHORT_REPLIES for each in state.transaction or ()):
            return True  # one large reply on the carrier would hold up all clients
        has_transaction = any(is_bare(each, "multi") for each in self.requests)
        if has_transaction and any(each[0] not in SHORT_REPLIES and shared_kind(each) for each in self.requests):
            return True
        return state.needs_own_connection or (attempts is not None and attempts.breaks > 1)

    # --- long outages ------------------------------------------------------------------------------------------

    @property
    def _outwaits_outage(self) -> bool:
        """True for a first subscription, a blocking command that may have taken an element, and that element's return.

        `UNKNOWN` would end an idle worker, and `LOADING` would lose the job that the session may hold. Either an error
        or a closed connection would end some subscribers. After a write in its pipeline, a request does not wait: the
        client would time out, and send that write again.
        """
        has_state = self.state.is_bound_to_node or self.state.is_in_transaction
        is_subscribing = not has_state and only_subscribes(self.requests)
        is_awaited = self.phase is Phase.OPEN and not self.queue.may_follow_write
        return ((super()._outwaits_outage or is_subscribing) and is_awaited) or self._holds_element

    def _attach(self) -> Steps[None]:
        """Find a node. A handshake and the request after it share one time limit, as they are one call of a library."""
        if is_overdue := self.link.now < self._handshake_until:
            self.node.backdate_outage(self.link.now + SILENCE_S - self.node.timeout_s)
        yield from self._hub.turns.run(self.node.attach(), self.node, self._driver.wake)
        if is_overdue:
            self.node.end_outage()

    def _expire(self) -> None:
        """Fail the requests if their time limit has run out on their present path. Otherwise check again later."""
        link, now = self.link, self.link.now
        nodes = [each.node for each in self._shared_connections()] or [self.node]
        since = max(each.unserved_since(self._waits_since) for each in (self.node, *nodes))
        due = (now if link.is_paused or self._outwaits_outage else since) + self._timeout_s
        if now < due:  # the latest signs of work may yet prove false
            self._expires_at = min(due, max(due - NOTICING_S, now + _RECHECK_S))
            return
        if link.address is not None and link.state is LinkState.WAITING and now >= link.sent_at + self._timeout_s / 2:
            self.node.note("no reply in time")
            self.node.nodes.leave(link.address, now)
        self.interrupt(nodes[0].timeout_error())

    def _on_timeout(self, error: NoNodeError) -> None:
        """Refuse the requests, and keep the connection, unless its client relies on a stream of messages."""
        state = self.state
        if self._outwaits_outage:
            return self.node.end_outage()
        has_stream = state.is_subscribed or state.tracking.is_on or state.is_monitoring
        if has_stream or self.phase is not Phase.OPEN or not self._expects_replies:
            raise error
        self.writer.set_aside()
        self.node.detach()
        has_access = self.node.is_authenticated or not self.node.nodes.may_need_login
        if self._refuse_all(state, error, answers_handshake=has_access).is_handshake:
            self._handshake_until = self.link.now + HANDSHAKE_PAUSE_S
        self.queue.complete(b"", 0)
        self._errand, self._is_moving = None, False
        return None

    @property
    def _expects_replies(self) -> bool:
        return self.state.reply_mode == "on" and not self.state.was_killed

    def _fail_requests(self, error: GiveUpError) -> None:
        if self._report is not None:
            for request in islice(self.requests, max(self.queue.in_doubt, 1)):
                if request is self._own_request:
                    self._report(put_back(self._reverse, str(error)))
                elif self.queue.in_doubt and self._is_abandoned(request):
                    self._report(unknown_fate(request, str(error)))
        if self._own_request is not None:
            self.requests.clear()
            self.queue.set_in_flight(None)
        if self._expects_replies and self.phase < Phase.CLOSED:
            self._refuse_all(copy(self.state), error).note_session_closed()  # closing resets the original state
        else:
            super()._fail_requests(error)

    def _refuse_all(self, state: ConnectionState, error: GiveUpError, *, answers_handshake: bool = False) -> Refusal:
        queue = self.queue
        invites_resend = isinstance(error, OutageError) and not (queue.in_doubt or queue.may_follow_write)
        self.refusal = refusal = Refusal(
            state,
            str(error),
            invites_resend=invites_resend,
            answers_handshake=answers_handshake,
            now=self._hub.surroundings.loop.time(),
            timeout_s=self.node.timeout_s,
        )
        if queue.in_doubt and kind_of(self.requests[0]) == "exec":
            state.end_transaction()
        self._output.extend(queue.unknown_outcomes(refusal.reason))
        self._output.extend(map(refusal.reply_to, islice(self.requests, queue.in_doubt, None)))
        if self.phase is Phase.ENDING and self.requests and is_bare(self.requests[-1], "multi"):
            self._output[-1] = refusal.error  # the rest of this transaction would go to the next connection
        self.requests.clear()
        return refusal

    def refuse(self, requests: list[Request]) -> bytes:
        """Return the replies to requests that follow a failure."""
        assert self.refusal is not None
        self.queue.submitted += len(requests)
        return b"".join(map(self.refusal.reply_to, requests))

    def end_refusal(self) -> None:
        """Note that the client's next requests are submitted again."""
        self.refusal = None

    # --- pops without a client ---------------------------------------------------------------------------------

    def note_departure(self, report: Callable[[Fate], None]) -> None:
        """Note that the client has left. `report` gets the fate of the elements that its requests still take."""
        self._report, self.queue.intercept = report, self._intercept

    def _is_abandoned(self, request: Request) -> bool:
        """Return True for a request that takes elements, if the client that has left will not read them.

        A client that has only closed its sending side still reads the replies that come at once.
        """
        is_unread = self.phase is Phase.WITHDRAWN or kind_of(request) == "blocking"
        return is_unread and takes_elements(request) and self.state.reply_mode == "on"

    @property
    def _holds_element(self) -> bool:
        """True if the client has left, and only the session or the queue knows what its blocking command has taken."""
        if self._report is None or not self.requests:
            return False
        request = self.requests[0]
        is_taking = self.queue.in_doubt > 0 and kind_of(request) == "blocking" and self._is_abandoned(request)
        return is_taking or self._own_request is not None

    def may_hold_elements(self) -> bool:
        """Return True if an element that was taken for a departed client may yet be read, put back or reported."""
        may_have_executed = self._share is not None or self.queue.in_doubt > 0
        takes = takes_elements if self.phase is Phase.WITHDRAWN else may_take_elements  # no script's loss is reported
        requests = (*self.requests, *(self.state.transaction or ()))
        return self._own_request is not None or (may_have_executed and any(map(takes, requests)))

    def _intercept(self, reply: bytes) -> bool:
        """Report what the requests have taken. If that can be undone, replace the rest by the write that does so."""
        if self._report is None or not self.requests:
            return False
        request = self.requests[0]
        if request is self._own_request:
            self._own_request = None
            self._report(put_back(self._reverse, text_of(reply) if reply[:1] == b"-" else ""))
            return True
        if not (is_blocking_pop(request) or self._is_lone_request) or (reverse := reverse_of(request, reply)) is None:
            for each, frame in zip(self.requests, ReplySplitter().feed(reply), strict=False):
                if self._is_abandoned(each) and (fate := fate_of(each, frame)):
                    self._report(fate)
            return False
        super()._drop_requests()
        self._own_request = self._reverse = reverse
        self._pop_ticket = self.writer.ticket if self._share is None else self._share.ticket
        self._alone_until, self._has_dropped_requests = math.inf, True
        self.requests.extend((request, reverse))
        return True

    @property
    def _is_lone_request(self) -> bool:
        """True if the client has timed out with one request in its pipeline. After a push, a pop may trim a list."""
        is_alone = len(self.requests) == 1 and not (self.queue.may_follow_write or self.state.is_in_transaction)
        return is_alone and self._is_abandoned(self.requests[0])

    def _learn_expiry(self, ticket: Ticket) -> Steps[None]:
        """Add the expiry that the key had at the pop to the write that undoes it."""
        expiries = yield from self.node.call(ask_expiries(ticket))
        self._own_request, self._pop_ticket = with_expiry(self._reverse, expiries), None
        self.queue.replace_first(self._own_request)

    # --- the client's own socket -------------------------------------------------------------------------------

    def _move_to_socket(self, circuit: Circuit) -> Steps[None]:
        """Get a socket in turn, as for a new connection, and with no request of the client in flight."""

        def move() -> Steps[None]:
            yield from self.node.call(["SESSION", "ATTACH"])

        if self._is_moving:  # the last attempt has failed
            self._is_moving = False
            return (yield from self.link.sleep(RETRY_PAUSE_S))
        self._is_moving = True
        circuit.request_socket()
        self._hub.note_socket(self)
        yield from self._hub.turns.run(move(), self.node, self._driver.wake)
        self._is_moving = False
        return None

    def release_socket(self, now: float) -> bool:
        """Return the socket if it has not been needed of late. Return True unless the client may still have one."""
        circuit, link = self._driver.circuit, self.link
        if circuit is None or self.is_done or not (circuit.has_socket or self._is_moving):
            return True
        is_in_use = link.state is LinkState.WAITING or link.buffered_bytes or self._is_moving
        if is_in_use or self.state.needs_own_connection or now < self._socket_needed_at + SOCKET_IDLE_S:
            return False
        circuit.return_socket()
        return True

    # --- the shared log position -------------------------------------------------------------------------------

    def adopt_position(self, position: str) -> None:
        """Take a log position that exactly the bytes received so far precede, unless it is empty."""
        if position:
            self.node.subscriber.adopt_position(position, self._hub.surroundings.loop.time())

    @property
    def _position_due(self) -> float:
        circuit = self._driver.circuit
        return math.inf if circuit is not None and circuit.has_position else self.node.subscriber.position_due

    def _on_loss(self, lost: NodeLostError) -> None:
        if self._driver.circuit is not None:
            self.adopt_position(self._driver.circuit.position)
        super()._on_loss(lost)

    # --- the end -----------------------------------------------------------------------------------------------

    def _drop_requests(self) -> None:
        """Refuse the rest of a pipeline that the proxy's stop cuts, if a resend repeats a write or lacks a WATCH."""
        is_cut = self._hub.is_closing and self.phase is Phase.ENDING
        if is_cut and (self.queue.follows_write or self.state.is_in_transaction):
            self._fail_requests(OutageError(STOPPING))
        else:
            self._has_dropped_requests = True
        super()._drop_requests()

    def _close(self, reason: str) -> None:
        """Close the connection. If the proxy's stop cuts a pipeline that has written, all of that gets replies."""
        has_all_replies = self.refusal is None and not self._has_dropped_requests
        if self._hub.is_closing and has_all_replies and self.queue.may_follow_write:
            self._fail_requests(OutageError(STOPPING))
        super()._close(reason)

    def _end_session(self) -> Steps[None]:
        """Leave the session to the next client, if it holds nothing."""
        session = self.writer.session
        assert session is not None
        if session.release_at == math.inf and not session.must_close and self._hub.takes_sessions:
            self.writer.set_aside()
        else:
            yield from super()._end_session()
