"""An application's connection through the real client core, with the checks of what the application may notice."""

import math
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import partial
from typing import Final

from client_failover.connection import ResumableConnection
from client_failover.frames import ReplySplitter
from client_failover.nodes import NodeList, SocketAddress
from client_failover.witnesses import PROBE, Question
from messages.ids import NodeId
from protocol.resp.parser import Limits, RequestParser
from simulator.virtual.control.host import VirtualHost
from simulator.virtual.redis.resumable.availability import Availability
from simulator.virtual.redis.resumable.faulty_link import FaultyLink, LinkFaults
from simulator.virtual.redis.workloads.random_ordered import waits_s

NO_ERROR: Final = "a resumable connection fails only for a documented cause (docs/connecting.md)"
RECOVERS: Final = "a resumable connection continues soon after a majority is available again"
STAYS: Final = "a resumable connection does not leave a healthy node because a request is slow"
NOT_SPREAD: Final = "a request that crashes nodes is sent to at most two (client_failover/README.md)"

RECOVERY_S: Final = 8.0
"""Maximum seconds from the end of an outage to the reply, in addition to the length of that outage.

The client doubles its wait for a silent node, so it may have just begun a wait as long as all earlier ones together.
"""

POISON: Final = "poison"
"""A key that crashes a node, as far as this connection can tell: the node resets it, and refuses it for a while."""
_CRASHED_S: Final = 3.0
_ANSWER_S_MAX: Final = 0.5
_SILENT_S: Final = 1.2
"""Seconds within which a healthy node sends something to a waiting client, however slowly that client reads."""
_RUN: Final = re.compile(rb"\*\d+\r\n\$7\r\nSESSION\r\n\$3\r\nRUN\r\n\$\d+\r\n(\S+)\r\n\$\d+\r\n(\d+)\r\n")


@dataclass(frozen=True, slots=True, kw_only=True)
class Surroundings:
    """The parts and properties of a run that all its resumable connections share."""

    faults: LinkFaults
    availability: Availability
    hosts: Mapping[NodeId, VirtualHost]
    report: Callable[[str, str], None]
    timeout_s: float
    has_clock_jumps: bool
    """True if the leaders' times differ so much that a session may expire while it is in use."""
    has_sessions: bool
    asks_witnesses: bool


class ApplicationSocket:
    """The application's end of a `ResumableConnection`, and that connection's transport, as in the proxy.

    `on_data` receives the replies and messages, and None when the connection is closed.
    """

    def __init__(
        self, name: str, shared: Surroundings, nodes: NodeList, on_data: Callable[[bytes | None], None], pause_s: float
    ) -> None:
        self.name: Final = name
        self._shared: Final = shared
        self._clients: Final = shared.faults.clients
        self._on_data: Final = on_data
        self._pause_s: Final = pause_s
        self._parser: Final = RequestParser()
        self._nodes: Final = nodes
        self.core: Final = ResumableConnection(
            _Transport(self),
            nodes,
            self._clients.now,
            timeout_s=shared.timeout_s,
            ask=self._ask if shared.asks_witnesses else None,
        )
        self.link: FaultyLink | None = None
        self._splitter = ReplySplitter()
        self._timer_at = math.inf
        self._is_ticking = self._has_seen_resync = False
        self.reset_at = math.inf
        """The time at which the application closed the connection."""
        self._completed = 0
        self._completed_at = self._clients.now
        self._is_subscriber = False
        self._waits_since = self._active_at = self._clients.now
        """The times at which the oldest request became the oldest, and at which the link last carried bytes."""
        self._failed_at = self.moved_at = -math.inf
        """The times of the last injected fault of a link, and of the last end of one."""
        self._interruptions = 0
        """The number of lost connections and lost leaders since `_waits_since`."""
        self._crashed: Final[dict[NodeId, float]] = {}
        self._tried_removed: Final[set[NodeId]] = set()
        """The removed nodes that were tried. Each counts as one fault, and then refuses, because a real one exits."""
        self.resolved_at: Final[list[float]] = []
        """The times at which a node has replied with the IDs for the `$` of an XREAD."""
        self.has_opened_session = self.has_failed = False
        self.ticket: tuple[str, int] | None = None
        """The session and the number of the last `SESSION RUN`."""

    # --- the application's end ---------------------------------------------------------------------------------

    @property
    def is_reset(self) -> bool:
        """True once the application has closed the connection."""
        return self.reset_at < math.inf

    def send(self, piece: bytes) -> None:
        """Send bytes of requests."""
        if not self.core.requests:
            self._waits_since, self._interruptions = self._clients.now, 0
        self._is_subscriber |= b"SUBSCRIBE" in piece
        if requests := list(self._parser.receive(piece, Limits())):
            self._event(partial(self.core.submit, requests))

    def reset(self) -> None:
        """Close the application's connection."""
        if not self.is_reset:
            self.reset_at = self._clients.now
            self._event(self.core.end)

    def deliver(self, data: bytes) -> None:
        """Check the core's output, and pass it to the application."""
        for frame in ReplySplitter().feed(data):
            if frame.startswith((b"-UNKNOWN", b"-UNAVAILABLE")):
                self._check_failure(frame.decode("latin-1").strip())
        self._pass_on(data)

    def close(self, reason: str) -> None:
        """Check why the core closes the application's connection, and tell the application."""
        if reason:
            self._check_failure(reason)
        self._pass_on(None)

    def _pass_on(self, data: bytes | None) -> None:
        self._clients.later(0.0, lambda: None if self.is_reset else self._on_data(data))

    # --- the link ----------------------------------------------------------------------------------------------

    def connect(self, address: SocketAddress) -> None:
        """Connect to a node."""
        name, now = NodeId(address[0]), self._clients.now
        is_refused = now < self._crashed.get(name, -math.inf) + _CRASHED_S
        if is_refused:
            self._failed_at = now
        if name in self._tried_removed:
            is_refused = True
        elif self._shared.availability.is_removed(name):
            self._tried_removed.add(name)
            self._failed_at = now
        self._splitter, self._active_at = ReplySplitter(), now
        self.link = FaultyLink(self._shared.faults, self, name, self._pause_s, is_refused=is_refused)

    def transmit(self, data: bytes) -> None:
        """Send bytes to the node."""
        link = self.link
        assert link is not None
        self._active_at = self._clients.now
        self.has_opened_session |= data.endswith(b"SESSION\r\n$4\r\nOPEN\r\n")
        if not self._shared.has_sessions:  # the node then rejects the command, as a proxy does
            data = data.replace(b"$7\r\nSESSION\r\n", b"$7\r\nUNKNOWN\r\n")
        if run := _RUN.match(data):
            self.ticket = run[1].decode(), int(run[2])
        if not (run and data.endswith(f"\r\n{POISON}\r\n".encode())):
            link.send(data)
            return
        self._crashed[link.name] = link.failed_at = self._clients.now
        link.reset()
        if len(self._crashed) > 2:
            self._shared.report(NOT_SPREAD, f"{self.name} has crashed {' and '.join(self._crashed)} with one request")

    def disconnect(self) -> None:
        """Leave the node, and check that it was not taken for frozen while it was healthy."""
        link, self.link, now = self.link, None, self._clients.now
        assert link is not None
        node = link.node
        is_healthy = node is not None and not (node.is_dead or node.is_paused) and node.resumed_at < self._active_at
        if link.failed_at is not None:
            self._failed_at = max(self._failed_at, link.failed_at)
        elif is_healthy and self._is_ticking and self._shared.availability.since < self._active_at < now - _SILENT_S:
            self._shared.report(STAYS, f"{self.name} has left {link.name} after {now - self._active_at:.1f} s")
        self.moved_at = now
        link.leave()

    def on_bytes(self, data: bytes) -> None:
        """Take bytes from the node."""
        self._active_at = self._clients.now
        for frame in self._splitter.feed(data):
            self._interruptions += frame.startswith((b"-UNKNOWN", b"-UNAVAILABLE leader lost after"))
            self._has_seen_resync |= frame.startswith(b"-RESYNC")
            if frame.startswith(b"+RESOLVED"):
                self.resolved_at.append(self._clients.now)
        self._event(partial(self.core.received, data))

    def on_lost(self) -> None:
        """Note that the connection to the node was refused, reset or closed."""
        self._interruptions += self.link is not None and self.link.node is not None
        self._event(partial(self.core.disconnected, "connection reset"))

    def _ask(self, question: Question) -> None:
        """Answer a question as the witness would. The answer may be outdated by the time that it arrives."""
        witness = self._shared.hosts.get(NodeId(question.witness[0]))
        is_down = bool(witness and witness.is_running and witness.peer_sampler.is_down(NodeId(question.suspect[0])))
        serves = question.request == PROBE and self._shared.availability.serves(NodeId(question.witness[0]))

        def reply() -> None:
            self._nodes.witnesses.note_reply(
                question, b"$0\r\n\r\n" if serves else b":%d\r\n" % is_down, self._clients.now
            )
            self._event(self.core.tick)

        self._clients.later(_ANSWER_S_MAX * self._shared.faults.rng.random() ** 3, reply)

    def _event(self, handle: Callable[[float], None]) -> None:
        core, now = self.core, self._clients.now
        handle(now)
        if (completed := core.queue.submitted - len(core.requests)) != self._completed:
            self._completed, self._interruptions = completed, 0
            self._waits_since = self._completed_at = now
        if core.deadline < self._timer_at:
            self._timer_at = due = core.deadline
            self._clients.later(max(due - now, 0.0) + 1e-9, lambda: self._on_timer(due))

    def _on_timer(self, due: float) -> None:
        if due == self._timer_at:
            self._timer_at, self._is_ticking = math.inf, True
            self._event(self.core.tick)
            self._is_ticking = False

    # --- checks ------------------------------------------------------------------------------------------------

    def _check_failure(self, text: str) -> None:
        """Report an error or a closed connection, unless its stated cause has really occurred.

        An outage that outlasts the timeout is such a cause. `check_progress` makes sure that it was a real outage.
        """
        since = self._completed_at if self._is_subscriber else self._waits_since  # a subscriber is never idle
        shared, waited_s = self._shared, self._clients.now - since
        self.has_failed = True
        causes = {
            "no node was available": waited_s >= shared.timeout_s - 1e-6,
            "is not sent again": self._interruptions >= 2,
            "the connection to the node was lost": not shared.has_sessions and self.moved_at >= since,
            "the session has expired": shared.has_clock_jumps,
            "messages may have been missed": self._has_seen_resync or not shared.has_sessions,
        }
        if not any(has_occurred and words in text for words, has_occurred in causes.items()):
            shared.report(NO_ERROR, f"after {waited_s:.1f} s, {self.name} gets {text!r:.200}")

    def check_progress(self) -> None:
        """Report the oldest request if it has waited for too long while a majority was available."""
        if self.core.requests:
            request = tuple(self.core.requests[0])
            self.check_wait(self._waits_since + waits_s(request), f"the reply to {' '.join(request):.60}")

    def check_wait(self, due_at: float, awaited: str) -> None:
        """Report something that was due at `due_at`, if neither the cluster nor the link has had a fault for long."""
        failed_at = self._failed_at if self.link is None or self.link.failed_at is None else self.link.failed_at
        calm_at = max(due_at, failed_at, self._shared.availability.since)
        if (waited_s := self._clients.now - calm_at) > RECOVERY_S + (calm_at - due_at):
            self._shared.report(RECOVERS, f"{self.name} has waited for {awaited} for {waited_s:.1f} s without a fault")


class _Transport:
    """The socket's methods under the names that the core calls; there, `send` means towards the node."""

    def __init__(self, socket: ApplicationSocket) -> None:
        self.connect, self.send, self.disconnect = socket.connect, socket.transmit, socket.disconnect
        self.deliver, self.close = socket.deliver, socket.close
