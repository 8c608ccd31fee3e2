"""The way to another node: two connections, so that large messages never delay small ones.

What is told of a link to another node: changes of state, and not every attempt.
"""

import random
import select
import socket
import threading
import time
from collections import deque
from collections.abc import Callable
from typing import Final

from structlog.typing import FilteringBoundLogger

from messages.ids import NodeId
from server.net.errors import ClusterError
from server.net.hello import Lane
from server.net.streams import SLICE_BYTES, WOULD_BLOCK, Outbox, Waker, frame
from server.peers.dialer import IDLE_TIMEOUT_S
from util.log_message import LogMessage

OUTAGE_LOG_DELAY_S: Final = 2.0
"""People hear of an absence that lasts longer: a node that is started again is soon back."""

REASONS_MAX: Final = 8


class LinkStateLogger:
    """Tells the trail at once, and people of what lasts; each reason once, until the link was up for a while."""

    def __init__(self, node: NodeId, audit: FilteringBoundLogger, log: Callable[[str], None]) -> None:
        self._node: Final = node
        self._audit: Final = audit
        self._log: Final = log
        self._reasons: Final[set[str]] = set()
        self._said: Final[set[str]] = set()
        self._is_down = True
        self._is_missed = True
        """Whether people are waiting to hear that it is back."""
        self._since = time.monotonic()

    def up(self) -> None:
        """The node is linked."""
        if self._is_down:
            self._is_down = False
            self._audit.info("link.up")
        if self._is_missed:
            self._is_missed = False
            self._log(LogMessage("info", "peer.connected", f"Connected to node {self._node}.", peer=self._node))

    def lost(self, reason: str, lasted_s: float) -> None:
        """It was linked for so long, and is no more."""
        self._since = time.monotonic()
        if lasted_s > OUTAGE_LOG_DELAY_S:
            self._reasons.clear()
            self._said.clear()
        self.down(reason)

    def down(self, reason: str) -> None:
        """It could not be linked, once more."""
        if reason not in self._reasons and len(self._reasons) < REASONS_MAX:
            self._reasons.add(reason)
            self._is_down = True
            self._audit.warning("link.down", reason=reason)
        if time.monotonic() - self._since < OUTAGE_LOG_DELAY_S:
            return
        if reason not in self._said and len(self._said) < REASONS_MAX:
            self._said.add(reason)
            self._is_missed = True
            text = f"Cannot reach node {self._node}: {reason}."
            self._log(LogMessage("warning", "peer.unreachable", text, peer=self._node, reason=reason))


RECONNECT_DELAY_S: Final = (0.1, 0.5)
"""Between two attempts to reach a node, from - to: so that not all dial at once."""

KEEPALIVE: Final = frame(b"")
KEEPALIVE_INTERVAL_S: Final = 1.0
"""Who is linked says at least so often that he is there: an empty frame."""


class OutboundLink:
    """One connection to another node, which it dials again for as long as it takes; only for sending.

    What cannot be sent at once waits in a queue of about `bytes_max`. While there is no connection, or the queue is
    full, messages are lost, as on any network. `connect` gives the connection, or raises ClusterError. TLS allows no
    two threads at once, so whoever uses the connection holds the lock, and nobody waits while holding it.
    """

    def __init__(
        self,
        *,
        node: NodeId,
        lane: Lane,
        connect: Callable[[NodeId, Lane], socket.socket],
        bytes_max: int,
        audit: FilteringBoundLogger,
        log: Callable[[str], None],
        renewed: Callable[[float], None] = lambda _: None,
    ) -> None:
        """`renewed` is told when a connection takes the place of one that was lost at that time."""
        self._node: Final = node
        self._lane: Final = lane
        self._connect: Final = connect
        self._bytes_max: Final = bytes_max
        self._audit: Final = audit.bind(peer=node, lane=lane)
        self._state_log: Final = LinkStateLogger(node, self._audit, log)
        self._renewed: Final = renewed
        self._lock: Final = threading.Lock()
        self._stream: socket.socket | None = None
        self._outbox = Outbox()
        self._unwritten: Final[deque[tuple[int, Callable[[], bytes]]]] = deque()
        """Behind what waits: how large each frame will be, about, and what writes it."""
        self._begun = 0.0
        self._ended_at: float | None = None
        """When this connection was made, and the one before was lost."""
        self._moved_at = 0.0
        """When anything was taken last, or there was nothing to take."""
        self._lost = ""
        """Why the connection cannot be used any more."""
        self._is_full = False
        self._waker: Final = Waker()
        self._hurry: Final = threading.Event()
        self._is_closed = False
        self._thread: Final = threading.Thread(target=self._run, name=f"link {node} {lane}", daemon=True)

    @property
    def is_up(self) -> bool:
        """Whether there is a connection."""
        return self._stream is not None

    def start(self) -> None:
        """Begin to dial."""
        self._thread.start()

    def close(self) -> None:
        """End the thread and the connection, and wait for that; for tests, a node just exits."""
        self.end()
        if self._thread.is_alive():
            self._thread.join()

    def end(self) -> None:
        """End both soon: the other one has left the cluster."""
        self._is_closed = True
        self._hurry.set()
        self._waker.wake()
        if self._thread.ident is None:
            self._waker.close()  # the thread does so when it ends, and has never begun

    def hurry(self) -> None:
        """The other one was heard: dial now."""
        self._hurry.set()

    def renew(self, since: float) -> None:
        """Dial anew if the connection is older than that: on its way all was lost, and TCP tries ever more rarely."""
        with self._lock:
            if self._stream is not None and self._begun < since:
                self._lost = "the other connection to this node was lost"
                self._hurry.set()
                self._waker.wake()

    def send(self, data: bytes) -> None:
        """Send a whole frame behind the others, or lose it."""
        with self._lock:
            if self._stream is None or self._has_no_room():
                return
            if self._unwritten:
                self._unwritten.append((len(data), lambda: data))
                return
            self._outbox.put(data)
            if self._outbox.size == len(data):
                self._flush(self._stream)
                if self._outbox.size:
                    self._waker.wake()

    def send_large(self, size: int, write: Callable[[], bytes]) -> None:
        """The same for a frame of about `size` bytes, which is written on this link's own thread: nobody waits for it.

        `write` gives nothing where there is nothing to be sent.
        """
        with self._lock:
            if self._stream is not None and not self._has_no_room():
                self._unwritten.append((size, write))
                self._waker.wake()

    def _has_no_room(self) -> bool:
        unwritten = sum(size for size, _ in self._unwritten) if self._unwritten else 0
        is_full = self._outbox.size + unwritten >= self._bytes_max
        if is_full:
            self._lose()
        return is_full

    def _write_next(self) -> None:
        """Write the next large frame, once all before it has left."""
        if self._unwritten and not self._outbox.size:
            _, write = self._unwritten[0]
            data = write()
            with self._lock:
                self._unwritten.popleft()
                if data:
                    self._outbox.put(data)

    def _lose(self) -> None:
        """The newest is lost; that is said once, until the queue was empty again."""
        if not self._is_full:
            self._is_full = True
            self._audit.warning("link.full", bytes=self._outbox.size)

    def _flush(self, stream: socket.socket) -> None:
        """Send a slice of what waits; the thread is told when the connection is lost."""
        try:
            if self._outbox.flush(stream):
                self._moved_at = time.monotonic()
        except OSError as error:
            self._lost = error.strerror or str(error)
            self._waker.wake()
        if not self._outbox.size:
            self._is_full = False

    def _run(self) -> None:
        while not self._is_closed:
            self._hurry.clear()
            try:
                stream = self._connect(self._node, self._lane)
            except ClusterError as error:
                self._state_log.down(str(error))
            except Exception as error:  # noqa: BLE001  # it is logged, and a failed attempt leaves no state behind
                self._state_log.down(f"unexpected error: {error!r}")
            else:
                self._use(stream)
            self._hurry.wait(random.uniform(*RECONNECT_DELAY_S))
        self._waker.close()

    def _use(self, stream: socket.socket) -> None:
        """Send on `stream` until it is lost."""
        stream.setblocking(False)
        begun = time.monotonic()
        with self._lock:
            self._stream, self._outbox, self._lost, self._moved_at = stream, Outbox(), "", begun
            self._begun = begun
        self._state_log.up()
        if self._ended_at is not None:
            self._renewed(self._ended_at)
        reason = self._attend(stream)
        with self._lock:
            self._stream = None
            self._unwritten.clear()
            stream.close()
        self._ended_at = time.monotonic()
        if not self._is_closed:
            self._state_log.lost(reason, time.monotonic() - begun)

    def _attend(self, stream: socket.socket) -> str:
        """Send what others could not send at once, and signs of life; returns why the connection is lost."""
        watched = select.poll()
        watched.register(self._waker, select.POLLIN)
        while not self._is_closed:
            self._write_next()
            watched.register(stream, select.POLLIN | (select.POLLOUT if self._outbox.size else 0))
            ready = dict(watched.poll(KEEPALIVE_INTERVAL_S * 1000))
            if self._waker.fileno() in ready:
                self._waker.rest()
            with self._lock:
                if not ready:
                    self._outbox.put(KEEPALIVE)
                if self._outbox.size:
                    self._flush(stream)
                if lost := self._lost or self._ended(stream):
                    return lost
        return "this node ends"

    def _ended(self, stream: socket.socket) -> str:
        """Why there is nobody at the other end any more; empty while there is. Whatever it says here is ignored."""
        now = time.monotonic()
        if not self._outbox.size:
            self._moved_at = now
        elif now - self._moved_at > IDLE_TIMEOUT_S:
            return "it takes nothing any more"
        try:
            return "" if stream.recv(SLICE_BYTES) else "it has closed the connection"
        except WOULD_BLOCK:
            return ""
        except OSError as error:
            return error.strerror or str(error)
