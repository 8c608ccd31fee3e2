"""A transport for the client core, with a node that the test plays."""

from client_failover.connection import ResumableConnection
from client_failover.nodes import NodeList


class ScriptedTransport:
    """A transport whose node is played by the test."""

    def __init__(self, timeout_s: float = 10.0) -> None:
        self.addresses, self.sent, self.delivered = [], [], []
        self.connect, self.send, self.deliver = self.addresses.append, self.sent.append, self.delivered.append
        self.disconnect = self.close = lambda *_: None
        self.core = ResumableConnection(self, NodeList([("a", 1), ("b", 1)]), 0.0, timeout_s=timeout_s)


ATTACHED = b"+OK\r\n$2\r\nid\r\n$7\r\na:1 b:1\r\n"
