"""Clients that give up waiting, at a node or at a proxy. The proxy is the product's `Hub`, with shared connections."""

from collections.abc import Callable, Sequence
from itertools import count
from typing import Final, Protocol

from client_failover.network import Receiver
from client_failover.nodes import NodeList, SocketAddress
from client_failover.sharing.circuits import Surroundings
from client_failover.sharing.hub import Hub
from client_failover.sharing.pops import may_take_elements
from client_failover.sharing.proxied import ProxiedDriver
from messages.ids import NodeId
from simulator.virtual.control.host import PORT
from simulator.virtual.redis.client import ClientEnvironment, encoded
from simulator.virtual.redis.workloads.random_commands import Command

_PROXY_TIMEOUT_S: Final = 100.0


class ImpatientClient(Protocol):
    """A client's connection."""

    def send(self, commands: Sequence[Command], /) -> None:
        """Send a pipeline."""

    def leave(self, *, has_timed_out: bool) -> None:
        """Close the connection."""


class DirectClient:
    """A connection to the node `place`, or to any. It ends with a reset if `resets`, or else with an end of file."""

    def __init__(
        self, clients: ClientEnvironment, on_data: Callable[[bytes], None], place: NodeId | None = None, *, resets: bool
    ) -> None:
        self._connection: Final = clients.connect(lambda data: on_data(data or b""), 0.0, place)
        self._resets: Final = resets

    def send(self, commands: Sequence[Command], /) -> None:
        """Send a pipeline."""
        if self._connection is not None:
            self._connection.send(b"".join(map(encoded, commands)))

    def leave(self, *, has_timed_out: bool) -> None:
        """Close the connection."""
        if self._connection is not None and has_timed_out and not self._resets:
            self._connection.node_connections.half_close(self._connection)
        elif self._connection is not None:
            self._connection.reset()


class ProxyClient:
    """A connection to the proxy, and its driver's `Application`."""

    def __init__(self, proxy: VirtualProxy, on_data: Callable[[bytes], None]) -> None:
        self.deliver: Final[Callable[[bytes], None]] = on_data
        self._driver: Final = ProxiedDriver(self, proxy.hub)

    def send(self, commands: Sequence[Command], /) -> None:
        """Send a pipeline."""
        self._driver.submit([list(each) for each in commands])

    def leave(self, *, has_timed_out: bool) -> None:
        """Close the connection, as `typed_raft.proxy.client` does."""
        core = self._driver.core
        core.note_departure(lambda _: None)
        if has_timed_out:
            core.withdraw()
            if any(map(may_take_elements, core.requests)):
                core.cancel_run()
        self._driver.end()

    def close(self, reason: str, /) -> None:
        """Ignore that the proxy closes the connection: a client then times out."""

    def on_progress(self) -> None:
        """Do nothing, because there is no backpressure."""


class _Timer:
    def __init__(self, callback: Callable[[], object]) -> None:
        self.callback: Callable[[], object] | None = callback

    def cancel(self) -> None:
        self.callback = None


class _Socket:
    def __init__(self, proxy: VirtualProxy, node: NodeId, receiver: Receiver) -> None:
        self._proxy, self._receiver, self._is_open = proxy, receiver, True
        self._connection: Final = proxy.clients.connect(self._on_data, 0.0, node)
        if self._connection is None:
            proxy.call_soon(lambda: self._on_data(None))

    def write(self, data: bytes, /) -> None:
        if self._connection is not None and self._is_open:
            self._proxy.on_write(data)
            self._connection.send(data)

    def set_paused(self, is_paused: bool, /) -> None:
        if is_paused:
            raise AssertionError("the replies are too small to pause a client")

    def abort(self) -> None:
        if self._connection is not None and self._is_open:
            self._connection.send(None)
        self._is_open = False

    def cut(self) -> None:
        if self._is_open:
            self.abort()
            self._receiver.on_loss("closed")

    def _on_data(self, data: bytes | None) -> None:
        if self._is_open and data is None:
            self._is_open = False
            self._receiver.on_loss("closed")
        elif self._is_open and data:
            self._receiver.on_data(data)


class VirtualProxy:
    """The event loop of a `Hub`. `on_write` sees all bytes that it sends to the nodes."""

    def __init__(self, clients: ClientEnvironment, nodes: Sequence[NodeId], on_write: Callable[[bytes], None]) -> None:
        self.clients: Final = clients
        self.on_write: Final = on_write
        self._sockets: Final[list[_Socket]] = []
        self._is_running = True
        tokens = (f"{number:032}" for number in count())
        surroundings = Surroundings(self, self._dial, tokens.__next__, _raise)
        self.hub: Final = Hub(surroundings, NodeList([(node, PORT) for node in nodes]), _PROXY_TIMEOUT_S)
        self._maintain()

    def stop(self) -> None:
        """End the proxy's process."""
        self._is_running = False
        for socket in self._sockets:
            socket.abort()

    def break_connections(self) -> None:
        """Close all connections to the nodes at both ends, although the proxy's clients still wait."""
        for socket in self._sockets.copy():
            socket.cut()

    def time(self) -> float:
        """Return the seconds since the run began."""
        return self.clients.now

    def call_soon(self, callback: Callable[[], object], /) -> object:
        """Call a function after the current event."""
        return self.call_at(0.0, callback)

    def call_at(self, when: float, callback: Callable[[], object], /) -> _Timer:
        """Call a function at a time."""
        timer = _Timer(callback)

        def fire() -> None:
            if self._is_running and timer.callback is not None:
                timer.callback()

        self.clients.later(max(when - self.time(), 0.0) + 1e-9, fire)
        return timer

    def _dial(self, address: SocketAddress, receiver: Receiver) -> _Socket:
        self._sockets.append(_Socket(self, NodeId(address[0]), receiver))
        return self._sockets[-1]

    def _maintain(self) -> None:
        self.call_at(self.time() + 1, self._maintain)
        self.hub.maintain()


def _raise(error: Exception) -> None:
    raise error
