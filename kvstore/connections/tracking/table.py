"""The tracking table of one node: the keys that its clients may have cached, and the prefixes of BCAST clients."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from itertools import islice
from typing import Final, Literal, TypeAlias

from kvstore.execution.prefix_index import PrefixIndex

Mode: TypeAlias = Literal["", "bcast", "optin", "optout"]

MAX_KEYS: Final = "tracking-table-max-keys"
_MAX_KEYS_DEFAULT: Final = 1_000_000

TABLE_BYTES_MAX: Final = 64 * 2**20
"""Maximum estimated memory of the tracked keys, in bytes. It also applies if `tracking-table-max-keys` is 0."""
_KEY_BYTES: Final = 340
_ITEM_BYTES: Final = 70
"""Estimated memory of a key beyond its characters, and of each client that has read it."""
_EVICTED_TOGETHER: Final = 1000
"""Number of keys in the table for each key that an eviction removes beyond the necessary ones."""
OUTDATED_AT_ONCE: Final = 2000
"""Maximum number of outdated keys that one tick invalidates. More would delay the node's other clients."""


@dataclass(slots=True, kw_only=True, eq=False)
class Tracking:
    """The options and the state of one client that has sent CLIENT TRACKING ON."""

    mode: Mode = ""
    is_noloop: bool = False
    redirect: int = 0
    """The ID of the client that gets the invalidation messages; 0 for the client itself."""
    prefixes: list[str] = field(default_factory=list)
    has_caching: bool = False
    """True from CLIENT CACHING until the end of the next command or transaction."""
    is_redirect_broken: bool = False
    began_after: int = 0
    """A log index that was committed before the tracking began. A follower may apply it later."""
    login: tuple[str, str | None] | None = None
    """For BCAST: the user and its ACL rules, which have decided on the keys in the messages so far."""

    @property
    def tracks_reads(self) -> bool:
        """True if the client may cache the replies to its next command."""
        return self.has_caching if self.mode == "optin" else not self.has_caching


class TrackingTable:
    """The tracking clients of a node, by ID. As in Redis, a key is tracked by its name, whatever its database.

    The keys of a client that stops tracking stay until they change or are evicted, or until the last client stops.
    """

    def __init__(self) -> None:
        self.clients: Final[dict[int, Tracking]] = {}
        self.max_keys = _MAX_KEYS_DEFAULT
        self.committed = self._stale_until = 0
        """The highest log index that is known to be committed, now and at the latest stale read."""
        self.on_activity: Callable[[], None] = lambda: None
        """The function to call when the first client has started tracking, and when the last has stopped."""
        self._readers: Final[dict[str, dict[int, int]]] = {}
        """By key, oldest first: its readers, each with the earliest log index that a cached reply may reflect."""
        self._items = self._characters = 0
        self._outdated = 0
        """At least the number of the oldest keys that may have changed without a report of their names."""
        self.listeners: Final[dict[str, dict[int, None]]] = {}
        """By prefix, the BCAST clients that have it."""
        self._prefixes: Final = PrefixIndex[str]()

    def start(self, client: int, tracking: Tracking, prefixes: Iterable[str]) -> None:
        """Add a client unless it is tracking already, and add to its prefixes."""
        was_active, self.clients[client] = bool(self.clients), tracking
        for prefix in prefixes:
            if prefix not in tracking.prefixes:
                tracking.prefixes.append(prefix)
                self._prefixes.add(prefix, prefix)
                self.listeners.setdefault(prefix, {})[client] = None
        if not was_active:
            self.on_activity()

    def stop(self, client: int) -> None:
        """Remove a client, if it is tracking."""
        if (tracking := self.clients.pop(client, None)) is None:
            return
        for prefix in tracking.prefixes:
            del self.listeners[prefix][client]
            if not self.listeners[prefix]:
                del self.listeners[prefix]
                self._prefixes.remove(prefix, prefix)
        if not self.clients:
            self.clear()
            self.on_activity()

    def add(self, key: str, client: int, index: int) -> None:
        """Record that a client has read a key in the state after log entry `index`."""
        readers = self._readers.get(key)
        if readers is None:
            readers = self._readers[key] = {}
            self._characters += len(key)
        self._items += client not in readers
        readers[client] = min(index, readers.get(client, index))

    def take_readers(self, key: str, before: float, keep: int | None = None) -> list[int]:
        """Remove and return the clients, other than `keep`, that have read a key before the log entry `before`."""
        readers = self._readers.get(key)
        if readers is None:
            return []
        taken = [client for client, index in readers.items() if index < before and client != keep]
        for client in taken:
            del readers[client]
        self._items -= len(taken)
        if not readers:
            del self._readers[key]
            self._characters -= len(key)
        return taken

    def note_committed(self, index: int) -> None:
        """Note the highest log index that a leader has reported."""
        self.committed = index

    def note_stale_read(self) -> None:
        """Record a read of this node's own state, which may put a value into a cache that is already overwritten."""
        self._stale_until = self.committed

    def listeners_of(self, prefix: str, index: float) -> list[int]:
        """Return the BCAST clients with this prefix that may have cached a value from before log entry `index`."""
        return [
            each for each in self.listeners[prefix] if not self._stale_until < index <= self.clients[each].began_after
        ]

    def prefixes_of(self, key: str) -> list[str]:
        """Return those prefixes of a key that have listeners."""
        return self._prefixes.find(key)

    def excess(self) -> list[str]:
        """Return the oldest keys while the table exceeds a limit; none if it does not."""
        count = len(self._readers)
        too_many = count - self.max_keys if self.max_keys else 0
        if too_many <= 0 and count * _KEY_BYTES + self._items * _ITEM_BYTES + self._characters <= TABLE_BYTES_MAX:
            return []
        return list(islice(self._readers, max(too_many, 1) + count // _EVICTED_TOGETHER))

    def note_all_outdated(self) -> None:
        """Record that any of the keys may have changed."""
        self._outdated = len(self._readers)

    def next_outdated(self) -> list[str]:
        """Return the next portion of the outdated keys. The caller must take all their readers."""
        count = min(self._outdated, OUTDATED_AT_ONCE)
        self._outdated -= count
        return list(islice(self._readers, count))

    def clear(self) -> None:
        """Forget all keys."""
        self._readers.clear()
        self._items = self._characters = self._outdated = 0

    def stats(self) -> dict[str, int]:
        """Return the table's fields of INFO."""
        return {
            "tracking_total_keys": len(self._readers),
            "tracking_total_items": self._items,
            "tracking_total_prefixes": len(self.listeners),
        }
