"""Clients that replace a user's password again and again, and log in at any node with the old one and the new one."""

from collections.abc import Generator
from itertools import count
from random import Random
from typing import Final, TypeAlias

import hiredis

from messages.ids import NodeId
from simulator.virtual.redis.client import GIVES_UP_S, ClientEnvironment
from simulator.virtual.redis.connections import Connection
from simulator.virtual.world.world import World

CURRENT_USERS: Final = "a login gives access with the current password, and not with a retired one (docs/cluster.md)"

_REPLACE_EVERY_S: Final = 0.5

Exchange: TypeAlias = Generator[str, object]
"""A client's side of one connection: a generator that yields inline Redis commands and is sent the reply to each."""


class Logins:
    """Makes `rate` attempts a second while the scenario lasts, each on a new connection."""

    def __init__(self, clients: ClientEnvironment, rate: float, rng: Random) -> None:
        self._clients: Final = clients
        self._rate: Final = rate
        self._rng: Final = rng
        self._numbers: Final = count(1)
        self._acknowledged: Final[list[str]] = []
        """Passwords whose ACL SETUSER was acknowledged, in order; all but the last are retired."""
        self._in_doubt: Final[set[str]] = set()
        """Passwords that were sent and may yet take effect, or have done so without a reply."""
        self._is_replacing = False
        self._connections: Final[dict[int, Connection]] = {}
        self._world: World
        self._until = 0.0

    def begin(self, world: World) -> None:
        """Schedule the first attempts."""
        config = world.run.config
        self._world, self._until = world, config.start_wait + config.lifetime
        if self._rate:
            self._clients.later(config.start_wait, self._tick)

    @property
    def has_clients(self) -> bool:
        """True while an exchange runs. Each ends within `GIVES_UP_S`."""
        return bool(self._connections)

    def leave(self) -> None:
        """Stop, and close all connections."""
        self._until = 0.0
        for connection in self._connections.values():
            connection.reset()

    def _tick(self) -> None:
        if self._clients.now >= self._until:
            return
        self._clients.later(self._rng.expovariate(self._rate), self._tick)
        if not self._is_replacing and self._rng.random() * self._rate * _REPLACE_EVERY_S < 1:
            self.run(self._replace())
        elif len(self._acknowledged) > 1 and self._rng.random() < 0.7:
            self.run(self._try_retired(self._rng.choice(self._acknowledged[-4:-1])))
        elif self._acknowledged:
            self.run(self._try_current(self._acknowledged[-1]))

    def _replace(self) -> Exchange:
        password = f"p{next(self._numbers)}"
        self._is_replacing = True
        self._in_doubt.add(password)
        try:
            reply = yield f"ACL SETUSER guest on resetpass >{password} ~* +@all"
        finally:
            self._is_replacing = False
        if reply == b"OK":
            self._acknowledged.append(password)
        if reply == b"OK" or str(reply).startswith("UNAVAILABLE"):
            self._in_doubt.remove(password)

    def _try_retired(self, password: str) -> Exchange:
        """Log in with a retired password. A leaderless node may reply OK, for diagnostics, but must not serve data."""
        if (yield f"AUTH guest {password}") == b"OK" and isinstance((yield "DBSIZE"), int):
            self._report(f"a client logs in with {password}, which was replaced before, and reads data")

    def _try_current(self, password: str) -> Exchange:
        reply = yield f"AUTH guest {password}"
        if str(reply).startswith("WRONGPASS") and password == self._acknowledged[-1] and not self._in_doubt:
            self._report(f"the current password {password} is refused: {reply}")

    def _report(self, sentence: str) -> None:
        self._world.monitor.report(CURRENT_USERS, sentence, "answers")

    def run(self, exchange: Exchange, place: NodeId | None = None) -> None:
        """Run an exchange on a new connection to the node `place`, or to any."""
        reader = hiredis.Reader()

        def end() -> None:
            exchange.close()
            if connection is not None:
                self._connections.pop(connection.number, None)
                connection.reset()

        def on_data(piece: bytes | None) -> None:
            assert connection is not None
            if piece is None:
                end()
                return
            reader.feed(piece)
            if (reply := reader.gets()) is not False:
                try:
                    connection.send(f"{exchange.send(reply)}\r\n".encode())
                except StopIteration:
                    end()

        connection = self._clients.connect(on_data, 0.0, place)
        if connection is not None:
            self._connections[connection.number] = connection
            connection.send(f"{next(exchange)}\r\n".encode())
            self._clients.later(GIVES_UP_S, end)
