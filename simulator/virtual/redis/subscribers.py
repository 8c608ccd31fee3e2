"""Pub/sub subscribers, which must receive only published messages, each once and in log order."""

from collections.abc import Sequence
from typing import Final

import hiredis
from msgspec import UNSET

from messages.entry import Entry
from simulator.virtual.redis.client import ClientEnvironment
from simulator.virtual.redis.connections import Connection
from simulator.virtual.redis.workloads.random_ordered import CHANNEL

HEARD_IN_ORDER: Final = "who listens to a channel hears what was said there, in the order of the log, each once"

_AGAIN_S: Final = 0.1
_SUBSCRIBE: Final = b"SUBSCRIBE %b\r\n" % CHANNEL.encode()


class Subscriber:
    """A client that subscribes at a random node and reconnects on failure; each connection is checked separately."""

    def __init__(self, clients: ClientEnvironment) -> None:
        self._clients: Final = clients
        self._connection: Connection | None = None
        self._reader = hiredis.Reader()
        self._rows: Final[list[list[str]]] = []
        self._is_over = False

    def begin(self) -> None:
        """Connect to a random live node and subscribe, retrying until one is available."""
        if self._is_over:
            return
        self._connection = self._clients.connect(self._on_data, 0.0, None)
        if self._connection is None:
            self._clients.later(_AGAIN_S, self.begin)
            return
        self._reader = hiredis.Reader()
        self._rows.append([])
        self._connection.send(_SUBSCRIBE)

    def _on_data(self, piece: bytes | None) -> None:
        if piece is None:
            self._clients.later(_AGAIN_S, self.begin)
            return
        self._reader.feed(piece)
        while (said := self._reader.gets()) is not False:
            match said:
                case [b"message", _, bytes(text)]:
                    self._rows[-1].append(text.decode())
                case _:
                    pass

    def leave(self) -> None:
        """Close the connection and stop reconnecting."""
        self._is_over = True
        if self._connection is not None:
            self._connection.reset()

    def wrong(self, log: Sequence[Entry]) -> str | None:
        """Describe a message that was not published, out of order or skipped, or return None; all messages are
        unique.
        """
        said = [
            text
            for entry in log
            if entry.batch is not UNSET
            for name, text in entry.batch.changes
            if name.startswith("p/") and name.endswith(f"/{CHANNEL}")
        ]
        places = {text: place for place, text in enumerate(said)}
        for row in self._rows:
            last = -1
            for text in row:
                if places.get(text or "", -1) <= last:
                    return f"{text!r:.40} came after {said[last] if last >= 0 else None!r:.40}, unlike in the log"
                if 0 <= last < places[text] - 1:
                    return f"{said[last + 1]!r:.40} is missing between two messages that were received"
                last = places[text]
        return None
