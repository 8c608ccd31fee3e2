"""A relay between the nodes of a cluster on loopback, whose ways can be cut one by one; a process of its own.

    python -m benchmarks.relay ADVERTISED=LISTENING [...]

Both are ports of 127.0.0.1, a pair for each node: others are told the first one (`--address`), and the node listens at
the second one (`--listen`). Each connection between nodes carries messages one way only, and its first frame says whose
they are; so the way from one node to another can be cut, and the way back not.

It reads from its input how a way is to be, a line each: `FROM TO HOW`, with the advertised ports of both nodes.

| HOW | What becomes of connections, old and new |
|---|---|
| `open` | all is passed on, also what was held back |
| `closed` | each is closed, behind a part of what comes next, and so mostly in the midst of a frame |
| `stalled` | each stays, or is accepted, and nothing passes |

It answers with an empty line when it is ready, and when a way is as it should be; it ends with its input.
"""

import asyncio
import sys
from collections import defaultdict
from functools import partial
from random import Random
from typing import Final, Literal, TypeAlias, get_args

from server.net.address import Address
from server.net.errors import ClusterError
from server.net.hello import Backup, FirstFrame, Link, greeting_from

LinkState: TypeAlias = Literal["open", "closed", "stalled"]
LINK_STATES: Final[tuple[LinkState, ...]] = get_args(LinkState)

CLOSE_DELAY_S: Final = 0.15
"""Who says nothing for so long, once the way is closed, is cut off between two frames."""

HOST: Final = "127.0.0.1"


class RelayLink:
    """From one node to another: how it is, and the connections that use it."""

    def __init__(self) -> None:
        self.state: LinkState = "open"
        self.used: Final[set[RelayedConnection]] = set()

    def set_state(self, state: LinkState) -> None:
        """Treat all connections so, and those that come."""
        self.state = state
        for connection in tuple(self.used):
            connection.apply_state()


class Side(asyncio.Protocol):
    """One side of a connection through the relay: the one that was accepted, or the one that was dialled for it."""

    transport: asyncio.Transport
    other: "Side | None" = None

    def __init__(self, connection: "RelayedConnection") -> None:
        self._connection: Final = connection
        self._is_writable = True

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """It is there."""
        assert isinstance(transport, asyncio.Transport)
        self.transport = transport

    def data_received(self, data: bytes) -> None:
        """Something is to be passed on."""
        self._connection.take(self, data)

    def connection_lost(self, exc: Exception | None) -> None:
        """One side has gone, and so the other one goes, too."""
        del exc
        self._connection.end()

    def pause_writing(self) -> None:
        """It takes less than the other side sends."""
        self._is_writable = False
        self._connection.apply_state()

    def resume_writing(self) -> None:
        """It has caught up."""
        self._is_writable = True
        self._connection.apply_state()

    def watch(self, *, passes: bool) -> None:
        """Read only while the way is open, and the other side takes what comes."""
        if passes and (self.other is None or self.other._is_writable):  # another one of the same class
            self.transport.resume_reading()
        else:
            self.transport.pause_reading()


class RelayedConnection:
    """A connection to one node, from another one, or from a client; all of a way are treated alike."""

    def __init__(
        self, links: defaultdict[tuple[int, int], RelayLink], advertised: int, listening: int, random: Random
    ) -> None:
        self.downstream: Final = Side(self)
        self._upstream: Side | None = None
        self._links: Final = links
        self._advertised: Final = advertised
        self._listening: Final = listening
        self._random: Final = random
        self._first: Final = FirstFrame()
        self._begin = b""
        self._way: RelayLink | None = None
        self._connecting: asyncio.Task[None] | None = None

    def take(self, end: Side, data: bytes) -> None:
        """Pass `data` on; or a part of it, when the way is closed."""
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
                end.other.transport.write(data)

    def _sender(self, data: bytes) -> int | None:
        """The advertised port of who has dialled, once it is known; 0 when it is no node."""
        try:
            payload = self._first.receive(data)
            if payload is None:
                return None
            greeting = greeting_from(payload)
        except ClusterError:
            return 0
        if isinstance(greeting, Backup):
            return 0
        return Address.parse(greeting.sender.address if isinstance(greeting, Link) else greeting.address).port

    def apply_state(self) -> None:
        """Do what the way demands now."""
        if self._way is None:
            return
        if self._way.state == "closed":
            asyncio.get_running_loop().call_later(CLOSE_DELAY_S if self._upstream else 0, self.end)
        elif self._way.state == "open" and self._connecting is None:
            self._connecting = asyncio.ensure_future(self._connect())
        for end in filter(None, (self.downstream, self._upstream)):
            end.watch(passes=self._way.state != "stalled" and self._upstream is not None)

    async def _connect(self) -> None:
        """Dial the node itself; who has dialled is not read meanwhile."""
        try:
            await asyncio.get_running_loop().create_connection(self._dial, HOST, self._listening)
        except OSError:
            self.end()

    def _dial(self) -> Side:
        return _UpstreamSide(self)

    def joined(self, end: Side) -> None:
        """The node has accepted: it hears now what was said first."""
        self._upstream = end
        end.other, self.downstream.other = self.downstream, end
        end.transport.write(self._begin)
        self.apply_state()

    def end(self) -> None:
        """Close both sides; what was passed on already still arrives."""
        if self._way is not None:
            self._way.used.discard(self)
        for end in filter(None, (self.downstream, self._upstream)):
            end.transport.close()


class _UpstreamSide(Side):
    """The side of the node."""

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """It has accepted."""
        super().connection_made(transport)
        self._connection.joined(self)


def _accept(links: defaultdict[tuple[int, int], RelayLink], random: Random, advertised: int, listening: int) -> Side:
    return RelayedConnection(links, advertised, listening, random).downstream


async def main(pairs: list[str]) -> None:
    """Relay until the input ends."""
    loop, random = asyncio.get_running_loop(), Random(1)
    links: defaultdict[tuple[int, int], RelayLink] = defaultdict(RelayLink)
    for pair in pairs:
        advertised, listening = map(int, pair.split("="))
        accept = partial(_accept, links, random, advertised, listening)
        await loop.create_server(accept, HOST, advertised, backlog=1024)
    print(flush=True)
    while line := await asyncio.to_thread(sys.stdin.readline):
        sender, receiver, state = line.split()
        links[int(sender), int(receiver)].set_state(next(each for each in LINK_STATES if each == state))
        print(flush=True)


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1:]))
