"""Applications that use the real client core on a virtual cluster, over connections that a test can break."""

import math
import shlex

import hiredis

from client_failover.connection import ResumableConnection
from client_failover.nodes import NodeList
from kvstore.connections.backpressure import UNREAD_MAX
from messages.kvstore.gateway import Received
from messages.kvstore.store import TimeOfDay
from tests.kvstore.stage import UNIX_MS, Stage


def refuse_sessions(monkeypatch) -> None:
    """Let nodes reject every `SESSION` command, as a proxy does."""
    send = Application.send
    monkeypatch.setattr(Application, "send", lambda self, data: send(self, data.replace(b"SESSION", b"UNKNOWN")))


class SessionStage(Stage):
    """A cluster with a leader."""

    def __init__(self, seed: int = 1, start_s: float = 3.0, **options) -> None:
        super().__init__(seed, **options)
        self.cluster.run(start_s)

    @property
    def followers(self) -> list[str]:
        return [name for name in self.cluster.nodes if name != self.leader().name]

    @property
    def keyspace(self):
        return self.leader().store.records.keyspace

    def application(self, first: str | None = None, **options) -> Application:
        """Return an application that starts at the node `first`, by default a follower."""
        return Application(self, first or self.followers[0], **options)

    def run_until(self, condition, seconds: float = 20.0) -> None:
        end = self.cluster.now + seconds
        while not condition():
            assert self.cluster.now < end, "the condition was not reached in time"
            self.cluster.run(0.002)

    def kill(self, name: str) -> None:
        self.cluster.nodes[name].is_dead = True
        for client in list(self.clients.values()):
            if client.node.name == name and hasattr(client, "break_connection"):
                client.break_connection()


class Application:
    """An application with its transport. `replies` are decoded, with an error as its text after a dash."""

    def __init__(self, stage: SessionStage, first: str, timeout_s: float = 10.0, nodes=None, **options) -> None:
        self._stage = stage
        self.node, self.latest, self.connection = None, 0.0, None
        self.nodes = nodes or NodeList((name, 7001) for name in dict.fromkeys((first, *stage.cluster.nodes)))
        self.core = ResumableConnection(self, self.nodes, stage.cluster.now, timeout_s=timeout_s, **options)
        self.replies = []
        self.close_reason = None
        self.sent = []
        """The node and the bytes of each send."""
        self.drops_replies = False
        self.holds_requests = False
        self.held = []
        """Requests that were sent while `holds_requests` was set, as a frozen node holds them."""
        self.on_send = lambda data: None
        self._reader = hiredis.Reader(encoding="latin-1", notEnoughData=...)
        self._timer_at = math.inf

    # --- the application ---------------------------------------------------------------------------------------

    def submit(self, *lines, limit_s: float = math.inf) -> None:
        requests = [shlex.split(line) if isinstance(line, str) else line for line in lines]
        self._event(lambda now: self.core.submit(requests, now, limit_s))

    def take(self, count: int) -> list:
        self._stage.run_until(lambda: len(self.replies) >= count)
        taken, self.replies = self.replies[:count], self.replies[count:]
        return taken

    def call(self, *lines):
        """Send a pipeline, and return its replies; for a single request, its reply."""
        self.submit(*lines)
        replies = self.take(len(lines))
        return replies if len(lines) > 1 else replies[0]

    def end(self) -> None:
        self._event(self.core.end)

    # --- faults ------------------------------------------------------------------------------------------------

    def break_connection(self) -> None:
        self.drops_replies = self.holds_requests = False
        self._event(self.core.disconnected, "reset")

    def lose_reply(self, *lines) -> None:
        """Send requests, let them execute, and break the connection before their replies arrive."""
        self.drops_replies = True
        self.submit(*lines)
        self._stage.cluster.run(0.3)
        self.break_connection()

    def release_held(self) -> None:
        """Let the node process the held requests, on the connection that it still considers open."""
        for name, connection, data in self.held:
            self._stage.tell(name, Received(connection=connection, data=data))

    # --- the transport -----------------------------------------------------------------------------------------

    def connect(self, address) -> None:
        cluster = self._stage.cluster
        connection = self.connection = self._stage.connect(self, address[0])
        if self.node.is_dead:
            cluster.at(cluster.now, lambda: self.closed(connection))

    def send(self, data) -> None:
        self.sent.append((self.node.name, data))
        if self.holds_requests:
            self.held.append((self.node.name, self.connection, data))
        else:
            self._stage.tell(self.node.name, Received(connection=self.connection, data=data))
        self.on_send(data)

    def disconnect(self) -> None:
        connection, self.connection = self.connection, None
        if any(held == connection for _, held, _ in self.held):
            self._stage.clients.pop(connection, None)
            self.holds_requests = False
        else:
            self._stage.disconnect(connection)

    def deliver(self, data) -> None:
        self._reader.feed(data)
        while (reply := self._reader.gets()) is not ...:
            self.replies.append(_plain(reply))

    def close(self, reason) -> None:
        self.close_reason = reason

    def hears(self, connection, data) -> None:
        if connection == self.connection and not self.drops_replies:
            if len(data) >= UNREAD_MAX:
                self._stage.tell(self.node.name, Received(connection=connection, data=b""))
            self._event(self.core.received, data)

    def closed(self, connection) -> None:
        if connection == self.connection:
            self._event(self.core.disconnected, "closed")

    def _event(self, handler, *arguments) -> None:
        cluster = self._stage.cluster
        handler(*arguments, cluster.now)
        if self.core.deadline < self._timer_at:
            self._timer_at = due = self.core.deadline
            cluster.at(due, lambda: self._on_timer(due))

    def _on_timer(self, due) -> None:
        if due == self._timer_at:
            self._timer_at = math.inf
            self._event(self.core.tick)


def _plain(reply):
    if isinstance(reply, list):
        return [_plain(each) for each in reply]
    return f"-{reply}" if isinstance(reply, Exception) else reply


def advance_cluster_time(stage, milliseconds) -> None:
    for name, node in stage.cluster.nodes.items():
        unix_ms = UNIX_MS + int(stage.cluster.now * 1000) + milliseconds
        stage.stores[name].tell(TimeOfDay(at=node.now(), unix_ms=unix_ms))
