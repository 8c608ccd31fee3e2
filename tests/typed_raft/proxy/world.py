"""The product's `Clients` on a cluster in virtual time."""

from collections import Counter
from random import Random

from client_failover.frames import ReplySplitter
from tests.conversations import busy
from tests.conversations.stage import ConversationStage, PlainClient


class World:
    """Three nodes and a proxy."""

    def __init__(self, timeout_s: float = 30.0) -> None:
        self.stage = ConversationStage(1, size=3)
        self.run = self.stage.cluster.run
        self.episode = busy.Episode(self.stage, Random(1), 4.0, Counter(), timeout_s)
        (self.proxy,) = self.episode.proxies
        self.clients = self.proxy.clients

    def ask(self, *words: str) -> bytes:
        self.stage.run_until(self.stage.cluster.leader)
        return PlainClient(self.stage, self.stage.leader().name).call(words)[0]

    def kill_all(self) -> None:
        for name in self.stage.cluster.nodes:
            self.stage.kill(name)

    def restart_all(self) -> None:
        for name in self.stage.cluster.nodes:
            self.stage.restart(name)
        self.run(8)


class Raw:
    """A client that sends bytes. It has had a reply, unless it is `new`."""

    def __init__(self, world: World, *, new: bool = False) -> None:
        self.replies, self.is_closed, splitter = [], False, ReplySplitter()
        self.connection = busy.Connection(
            world.proxy, lambda data: self.replies.extend(splitter.feed(data)), lambda: setattr(self, "is_closed", True)
        )
        self.send = self.connection.send
        if not new:
            self.send(b"SET n 0\r\n")
            world.run(2)
            assert self.replies.pop() == b"+OK\r\n"
