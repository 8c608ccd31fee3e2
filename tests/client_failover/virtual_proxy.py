"""A proxy's shared connections, on a cluster in virtual time."""

from client_failover.nodes import NodeList
from client_failover.sharing import shared
from tests.conversations.proxy import ProxyClient, StageProxy
from tests.conversations.stage import ConversationStage, PlainClient


class Setup:
    """Three nodes, and a proxy that starts at a follower."""

    def __init__(self, **options) -> None:
        self.stage = ConversationStage(1, size=3)
        self.run = self.stage.cluster.run
        names = [*self.stage.followers, self.stage.leader().name]
        self.proxy = StageProxy(self.stage, NodeList((name, 7001) for name in names), 5.0, **options)
        self.operator = PlainClient(self.stage, names[0])

    def clients(self, count: int, *lines: str) -> list[ProxyClient]:
        clients = [ProxyClient(self.proxy) for _ in range(count)]
        for line in lines or ("PING",):
            self.each(clients, line)
        return clients

    def each(self, clients, line: str) -> list[bytes]:
        for number, client in enumerate(clients):
            client.submit(line.format(number))
        return [client.take(1)[0] for client in clients]

    def operate(self, line: str) -> bytes:
        reply = self.operator.call(line.split())[0]
        self.run(0.5)
        return reply

    @property
    def shared_sockets(self) -> list:
        return [each for each in self.proxy.sockets if each.sent and shared.NAME.encode() in each.sent[0]]

    def sent(self, word: bytes) -> int:
        return sum(data.count(word) for socket in self.proxy.sockets for data in socket.sent)
