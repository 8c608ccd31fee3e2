"""A proxy in virtual time: the product's `Hub`, on sockets that a test can break."""

import shlex
from itertools import count

from client_failover.frames import ReplySplitter
from client_failover.nodes import NodeList
from client_failover.sharing.circuits import Surroundings
from client_failover.sharing.hub import Hub
from client_failover.sharing.proxied import ProxiedDriver
from kvstore.connections.backpressure import UNREAD_MAX
from messages.kvstore.gateway import Received
from tests.client_failover.application import SessionStage
from tests.conversations.cache import Cache


class _Timer:
    def __init__(self, callback) -> None:
        self._callback = callback

    def cancel(self) -> None:
        self._callback = lambda: None

    def fire(self) -> None:
        self._callback()


class StageSocket:
    """A socket of the proxy. It has the faults of an `Application`."""

    def __init__(self, proxy: StageProxy, name: str, receiver) -> None:
        self._proxy, self._stage, self._receiver = proxy, proxy.stage, receiver
        self.node, self.latest = None, 0.0
        self.connection = self._stage.connect(self, name)
        self.drops_replies = self.holds_requests = False
        self.held, self.sent = [], []
        self._unread: list | None = None
        """The events that wait while the socket is paused."""
        if self.node.is_dead:
            proxy.call_soon(lambda: self.closed(self.connection))

    def write(self, data: bytes) -> None:
        self.sent.append(data)
        if not self._proxy.nodes_multiplex:
            data = data.replace(b"MULTIPLEX", b"UNHEARDOF")
        if self.holds_requests:
            self.held.append((self.node.name, self.connection, data))
        elif self in self._proxy.sockets:
            self._stage.tell(self.node.name, Received(connection=self.connection, data=data))

    def set_paused(self, is_paused: bool) -> None:
        unread, self._unread = self._unread or [], (self._unread or []) if is_paused else None
        for event in () if is_paused else unread:
            self._proxy.call_soon(event)

    def abort(self) -> None:
        if self in self._proxy.sockets:
            self._proxy.sockets.remove(self)
            if self.held:
                self._stage.clients.pop(self.connection, None)
            else:
                self._stage.disconnect(self.connection)

    def hears(self, connection: int, data: bytes) -> None:
        if self._unread is not None:
            self._unread.append(lambda: self.hears(connection, data))
        elif data and self in self._proxy.sockets and not self.drops_replies:
            self._proxy.interruptions += b"-UNKNOWN" in data
            if len(data) >= UNREAD_MAX:
                self._stage.tell(self.node.name, Received(connection=connection, data=b""))
            self._receiver.on_data(data)

    def closed(self, _connection: int) -> None:
        if self in self._proxy.sockets:
            self.abort()
            self._receiver.on_loss("closed")

    def break_connection(self) -> None:
        self._proxy.interruptions += bool(self.sent) and self in self._proxy.sockets
        self.closed(self.connection)


class StageProxy:
    """The event loop of a `Hub`. Without `nodes_multiplex`, the nodes refuse that as release 0.3.0 does."""

    socket_class = StageSocket

    def __init__(self, stage: SessionStage, nodes: NodeList, timeout_s: float, *, nodes_multiplex: bool = True) -> None:
        self.stage, self.nodes, self.nodes_multiplex = stage, nodes, nodes_multiplex
        self.sockets: list[StageSocket] = []
        self.interruptions = 0
        """The number of times that a used socket broke, or that a node lost the leader."""
        self.follows_leader = False
        tokens = (f"{stage.random.random():.20f}{number}" for number in count())
        self._start(Surroundings(self, self._dial, tokens.__next__, self._raise), timeout_s)

    def _start(self, surroundings: Surroundings, timeout_s: float) -> None:
        self.hub = Hub(surroundings, self.nodes, timeout_s)
        self._maintain()

    @property
    def used_sockets(self) -> list[StageSocket]:
        """The open sockets except the spare ones."""
        return [each for each in self.sockets if each.sent]

    def time(self) -> float:
        return self.stage.cluster.now

    def call_soon(self, callback) -> None:
        self.stage.cluster.at(self.time(), callback)

    def call_at(self, when: float, callback) -> _Timer:
        timer = _Timer(callback)
        self.stage.cluster.at(max(when, self.time()), timer.fire)
        return timer

    def _dial(self, address, receiver) -> StageSocket:
        self.sockets.append(socket := self.socket_class(self, address[0], receiver))
        return socket

    def _raise(self, error: Exception) -> None:
        raise error

    def _maintain(self) -> None:
        """Do the periodic work of the proxy and of its watcher."""
        self.call_at(self.time() + 1, self._maintain)
        for name, node in self.stage.cluster.nodes.items() if self.follows_leader else ():
            leads = not node.is_dead and gateway_of(node).failover.discovery.is_leader
            if leads and not self.nodes.has_failed_recently((name, 7001), self.time()):
                self.nodes.note_leader((name, 7001))
        self.hub.maintain()


def gateway_of(node):
    return node.actors["gateway"]


class ProxyClient:
    """A client of a `StageProxy`. `frames` are its encoded replies and messages."""

    def __init__(self, proxy: StageProxy) -> None:
        self._proxy = proxy
        self.driver = ProxiedDriver(self, proxy.hub)
        self.core = self.driver.core
        self.frames: list[bytes] = []
        self.cache = Cache()
        self.close_reason = None
        self._interruptions_before = 0

    def submit(self, *lines) -> None:
        self.driver.submit([shlex.split(line) if isinstance(line, str) else line for line in lines])

    def take(self, number: int) -> list[bytes]:
        self._proxy.stage.run_until(lambda: len(self.frames) >= number)
        taken, self.frames = self.frames[:number], self.frames[number:]
        return taken

    def call(self, line) -> bytes:
        self.submit(line)
        return self.take(1)[0]

    def leave(self) -> None:
        self.driver.end()

    def deliver(self, data: bytes) -> None:
        self.frames += self.cache.take(ReplySplitter().feed(data))

    def close(self, reason: str) -> None:
        self.close_reason = reason

    def on_progress(self) -> None:
        pass

    # --- for conversations -------------------------------------------------------------------------------------

    @property
    def node(self):
        return None if self.driver.circuit is None else self._proxy.stage.cluster.nodes[self.driver.circuit._address[0]]

    @property
    def connections(self) -> object:
        """A value that changes with each new connection to a node."""
        return self.driver.circuit

    @property
    def connection(self) -> int | None:
        """The client's ID at its node; None if it has none."""
        circuit = self.driver.socket
        if circuit is None or self.node.is_dead:
            return None
        circuits = gateway_of(self.node)._connections.sockets
        if circuit._socket is not None:
            return circuits.connection_at(circuit._socket.connection)
        carrier = circuit._carrier and circuits._by_token.get(circuit._carrier.token)
        known = carrier and carrier.circuits.get(circuit.number)
        return known.id if known else None

    @property
    def interruptions(self) -> int:
        return self._proxy.interruptions - self._interruptions_before

    @interruptions.setter
    def interruptions(self, value: int) -> None:
        self._interruptions_before = self._proxy.interruptions - value

    def use_cache(self) -> None:
        """Do nothing, because the proxy pings the node by itself."""

    def link_for_fault(self, rng) -> StageSocket | None:
        """Return the client's own socket, or any that the clients share."""
        own = self.driver.socket and self.driver.socket._socket
        return own if own and rng.random() < 0.5 else rng.choice(self._proxy.used_sockets or [None])
