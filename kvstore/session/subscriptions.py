"""Who listens to which channels, among the clients of one node."""

from collections.abc import Iterable, Iterator
from typing import Final, NamedTuple

from kvstore.execution.glob import matcher


class Message(NamedTuple):
    """What a connection is to be told; `pattern` is the one that has matched, if it listens to patterns."""

    connection: int
    channel: str
    text: str
    pattern: str | None


class Subscriptions:
    """Connections by channel and by pattern, in the order in which they came."""

    def __init__(self) -> None:
        self._channels: Final[dict[str, dict[int, None]]] = {}
        self._patterns: Final[dict[str, dict[int, None]]] = {}

    def _of(self, kind: str) -> dict[str, dict[int, None]]:
        return self._patterns if kind == "p" else self._channels

    def add(self, connection: int, kind: str, name: str) -> bool:
        """It listens to a channel, or, where `kind` is `p`, to all whose names match a pattern; whether that is new."""
        subscribers = self._of(kind).setdefault(name, {})
        is_new = connection not in subscribers
        subscribers[connection] = None
        return is_new

    def remove(self, connection: int, kind: str, name: str) -> bool:
        """It does so no more; whether it did."""
        subscribers = self._of(kind).get(name, {})
        did = connection in subscribers
        subscribers.pop(connection, None)
        if did and not subscribers:
            del self._of(kind)[name]
        return did

    def forget(self, connection: int) -> None:
        """It listens to nothing any more."""
        for kind in "sp":
            for name in self.names(connection, kind):
                self.remove(connection, kind, name)

    def names(self, connection: int, kind: str) -> list[str]:
        """All that it listens to."""
        return [name for name, subscribers in self._of(kind).items() if connection in subscribers]

    def channels(self, pattern: str) -> list[str]:
        """Those to which anybody listens by their names."""
        matches = matcher(pattern)
        return [channel for channel in self._channels if matches(channel)]

    def count(self, channel: str) -> int:
        """So many listen to a channel by its name."""
        return len(self._channels.get(channel, ()))

    @property
    def patterns(self) -> int:
        """So many patterns are listened to."""
        return len(self._patterns)

    def told(self, messages: Iterable[tuple[str, str]]) -> Iterator[Message]:
        """Who is told what, of channels and texts."""
        for channel, text in messages:
            for connection in self._channels.get(channel, ()):
                yield Message(connection, channel, text, None)
            for pattern, subscribers in self._patterns.items():
                if matcher(pattern)(channel):
                    for connection in subscribers:
                        yield Message(connection, channel, text, pattern)
