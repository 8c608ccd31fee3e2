"""A resumable connection in an event loop: its socket to a node, and its timer."""

import math
from collections.abc import Callable
from typing import Final, Protocol

from client_failover.connection import ResumableConnection
from client_failover.network import Dial, Loop, Socket, Timer
from client_failover.nodes import NodeList, SocketAddress
from client_failover.witnesses import Question
from protocol.resp.parser import Request

WITNESS_TIMEOUT_S: Final = 0.5


class Application(Protocol):
    """The receiver of a connection's replies."""

    def deliver(self, data: bytes, /) -> None:
        """Take replies or pub/sub messages."""

    def close(self, reason: str, /) -> None:
        """Take note that nothing more is delivered. `reason` is empty unless something failed."""

    def on_progress(self) -> None:
        """React to the state of the connection, after each event."""


class Driver[Core: ResumableConnection]:
    """The `Transport` of one connection, `core`, which `create` returns for this driver."""

    def __init__(
        self,
        application: Application,
        loop: Loop,
        dial: Dial,
        nodes: NodeList,
        create: Callable[[Driver[Core]], Core],
    ) -> None:
        self._loop: Final = loop
        self._dial: Final = dial
        self._nodes: Final = nodes
        self._application: Final = application
        self.deliver: Final[Callable[[bytes], None]] = application.deliver
        self.close: Final[Callable[[str], None]] = application.close
        self.socket: Socket | None = None
        self._timer: Timer | None = None
        self._timer_at = math.inf
        self.is_paused = False
        self.core: Final = create(self)

    def submit(self, requests: list[Request], limit_s: float = math.inf) -> None:
        """Take the application's next requests, and their time limit."""
        self.core.submit(requests, self._loop.time(), limit_s)
        self._after_event()

    def abandon(self) -> None:
        """Drop the connection to the node and all requests at once."""
        self.core.abandon()
        self._after_event()

    def end(self, error: str = "") -> None:
        """Note the end of the application's input, possibly at a protocol error."""
        self.core.end(self._loop.time(), error)
        self._after_event()

    def set_paused(self, is_paused: bool) -> None:
        """Stop or continue reading from the node (backpressure). Its silence meanwhile is no failure."""
        if is_paused != self.is_paused:
            self.is_paused = is_paused
            self.core.node.set_paused(is_paused, self._loop.time())
            if self.socket is not None:
                self.socket.set_paused(is_paused)
            if not is_paused:
                self.wake()

    def wake(self) -> None:
        """Let the connection continue, in the next iteration of the loop."""
        self._loop.call_soon(self.tick)

    def tick(self) -> None:
        """Let the connection continue now. It must not be running."""
        self.core.tick(self._loop.time())
        self._after_event()

    # --- the core's transport ----------------------------------------------------------------------------------

    def connect(self, address: SocketAddress, /) -> None:
        """Start connecting to a node."""
        self.socket = self._open(address)
        self.socket.set_paused(self.is_paused)

    def _open(self, address: SocketAddress) -> Socket:
        return self._dial(address, self)

    def send(self, data: bytes, /) -> None:
        """Send bytes to the node."""
        assert self.socket is not None
        self.socket.write(data)

    def disconnect(self) -> None:
        """Drop the connection to the node."""
        if self.socket is not None:
            self.socket.abort()
            self.socket = None

    def ask(self, question: Question) -> None:
        """Ask a witness about the node."""

        def on_reply(reply: bytes) -> None:
            self._nodes.witnesses.note_reply(question, reply, self._loop.time())
            self.wake()

        _WitnessCall(question, self._loop, self._dial, on_reply)

    # --- events ------------------------------------------------------------------------------------------------

    def on_data(self, data: bytes, /) -> None:
        """Take bytes from the node."""
        self.core.received(data, self._loop.time())
        self._after_event()

    def on_loss(self, reason: str, /) -> None:
        """Note the end of the connection to the node."""
        self.core.disconnected(reason, self._loop.time())
        self._after_event()

    def _on_timer(self) -> None:
        was_due = self.core.deadline <= self._timer_at
        self._timer, self._timer_at = None, math.inf
        if was_due:
            self.tick()
        else:  # other callbacks may have run past the deadline, so the loop must read the socket first
            self._after_event()

    def _after_event(self) -> None:
        self.tick_by(self.core.deadline)
        self._application.on_progress()

    def tick_by(self, deadline: float) -> None:
        """Set the timer. One that is early stays, because nearly every request moves the deadline."""
        if deadline < self._timer_at or self.core.is_done:
            if self._timer is not None:
                self._timer.cancel()
            self._timer_at = deadline
            self._timer = None if deadline == math.inf else self._loop.call_at(deadline, self._on_timer)


class _WitnessCall:
    """One question to a witness, on a connection of its own. `on_reply` gets empty bytes if the witness fails."""

    def __init__(self, question: Question, loop: Loop, dial: Dial, on_reply: Callable[[bytes], None]) -> None:
        self._on_reply: Final = on_reply
        self._timer: Final = loop.call_at(loop.time() + WITNESS_TIMEOUT_S, lambda: self.on_data(b""))
        self._socket: Final = dial(question.witness, self)
        self._socket.write(question.request)

    def on_data(self, data: bytes, /) -> None:
        self._timer.cancel()
        self._socket.abort()
        self._on_reply(data)

    def on_loss(self, _reason: str, /) -> None:
        self.on_data(b"")
