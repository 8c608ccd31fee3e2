"""A replica's simulated socket: a mailbox in which datagrams queue until the reader takes them as a batch."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from typing import Final

from actors.runtime.intake import DATAGRAMS_AT_ONCE
from actors.runtime.threads import Receives
from messages.codec import stamp_of
from messages.socket_reader import Datagrams
from simulator.virtual.world.process import Process


class Socket:
    """The receive buffer of a replica; a `buffers` event can limit it for datagrams from peers.

    Client requests are never dropped, as the simulator protocol guarantees.
    """

    def __init__(self, node: Process, name: str, reader: Receives[Datagrams]) -> None:
        self.node = node
        self.name = name
        self.needs_disk = False
        self.wakes_at = 0.0
        self.is_rested = False
        self._handle: Final = reader.on_receive
        self._waiting: Final[deque[bytes]] = deque()
        self._when_drained: Final[deque[Callable[[], None]]] = deque()
        self._is_ready = False

    def put(self, payload: bytes) -> None:
        """Queue a datagram, or drop it if the buffer is full."""
        world = self.node.world
        if world.disturbances.has_capacity(len(self._waiting), payload):
            self._waiting.append(payload)
            self._schedule()

    def when_drained(self, task: Callable[[], None]) -> None:
        """Run `task` once the reader has taken all queued datagrams."""
        self._when_drained.append(task)
        self._schedule()

    def _schedule(self) -> None:
        if not self._is_ready:
            self._is_ready = True
            self.node.world.ready.append(self)

    @property
    def told(self) -> int:
        """The number of queued actor messages: always 0, because everything comes from the network."""
        return 0

    def holds(self, kind: type[object]) -> bool:
        """Return True only for `bytes`: a socket holds datagrams and no actor messages."""
        return kind is bytes

    def begins_with(self, kind: type[object]) -> bool:
        """Return True only for `bytes`: the oldest item is a datagram, never an actor message."""
        return kind is bytes

    def take(self) -> None:
        """Pass the queued datagrams to the reader, up to the same batch limit as on a real node."""
        waiting, node = self._waiting, self.node
        payloads = tuple([waiting.popleft() for _ in range(min(len(waiting), DATAGRAMS_AT_ONCE))])
        self._is_ready = bool(waiting)
        if waiting:
            node.world.ready.append(self)
        stamps = tuple(map(stamp_of, payloads))
        node.clock.heard(stamps)
        if payloads:
            self._handle(Datagrams(payloads=payloads, at=node.now(), stamps=stamps))
        while self._when_drained and not waiting:
            self._when_drained.popleft()()
