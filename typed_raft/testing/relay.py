"""A TCP relay between the nodes of a loopback cluster, which can cut each directed link separately.

    python -m typed_raft.testing.relay ADVERTISED=LISTENING [...]

Each argument is one node's pair of ports on 127.0.0.1: the one advertised to its peers (`--address`), and the one on
which it listens (`--listen`). A peer connection carries messages in one direction only, and its first frame identifies
the sender, so a link can be cut without affecting the reverse direction.

Commands are read from stdin, one per line: `FROM TO STATE`, with the advertised ports of the two nodes. FROM is 0
for the clients.

| STATE | Effect on existing and new connections |
|---|---|
| `open` | all data is forwarded, including data held back earlier |
| `closed` | each is closed after a random prefix of its next data, usually in the middle of a frame |
| `stalled` | each stays open or is accepted, but no data is forwarded |

`PORT refusing` closes an advertised port, like that of a node that is down, and `PORT accepting` opens it again.
`FROM TO delay MS` delays the data on a link by that many milliseconds.

The relay prints an empty line when it is ready and after each command, and exits at the end of its input.
"""

import asyncio
import sys
from collections import defaultdict, deque
from functools import partial
from random import Random
from typing import Final, get_args

from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from protocol.net.hello import BackupRequest, HelloReader, LinkRequest, decode_hello
from typed_raft.driver.resolver import connect_by_name
from typed_raft.launcher.ports import HOST
from typed_raft.testing.links import CLIENTS, LinkState

LINK_STATES: Final[tuple[LinkState, ...]] = get_args(LinkState)

CLOSE_DELAY_S: Final = 0.15
"""Seconds after a link is set to `closed` at which a connection that has sent no data is closed too. Unlike an active
one, it ends between two frames.
"""


class RelayLink:
    """A directed link between two nodes: its state and the connections that use it."""

    def __init__(self) -> None:
        self.state: LinkState = "open"
        self.delay_s = 0.0
        self.used: Final[set[RelayedConnection]] = set()

    def set_state(self, state: LinkState) -> None:
        """Set the link's state, for existing and future connections."""
        self.state = state
        for connection in tuple(self.used):
            connection.apply_state()


class Side(asyncio.Protocol):
    """One socket of a relayed connection: the accepted (downstream) one, or the one to the node (upstream)."""

    transport: asyncio.Transport
    other: Side | None = None

    def __init__(self, connection: RelayedConnection) -> None:
        self._connection: Final = connection
        self._is_writable = True
        self._delayed: Final[deque[bytes]] = deque()

    def write(self, data: bytes, delay_s: float) -> None:
        """Write `data` after about `delay_s`, and after all earlier data."""
        if delay_s or self._delayed:
            self._delayed.append(data)
            asyncio.get_running_loop().call_later(delay_s, lambda: self.transport.write(self._delayed.popleft()))
        else:
            self.transport.write(data)

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Store the transport."""
        assert isinstance(transport, asyncio.Transport)
        self.transport = transport

    def data_received(self, data: bytes) -> None:
        """Hand received data to the relayed connection for forwarding."""
        self._connection.take(self, data)

    def connection_lost(self, exc: Exception | None) -> None:
        """Close the other side as well."""
        del exc
        self._connection.end()

    def pause_writing(self) -> None:
        """Apply backpressure: stop reading from the other side while this side's write buffer is full."""
        self._is_writable = False
        self._connection.apply_state()

    def resume_writing(self) -> None:
        """Resume reading from the other side, because this side's write buffer has drained."""
        self._is_writable = True
        self._connection.apply_state()

    def watch(self, *, passes: bool) -> None:
        """Pause or resume reading: read only if data `passes` the link and the other side is writable."""
        if passes and (self.other is None or self.other._is_writable):  # another one of the same class
            self.transport.resume_reading()
        else:
            self.transport.pause_reading()


class RelayedConnection:
    """A connection from a peer or a client to a node. It follows the state of its link."""

    def __init__(
        self, links: defaultdict[tuple[int, int], RelayLink], advertised: int, listening: int, random: Random
    ) -> None:
        self.downstream: Final = Side(self)
        self._upstream: Side | None = None
        self._links: Final = links
        self._advertised: Final = advertised
        self._listening: Final = listening
        self._random: Final = random
        self._first: Final = HelloReader()
        self._begin = b""
        self._way: RelayLink | None = None
        self._connecting: asyncio.Task[None] | None = None

    def take(self, end: Side, data: bytes) -> None:
        """Forward data to the other side. On a closed link, forward only a random prefix and then disconnect."""
        if self._way is None:
            self._begin += data
            if (sender := self._sender(data)) is not None:
                self._way = self._links[sender, self._advertised]
                self._way.used.add(self)
                self.apply_state()
        elif end.other is not None:
            if self._way.state == "closed":
                end.other.transport.write(data[: self._random.randrange(len(data) + 1)])
                self.end()
            else:
                end.other.write(data, self._way.delay_s)

    def _sender(self, data: bytes) -> int | None:
        """Return the sender's advertised port, `CLIENTS` if it is no node, or None until its hello is complete."""
        try:
            payload = self._first.receive(data)
            if payload is None:
                return None
            greeting = decode_hello(payload)
        except ClusterError:
            return CLIENTS
        if isinstance(greeting, BackupRequest):
            return CLIENTS
        return HostPort.parse(greeting.sender.address if isinstance(greeting, LinkRequest) else greeting.address).port

    def apply_state(self) -> None:
        """Close, pause or resume this connection according to the current state of its link."""
        if self._way is None:
            return
        if self._way.state == "closed":
            asyncio.get_running_loop().call_later(CLOSE_DELAY_S if self._upstream else 0, self.end)
        elif self._way.state == "open" and self._connecting is None:
            self._connecting = asyncio.ensure_future(self._connect())
        for end in filter(None, (self.downstream, self._upstream)):
            end.watch(passes=self._way.state != "stalled" and self._upstream is not None)

    async def _connect(self) -> None:
        """Connect to the node's listening port. The downstream side is not read meanwhile."""
        try:
            opener = partial(asyncio.get_running_loop().create_connection, self._dial)
            await connect_by_name(opener, (HOST, self._listening), None)
        except OSError:
            self.end()

    def _dial(self) -> Side:
        return _UpstreamSide(self)

    def joined(self, end: Side) -> None:
        """Attach the upstream side once the node has accepted, and forward the buffered first bytes."""
        self._upstream = end
        end.other, self.downstream.other = self.downstream, end
        end.transport.write(self._begin)
        self.apply_state()

    def end(self) -> None:
        """Close both sides; data already forwarded is still delivered."""
        if self._way is not None:
            self._way.used.discard(self)
        for end in filter(None, (self.downstream, self._upstream)):
            end.transport.close()


class _UpstreamSide(Side):
    """The relay's socket to the destination node."""

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Attach this socket to its relayed connection."""
        super().connection_made(transport)
        self._connection.joined(self)


def _accept(links: defaultdict[tuple[int, int], RelayLink], random: Random, advertised: int, listening: int) -> Side:
    return RelayedConnection(links, advertised, listening, random).downstream


async def main(pairs: list[str]) -> None:
    """Run the relay and apply commands from stdin until it is closed."""
    loop, random = asyncio.get_running_loop(), Random(1)
    links: defaultdict[tuple[int, int], RelayLink] = defaultdict(RelayLink)
    listening = {int(advertised): int(port) for advertised, port in (pair.split("=") for pair in pairs)}

    async def serve(port: int) -> asyncio.Server:
        return await loop.create_server(
            partial(_accept, links, random, port, listening[port]), HOST, port, backlog=1024
        )

    servers = {port: await serve(port) for port in listening}
    print(flush=True)
    while line := await asyncio.to_thread(sys.stdin.readline):
        match line.split():
            case [port, "refusing"]:
                servers[int(port)].close()
            case [port, "accepting"]:
                servers[int(port)].close()
                servers[int(port)] = await serve(int(port))
            case [sender, receiver, "delay", milliseconds]:
                links[int(sender), int(receiver)].delay_s = int(milliseconds) / 1000
            case words:
                sender, receiver, state = words
                links[int(sender), int(receiver)].set_state(next(each for each in LINK_STATES if each == state))
        print(flush=True)


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1:]))
