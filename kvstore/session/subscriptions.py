"""The pub/sub subscriptions of one node's clients."""

from collections.abc import Iterable, Iterator
from typing import Final, NamedTuple

from kvstore.execution.glob import matcher


class Message(NamedTuple):
    """A pub/sub message for one connection; `pattern` is the pattern that matched, or None for a channel
    subscription.
    """

    connection: int
    channel: str
    text: str
    pattern: str | None


class Subscriptions:
    """Subscribed connections by channel and by pattern, in order of subscription."""

    def __init__(self) -> None:
        self._channels: Final[dict[str, dict[int, None]]] = {}
        self._patterns: Final[dict[str, dict[int, None]]] = {}

    def _of(self, kind: str) -> dict[str, dict[int, None]]:
        return self._patterns if kind == "p" else self._channels

    def add(self, connection: int, kind: str, name: str) -> bool:
        """Subscribe a connection to a channel, or to a pattern if `kind` is `p`; return True if the subscription is
        new.
        """
        subscribers = self._of(kind).setdefault(name, {})
        is_new = connection not in subscribers
        subscribers[connection] = None
        return is_new

    def remove(self, connection: int, kind: str, name: str) -> bool:
        """Unsubscribe a connection from a channel or pattern; return True if it was subscribed."""
        subscribers = self._of(kind).get(name, {})
        did = connection in subscribers
        subscribers.pop(connection, None)
        if did and not subscribers:
            del self._of(kind)[name]
        return did

    def forget(self, connection: int) -> None:
        """Remove all subscriptions of a connection."""
        for kind in "sp":
            for name in self.names(connection, kind):
                self.remove(connection, kind, name)

    def names(self, connection: int, kind: str) -> list[str]:
        """Return the channels that a connection is subscribed to, or its patterns if `kind` is `p`."""
        return [name for name, subscribers in self._of(kind).items() if connection in subscribers]

    def channels(self, pattern: str) -> list[str]:
        """Return the channels that match `pattern` and have a subscriber, not counting pattern subscriptions."""
        matches = matcher(pattern)
        return [channel for channel in self._channels if matches(channel)]

    def count(self, channel: str) -> int:
        """Return the number of subscribers of a channel, not counting pattern subscriptions."""
        return len(self._channels.get(channel, ()))

    @property
    def patterns(self) -> int:
        """Number of distinct patterns that have a subscriber."""
        return len(self._patterns)

    def told(self, messages: Iterable[tuple[str, str]]) -> Iterator[Message]:
        """Yield a `Message` for each subscription that matches one of the published (channel, text) pairs."""
        for channel, text in messages:
            for connection in self._channels.get(channel, ()):
                yield Message(connection, channel, text, None)
            for pattern, subscribers in self._patterns.items():
                if matcher(pattern)(channel):
                    for connection in subscribers:
                        yield Message(connection, channel, text, pattern)
