"""The connection of one client of a proxy, which uses shared connections and a stream as far as it can."""

import math
from contextlib import suppress
from typing import Final, Protocol

from failover_client.attachment import RETRY_PAUSE_S, GiveUpError
from failover_client.commands import QUICK, Kind, shared_kind
from failover_client.connection import ResumableConnection
from failover_client.driver import Application, Driver
from failover_client.link import NodeLostError, Steps
from failover_client.network import Socket
from failover_client.nodes import NodeList, SocketAddress
from failover_client.session import ClientSession
from failover_client.sharing.pool import Pool
from failover_client.sharing.shared import LARGE_REPLIES_BYTES, Handback, Share
from failover_client.sharing.streams import Carriers, Stream, Surroundings
from failover_client.state import Profile
from kvstore.resp.parser import Request
from kvstore.resp.streams import DATA_BYTES_MAX
from kvstore.resp.text import ascii_lower

SHARED_COMMANDS_MAX: Final = 32
"""Maximum length of a pipeline that is shared. A longer one is cheap by itself, and would hold up the other clients."""
SLOW_COMMANDS_MAX: Final = 2
"""Maximum number of possibly slow commands in a shared pipeline. A node lets its connections take turns, but executes
the requests of one in order, so the other clients' pipelines would wait for them all.
"""
STREAM_COMMANDS_MAX: Final = 4
"""Maximum number of reads and writes that are sent on the carrier at once. Each may have a large reply."""
ALONE_S: Final = 5.0
"""Seconds for which a client shares nothing after large replies, or after a command that its node has rejected. A node
ends a run at either, which costs the other clients a round trip.
"""
ONLY_READER_AFTER: Final = 100
"""Number of reads in a row, with no other client between them, after which sharing is only a detour."""
SOCKET_IDLE_S: Final = 10.0
"""Seconds after which a client gives up a socket that it has not needed."""
SPARE_SESSIONS_MAX: Final = 64

_NEED_SOCKET: Final = frozenset({"blocking", "subscribe", "feed"})


class Shared(Protocol):
    """The parts of a `Hub` that its clients use."""

    surroundings: Surroundings
    nodes: NodeList
    timeout_s: float
    carriers: Carriers
    spare_sessions: list[ClientSession]
    with_sockets: "dict[ProxiedConnection, None]"
    last_client: "ProxiedConnection | None"
    is_closing: bool

    def pool(self, profile: Profile, may_write: bool, connected_at: float, now: float) -> Pool | None:
        """Return the pool for a client's next requests; None if it must send them itself."""

    def note_monitor(self, connection: "ProxiedConnection") -> None:
        """Note that a client has sent MONITOR."""


class ProxiedDriver(Driver["ProxiedConnection"]):
    """The driver of a `ProxiedConnection`, whose socket is a stream."""

    def __init__(self, application: Application, hub: Shared) -> None:
        self._carriers: Final = hub.carriers
        self.stream: Stream | None = None
        """The latest stream."""
        loop, dial = hub.surroundings.loop, hub.surroundings.dial
        super().__init__(application, loop, dial, hub.nodes, lambda _: ProxiedConnection(self, hub))

    def _open(self, address: SocketAddress) -> Socket:
        self.stream = self._carriers.open(address, self)
        self.core.prepare(self.stream)
        return self.stream

    def on_position(self, position: str, /) -> None:
        """Take the log position that precedes the next bytes."""
        self.core.adopt_position(position)


class ProxiedConnection(ResumableConnection):
    """A connection whose every step takes the cheapest path that has the same effect.

    It is attached to a node before it shares anything, so that the node has checked its login and can end it.
    """

    hides_nodes = True

    def __init__(self, driver: ProxiedDriver, hub: Shared) -> None:
        now = hub.surroundings.loop.time()
        super().__init__(driver, hub.nodes, now, timeout_s=hub.timeout_s, ask=driver.ask)
        self._driver: Final = driver
        self._hub: Final = hub
        self._writer.spare = hub.spare_sessions
        self._share: Share | None = None
        """The requests that a pool has. The main loop is suspended until they are done."""
        self._connected_at: Final = now
        self._shared_at = now
        self._handback: Handback | None = None
        self._has_missed_tick = self._has_shared_write = False
        self._reads_in_a_row = 0
        self._alone_until = self._socket_until = self._socket_needed_at = -math.inf
        self._is_moving = False

    @property
    def is_monitoring(self) -> bool:
        """True after MONITOR."""
        return self._state.is_monitoring and not self.is_done

    def submit(self, requests: list[Request], now: float, limit_s: float = math.inf) -> None:
        """Take the client's next requests. Usually they go to a pool at once, without a pass of the main loop."""
        link, node = self._link, self._node
        is_idle = self._is_resting and link.deadline == math.inf and not (self.requests or self._queue.is_ended)
        if is_idle and link.address == self._nodes.current and not (link.is_paused or node.is_replaced):
            link.now = now
            self.submitted += len(requests)
            self.requests.extend(requests)
            if not self._start_share(may_send=True):
                self.tick(now)
        else:
            super().submit(requests, now, limit_s)

    def tick(self, now: float) -> None:
        """Continue at time `now`."""
        if (share := self._share) is not None:
            if not share.is_done:
                self._has_missed_tick = True
                share.is_withdrawn |= self._link.has_unread_kill
                return
            self._link.now = now
            self._finish_share(share)
            if self._is_resting and not (self.requests or self._has_missed_tick):
                self._flush()
                return
        self._has_missed_tick = False
        if self._link.is_waiting and (stream := self._driver.stream) is not None:
            self._link.heard_at = max(self._link.heard_at, stream.delayed_at)
        super().tick(now)

    def abandon(self) -> None:
        """Drop the connection and all requests at once."""
        if self._share is not None:
            self._share.is_withdrawn, self._share = True, None
        self._is_resting = False
        super().abandon()

    def withdraw(self) -> None:
        """Note that the application has stopped waiting for its replies: its requests are not sent any more."""
        super().withdraw()
        if self._share is not None:
            self._share.is_withdrawn = self._is_withdrawn

    def _flush(self) -> None:
        if self._output:
            data = b"".join(self._output)
            self._output.clear()
            if len(data) >= LARGE_REPLIES_BYTES:
                self._alone_until = self._socket_until = self._link.now + ALONE_S
            self._transport.deliver(data)

    def _on_redirected(self) -> None:
        super()._on_redirected()
        self._hub.surroundings.loop.call_soon(self._driver.tick)  # the proxy counts a client's unread bytes at a tick

    # --- the choice of a path ----------------------------------------------------------------------------------

    def _dispatch(self, request: Request, kind: Kind) -> Steps[None]:
        if self._link.is_paused:  # start nothing, because only a socket of its own could hold the replies back
            return self._suspend()
        return self._suspend() if self._start_share(may_send=False) else self._send_alone(request, kind)

    def _suspend(self) -> Steps[None]:
        self._link.deadline = math.inf
        yield

    def _start_share(self, *, may_send: bool) -> bool:
        """Give the leading requests to a pool, and return True, if they can be shared."""
        state, link = self._state, self._link
        if state.transaction is not None or state.reply_mode != "on" or state.needs_own_connection:
            return False
        if len(self.requests) > SHARED_COMMANDS_MAX or link.now < self._alone_until or self._queue.attempts is not None:
            return False
        run, characters, may_write = [], 0, False
        for request in self.requests:
            kind, size = shared_kind(request), sum(map(len, request)) + len(request)
            if kind is None or characters + size > DATA_BYTES_MAX:
                break
            run.append(request)
            characters, may_write = characters + size, may_write or kind == "write"
        if not (run and link.has_notices and self._node.is_authenticated):
            return False
        if len(run) > SLOW_COMMANDS_MAX and sum(request[0] not in QUICK for request in run) > SLOW_COMMANDS_MAX:
            return False
        if (pool := self._hub.pool(state.profile, may_write, self._connected_at, link.now)) is None:
            return False
        self._has_shared_write = may_write
        self._share = Share(run, characters, self._driver.tick, self._nodes.cluster.replacements)
        self._shared_at = link.now
        pool.add(self._share, may_send=may_send)
        return True

    def _finish_share(self, share: Share) -> None:
        self._share, self._handback = None, share.handback
        if share.replies:
            self._queue.complete(b"".join(share.replies), len(share.replies))
        if share.reply_bytes >= LARGE_REPLIES_BYTES or self._is_only_reader():
            self._alone_until = self._socket_until = self._link.now + ALONE_S
        elif share.was_rejected:
            self._alone_until = self._link.now + ALONE_S

    def _is_only_reader(self) -> bool:
        """Count a finished share, and return True if a socket of its own would now be faster for this client."""
        hub = self._hub
        is_same = hub.last_client is self and not self._has_shared_write
        hub.last_client, self._reads_in_a_row = self, self._reads_in_a_row + 1 if is_same else 0
        return self._reads_in_a_row >= ONLY_READER_AFTER and self._nodes.leader in {None, self._link.address}

    def _serve(self) -> Steps[None]:
        if self._handback is not None:
            handback, self._handback = self._handback, None
            self._take_back(handback)
        return super()._serve()

    def _take_back(self, handback: Handback) -> None:
        """Continue alone with the requests that a shared connection has handed back, if that is still safe."""
        self._queue.attempts, self._queue.in_doubt = handback.attempts, handback.in_doubt
        self._queue.history()  # requests with a history are not shared again
        if handback.in_doubt or handback.is_outage:
            with suppress(NodeLostError):
                self._check_link()  # the client may have been killed
            raise GiveUpError(handback.reason)
        self._node.gives_up_at = min(self._node.gives_up_at, self._shared_at + self._hub.timeout_s)

    def _send_alone(self, request: Request, kind: Kind) -> Steps[None]:
        stream = self._driver.stream
        assert stream is not None
        self.adopt_position(stream.position)
        needs_socket = self._needs_socket(request, kind)
        if needs_socket and not stream.has_socket:
            return (yield from self._move_to_socket(stream))
        try:
            yield from super()._dispatch(request, kind)
        finally:
            if needs_socket or stream.was_write_long:
                self._socket_needed_at = self._link.now
            if stream.has_socket or self._state.needs_own_connection:
                stream.needs_socket = True
                self._hub.with_sockets[self] = None
        if self._state.is_monitoring:
            self._hub.note_monitor(self)
        return None

    def _needs_socket(self, request: Request, kind: Kind) -> bool:
        """Return True for a step that may wait for long, or whose replies may need backpressure."""
        state, attempts = self._state, self._queue.attempts
        if state.transaction is None and (kind in _NEED_SOCKET or ascii_lower(request[0]) in {"watch", "monitor"}):
            return True
        is_run = state.transaction is None and kind in {"read", "write"}
        is_large = (
            len(self.requests) > (STREAM_COMMANDS_MAX if is_run else SHARED_COMMANDS_MAX)
            or self._link.now < self._socket_until
        )
        return is_large or state.needs_own_connection or (attempts is not None and attempts.breaks > 1)

    # --- the client's own socket -------------------------------------------------------------------------------

    def prepare(self, stream: Stream) -> None:
        """Make a new stream move to a socket before the subscriptions are restored, if there are any."""
        stream.needs_socket = self._state.needs_own_connection

    def _move_to_socket(self, stream: Stream) -> Steps[None]:
        """Get a socket in turn, as for a new connection, and with no request of the client in flight."""

        def move() -> Steps[None]:
            yield from self._node.call(["SESSION", "ATTACH"])

        if self._is_moving:  # the last attempt has failed
            self._is_moving = False
            return (yield from self._link.sleep(RETRY_PAUSE_S))
        self._is_moving = stream.needs_socket = True
        self._hub.with_sockets[self] = None
        yield from self._in_turn(move())
        self._is_moving = False
        return None

    def release_socket(self, now: float) -> bool:
        """Return the socket if it has not been needed of late. Return True unless the client may still have one."""
        stream, link = self._driver.stream, self._link
        if stream is None or self.is_done or not (stream.has_socket or self._is_moving):
            return True
        is_in_use = link.is_waiting or link.buffered_bytes or self._is_moving or self._state.needs_own_connection
        if is_in_use or now < self._socket_needed_at + SOCKET_IDLE_S:
            return False
        stream.return_socket()
        return True

    # --- the shared log position -------------------------------------------------------------------------------

    def adopt_position(self, position: str) -> None:
        """Take a log position that exactly the bytes received so far precede, unless it is empty."""
        if position:
            self._node.adopt_position(position, self._hub.surroundings.loop.time())

    @property
    def _position_due(self) -> float:
        stream = self._driver.stream
        return math.inf if stream is not None and stream.has_position else self._node.position_due

    def _on_loss(self, lost: NodeLostError) -> None:
        if self._driver.stream is not None:
            self.adopt_position(self._driver.stream.position)
        super()._on_loss(lost)

    def _end_session(self) -> Steps[None]:
        """Leave the session to the next client, if it holds nothing."""
        session, hub = self._writer.session, self._hub
        assert session is not None
        is_clean = session.release_at == math.inf and not session.must_close
        if is_clean and len(hub.spare_sessions) < SPARE_SESSIONS_MAX and not hub.is_closing:
            self._writer.set_aside()
        else:
            yield from super()._end_session()
