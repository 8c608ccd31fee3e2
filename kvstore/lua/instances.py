"""The instances of a leader's function libraries, which keep their variables from one call to the next, as in Redis.

Variables are neither replicated nor rolled back. So an instance is discarded whenever it may disagree with the keys:
when its leader's term ends, when one of its calls is undone, and when a call of its library runs elsewhere. The next
call runs the library's code again.

Each instance has its own interpreter, so that its memory is known. An interpreter takes 350 kB, so beyond
`INTERPRETERS_MAX` the instances share them. An instance depends only on the calls that it has completed, which a replay
repeats.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from typing import Final

from kvstore.lua.engine import Engine

INTERPRETERS_MAX: Final = 32

INSTANCES_BYTES_MAX: Final = 16 * 2**20
"""Maximum memory in bytes that all interpreters can rely on between calls, beyond `OWN_BYTES` for each.

It is low because a cache that only grows stays near it. Such a cache also slows down each call: the time is checked
more often, and Lua 5.1 hashes only some characters of a long string, so that similar strings collide.
"""

_COLLECT_AT: Final = 1.25
"""The multiple of that maximum at which garbage is collected. At 1, libraries near it would collect in each call."""

OWN_BYTES: Final = 1_000_000
"""The memory that each interpreter has for itself. The instances in one that needs no more are never evicted."""


class LibraryInstances:
    """The instances by the digests of their libraries.

    `on_eviction` gets the digest of an evicted one, and the size of its interpreter.
    """

    def __init__(self, on_eviction: Callable[[str, int], object] = lambda *_: None) -> None:
        self._on_eviction: Final = on_eviction
        self._engines: Final[dict[str, Engine]] = {}
        self._sizes: Final[dict[Engine, int]] = {}
        """The bytes of each interpreter beyond `OWN_BYTES`. A small one stays without instances, to be used again."""
        self.bytes = 0
        """The memory that counts towards `INSTANCES_BYTES_MAX`."""

    def engine(self, digest: str, version: str) -> Engine:
        """Return the engine of a library's instance. A new instance gets the one with the fewest instances."""
        if digest not in self._engines:
            counts = Counter(self._engines.values())
            if len(counts) == len(self._sizes) < INTERPRETERS_MAX:
                self._sizes[Engine(version, keeps_library=True)] = 0
            self._engines[digest] = min(self._sizes, key=counts.__getitem__)
        return self._engines[digest]

    def measure(self, digest: str) -> list[tuple[str, int]]:
        """Note an interpreter's size after a call. Return the instances to evict, with the sizes of their interpreters.

        They are those of the largest interpreters, while all together are too large.
        """
        self._note_size(self._engines[digest])
        if self.bytes <= INSTANCES_BYTES_MAX * _COLLECT_AT:
            return []
        for engine in [engine for engine, size in self._sizes.items() if size]:
            engine.collect_garbage()  # such as large arguments and replies, for which no library may be evicted
            self._note_size(engine)
        excess, evicted = self.bytes - INSTANCES_BYTES_MAX, list[tuple[str, int]]()
        for largest, size in Counter(self._sizes).most_common():
            if excess > 0:
                evicted += [(each, size + OWN_BYTES) for each, engine in self._engines.items() if engine is largest]
                excess -= size
        return evicted

    def evict(self, evicted: Sequence[tuple[str, int]]) -> None:
        """Discard instances for lack of memory, and report each with the size of its interpreter."""
        for digest, size in evicted:
            self._on_eviction(digest, size)
        self.discard(digest for digest, _ in evicted)

    def discard(self, digests: Iterable[str]) -> None:
        """Discard the instances of these libraries, if they have any."""
        engines: set[Engine] = set()
        for digest in digests:
            if (engine := self._engines.pop(digest, None)) is not None:
                engine.forget(digest)
                engines.add(engine)
        for engine in engines:
            if not self._note_size(engine):
                continue
            if engine in self._engines.values():
                engine.collect_garbage()
                self._note_size(engine)
            else:
                self.bytes -= self._sizes.pop(engine)
                engine.close()

    def clear(self) -> None:
        """Discard all instances, and free their interpreters."""
        for engine in self._sizes:
            engine.close()
        self._engines.clear()
        self._sizes.clear()
        self.bytes = 0

    def _note_size(self, engine: Engine) -> int:
        size = max(engine.memory_bytes - OWN_BYTES, 0)
        self.bytes += size - self._sizes[engine]
        self._sizes[engine] = size
        return size
