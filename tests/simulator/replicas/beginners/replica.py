"""The base class of these replicas, which take messages and time and return messages, and a process to run one."""

import json
import select
import socket
import sys
import time
from random import Random

NOBODY = "FFFF"
EVERYBODY = "FFFF"
Message = dict[str, object]


class Replica:
    """A replica that knows all names; its outgoing messages collect in `outbox`.

    Times are seconds on any clock.
    """

    def __init__(self, name: str, others: list[str], rng: Random, now: float) -> None:
        self.name = name
        self.others = others
        self.rng = rng
        self.now = now
        self.leader = NOBODY
        self.outbox: list[bytes] = []
        self.due = now + 3600
        """When `tick` is to be called."""
        self.send(EVERYBODY, "hello")

    @property
    def majority(self) -> int:
        return (len(self.others) + 1) // 2 + 1

    def send(self, dst: object, kind: str, **fields: object) -> None:
        """Send one message."""
        message = {"src": self.name, "dst": dst, "leader": self.leader, "type": kind, **fields}
        self.outbox.append(json.dumps(message).encode())

    def answer(self, request: Message, kind: str, **fields: object) -> None:
        """Answer a client."""
        self.send(request["src"], kind, MID=request["MID"], **fields)

    def take(self, message: Message) -> None:
        """Deal with one message."""

    def tick(self) -> None:
        """Do what is due."""


def run(kind: type[Replica]) -> None:
    """Be one replica until this process is ended."""
    port, name, others = int(sys.argv[1]), sys.argv[2], sys.argv[3:]
    net = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    net.bind(("localhost", 0))
    replica = kind(name, others, Random(name), time.monotonic())
    while True:
        for payload in replica.outbox:
            net.sendto(payload, ("localhost", port))
        replica.outbox.clear()
        readable, _, _ = select.select([net], [], [], max(replica.due - time.monotonic(), 0))
        replica.now = time.monotonic()
        if readable:
            replica.take(json.loads(net.recv(65_535)))
        if replica.now >= replica.due:
            replica.tick()
