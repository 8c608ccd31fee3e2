"""A simulated client with the ordinary workloads, on a resumable connection."""

from __future__ import annotations

import math
from typing import Final

from msgspec.structs import replace

from simulator.scenarios.config import Redis
from simulator.virtual.redis.client import Client
from simulator.virtual.redis.resumable.application_socket import ApplicationSocket
from simulator.virtual.redis.resumable.pool import ResumablePool
from simulator.virtual.redis.transcript import Transcript

_LEAVES: Final = 0.2
"""The rate at which the application itself disconnects, relative to the rate at which connections to nodes break."""


class ResumableClient(Client):
    """A client that leaves failovers to the client core, and has no timeout of its own."""

    _socket: ApplicationSocket

    def __init__(self, name: str, pool: ResumablePool, options: Redis) -> None:
        super().__init__(name, pool.clients, replace(options, breaks=options.breaks * _LEAVES), pool.rng)
        self._pool: Final = pool

    @property
    def place(self) -> str | None:
        """The id of the node that the core is connected to; None if there is none."""
        return None if self._connection is None or self._socket.link is None else self._socket.link.name

    def _connect(self) -> tuple[ApplicationSocket, Transcript]:
        socket = self._socket = self._pool.open(self.name, self._on_data, self._pause_s)
        transcript = self._clients.transcript(self.name, None)  # without a node, it leaves errors to the socket's check
        transcript.has_moved_since = lambda at: socket.moved_at >= at
        transcript.executed_by = lambda at: next((each for each in socket.resolved_at if each > at), math.inf)
        return socket, transcript

    def _wait(self) -> None:
        """Set no timeouts: the socket checks how long a request waits."""
