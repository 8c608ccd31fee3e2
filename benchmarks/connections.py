"""Cost of client connections to a node: memory while idle, and core thread time per request.

The clients run in another process. Each connection has a session, as in a node; requests are read from the sockets and
delivered to a stub gateway that only counts them. The time is the CPU time of that thread, so it excludes the clients
and any other load on the machine.
"""

import multiprocessing
import resource
import socket
import time
from multiprocessing.connection import Connection
from pathlib import Path
from typing import Final

from actors.runtime.clock import now
from actors.runtime.logical_clock import LogicalClock
from benchmarks.support.command_line import benchmark_parser
from kvstore.session.node_port import StubNode
from kvstore.session.session import Session
from messages.gateway import Connected, Received, Traffic
from messages.ids import NodeId
from server.net.address import HostPort
from server.net.clients import ClientLimits
from server.peers.identity import Identity
from server.peers.transport import Network
from trail import audit_log

REQUEST: Final = b"*3\r\n$3\r\nSET\r\n$3\r\nkey\r\n$5\r\nvalue\r\n"
BUSY: Final = 256
"""The number of connections that send requests; the others stay idle."""

ROUNDS: Final = 200


class Gateway:
    """Stub gateway that creates a session for each connection and counts requests."""

    def __init__(self) -> None:
        self.sessions: Final[dict[int, Session]] = {}
        self.requests = 0
        self._node: Final = StubNode()

    def tell(self, message: Traffic, /) -> None:
        """Handle a batch of client connection events."""
        for event in message.events:
            match event:
                case Connected():
                    self.sessions[event.connection] = Session(id=event.connection, node=self._node)
                case Received():
                    self.requests += len(event.data) // len(REQUEST)
                case _:
                    pass


def clients(port: int, number: int, turns: Connection) -> None:
    """Open `number` connections; then, for each count received from the pipe, send that many requests on each
    busy one.
    """
    streams = [socket.create_connection(("127.0.0.1", port)) for _ in range(number)]
    for stream in streams:
        stream.sendall(REQUEST)
    while pipelined := turns.recv():
        for stream in streams[:BUSY]:
            stream.sendall(REQUEST * pipelined)


class Node:
    """A node's network layer with the stub gateway, polled in the same way as by the core thread."""

    def __init__(self, listener: socket.socket, clients_max: int) -> None:
        me, address = NodeId("0001"), HostPort(host="127.0.0.1", port=listener.getsockname()[1])
        self.gateway: Final = Gateway()
        self._network: Final = Network(
            identity=Identity(cluster="benchmark", node=me, members={me: address}, disks={me: "disk"}),
            address=address,
            listener=listener,
            clock=LogicalClock(),
            audit=audit_log(lambda _: None, node=me, clock=now, logical_clock=lambda: 0, level="off"),
            log=print,
            limits=ClientLimits(clients_max=clients_max),
        )
        self._network.clients = self.gateway

    def serve(self, requests: int) -> float:
        """Poll until `requests` more requests have arrived, and return this thread's CPU time in seconds."""
        end, began = self.gateway.requests + requests, time.thread_time()
        while self.gateway.requests < end:
            if self._network.look() or self._network.wait():
                self._network.deliver()
        return time.thread_time() - began


def resident_bytes() -> int:
    """Return the resident memory of this process."""
    return int(Path("/proc/self/statm").read_text().split()[1]) * resource.getpagesize()


def main() -> None:
    """Run the benchmark and print the results."""
    parser = benchmark_parser("connections", __doc__)
    parser.add_argument("--count", type=int, default=10_000, help="number of idle connections (default: 10,000)")
    number = max(BUSY, parser.parse_args().count)
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    with socket.create_server(("127.0.0.1", 0), backlog=1024) as listener:
        node = Node(listener, number)
        turns, theirs = multiprocessing.Pipe()
        other = multiprocessing.Process(target=clients, args=(listener.getsockname()[1], number, theirs), daemon=True)
        before = resident_bytes()
        other.start()
        node.serve(number)
        print(f"{number} idle connections: {(resident_bytes() - before) / 1e6:.0f} MB")
        for pipelined in (1, 16):
            worked_s = 0.0
            for _ in range(ROUNDS):
                turns.send(pipelined)
                worked_s += node.serve(BUSY * pipelined)
            rate = ROUNDS * BUSY * pipelined / worked_s
            print(f"pipeline {pipelined} on {BUSY} connections: {rate:,.0f} requests per CPU second")
        turns.send(0)
        other.join()


if __name__ == "__main__":
    main()
