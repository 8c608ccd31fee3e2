"""A virtual connection carries bytes in order until it breaks, and a node sees it as it would a socket."""

import heapq
from itertools import count
from random import Random
from types import SimpleNamespace

from kvstore.connections.backpressure import UNREAD_MAX
from messages.kvstore.gateway import Connected, Disconnected, Received
from simulator.virtual.redis.connections import Connection, NodeConnections


class Line:
    """A connection to a node whose gateway only records; this object is the node, its world and its gateway."""

    def __init__(self, pause_s: float = 0.0) -> None:
        self.world = self
        self.now_s = 0.0
        self.is_dead = False
        self.ready: list[NodeConnections] = []
        self.told: list[object] = []
        self.heard: list[bytes | None] = []
        self._events: list[tuple[float, int, object, object]] = []
        self._order = count()
        self.node_connections = NodeConnections(self)
        self.node_connections.gateway = self
        self.connection = Connection(self, self.node_connections, 1, self.heard.append, Random(1).random, pause_s)

    @property
    def now(self) -> object:
        """The current time, for both the world and the node."""
        return _Now(self.now_s)

    def at(self, time_s, event, value) -> None:
        heapq.heappush(self._events, (time_s, next(self._order), event, value))

    def emit(self, send, _units) -> None:
        send()

    def tell(self, message) -> None:
        self.told += [event.data if isinstance(event, Received) else type(event) for event in message.events]

    def wait(self, seconds: float = 9.0) -> list[object]:
        """Advance time, and return what the gateway has received."""
        end = self.now_s + seconds
        while self._events and self._events[0][0] <= end:
            self.now_s, _, event, value = heapq.heappop(self._events)
            event(value)
        while self.ready:
            self.ready.pop().take()
        self.now_s = end
        return self.told


class _Now(float):
    """The time, as a number and as a method."""

    def __call__(self) -> float:
        return float(self)


def test_simulated_node_learns_of_a_connection_with_its_first_bytes() -> None:
    line = Line()
    assert line.wait() == []
    for piece in (b"PI", b"NG", b"\r\n"):
        line.connection.send(piece)
    assert line.wait() == [Connected, b"PI", b"NG", b"\r\n"]


def test_bytes_in_flight_are_lost_when_a_simulated_connection_breaks() -> None:
    line = Line()
    line.connection.send(b"a")
    line.wait()
    line.connection.send(b"b")
    line.connection.reset()
    assert line.wait() == [Connected, b"a", Disconnected]
    line.node_connections.send(1, b"answer")
    line.wait()
    assert line.heard == []


def test_paused_simulated_connection_delivers_its_bytes_in_order_on_resume() -> None:
    line = Line()
    line.connection.send(b"a")
    line.wait()
    line.node_connections.set_paused(1, True)
    line.connection.send(b"b")
    line.connection.send(b"c")
    assert line.wait() == [Connected, b"a"]
    line.node_connections.set_paused(1, False)
    assert line.wait() == [Connected, b"a", b"b", b"c"]


def test_simulated_node_gets_no_disconnect_event_for_a_connection_it_closed() -> None:
    line = Line()
    line.connection.send(b"QUIT\r\n")
    line.wait()
    line.node_connections.send(1, b"+OK\r\n")
    line.node_connections.close(1)
    line.connection.send(b"more")
    assert line.wait() == [Connected, b"QUIT\r\n"]
    assert line.heard == [b"+OK\r\n", None]


def test_simulated_client_sees_a_disconnect_when_the_node_dies() -> None:
    line = Line()
    line.connection.send(b"a")
    line.wait()
    line.is_dead = True
    line.node_connections.shut()
    line.wait()
    assert line.heard == [None]


def test_simulated_slow_client_receives_all_replies_in_order() -> None:
    line = Line(pause_s=0.5)
    line.connection.send(b"a")
    line.wait()
    for piece in (b"1", b"2", b"3"):
        line.node_connections.send(1, piece)
    line.wait(0.01)
    assert line.heard == []
    line.wait()
    assert line.heard == [b"1", b"2", b"3"]


def test_simulated_node_is_notified_when_a_client_has_drained_a_large_output() -> None:
    """Its session stops until then."""
    told, heard = [], []
    world = SimpleNamespace(now=0.0, at=lambda at, task, piece: task(piece))
    node_connections = SimpleNamespace(come=lambda connection, data: told.append(data))
    connection = Connection(world, node_connections, 1, heard.append, lambda: 0.0, 0.0)
    connection.answer(b"x" * (UNREAD_MAX - 1))
    assert told == []
    for _ in range(2):
        connection.answer(b"x")
    assert (told, len(heard)) == ([b""], 3)
