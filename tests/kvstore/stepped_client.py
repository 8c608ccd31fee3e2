"""Clients of a `Stage` that a test drives one request at a time."""

from dataclasses import replace

from actors.settings import CLUSTER
from messages.kvstore.gateway import Received
from tests.kvstore.stage import Stage, followers


class Client:
    """A client of one node of a `Stage`."""

    latest = 0.0

    def __init__(self, stage, name) -> None:
        self._stage, self._name, self.heard = stage, name, b""
        self.connection = stage.connect(self, name)
        self.ask(*["PING"] * 5)  # short replies open the window for pipelining

    def hears(self, connection, data) -> None:
        self.heard += data
        self.heard_at = self._stage.cluster.now

    def ask(self, *lines, for_s=0.2) -> bytes:
        self.heard = b""
        data = "".join(f"{line}\r\n" for line in lines).encode()
        self._stage.tell(self._name, Received(connection=self.connection, data=data))
        self._stage.cluster.run(for_s)
        return self.heard


def clients(**settings) -> tuple[Stage, Client, Client]:
    """Return a stage, a client of its leader, and a client of a follower."""
    stage = Stage(0, settings=replace(CLUSTER, **settings))
    stage.cluster.run(4.0)
    return stage, Client(stage, stage.leader().name), Client(stage, followers(stage)[0])


def cluster(seed=0) -> tuple[Stage, Client, Client, Client]:
    """Return a stage with a client of the leader and one of each follower."""
    stage = Stage(seed)
    stage.cluster.run(4.0)
    return stage, *(Client(stage, name) for name in (stage.leader().name, *followers(stage)))


def cut_off(stage, name) -> None:
    stage.cluster.cut = {pair for other in stage.cluster.nodes for pair in ((name, other), (other, name))}


def until_reply(stage, client, line) -> bytes:
    """Send a request, and stop the time as soon as the client has a reply."""
    client.ask(line, for_s=0.0001)
    while not client.heard:
        stage.cluster.run(0.0005)
    return client.heard
