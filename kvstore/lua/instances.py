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
"""Maximum memory in bytes of all interpreters between calls, with their garbage, beyond `OWN_BYTES` for each.

It is low because a cache that only grows stays near it. Such a cache also slows down each call: the time is checked
more often, and Lua 5.1 hashes only some characters of a long string, so that similar strings collide.
"""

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

    def measure(self, digest: str) -> None:
        """Note an interpreter's size after a call, and evict the largest ones while all together are too large."""
        self._note_size(self._engines[digest])
        while self.bytes > INSTANCES_BYTES_MAX:
            largest = max(self._sizes, key=self._sizes.__getitem__)
            size = self._sizes[largest]
            largest.collect_garbage()  # such as a call's large arguments and reply
            if self._note_size(largest) > size // 2:  # to spare it would need another collection soon
                self.evict([each for each, engine in self._engines.items() if engine is largest], size + OWN_BYTES)

    def evict(self, digests: Sequence[str], size: int) -> None:
        """Discard the instances of an interpreter of `size` bytes for lack of memory, and report that."""
        for digest in digests:
            self._on_eviction(digest, size)
        self.discard(digests)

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
