"""The instances of a leader's function libraries, which keep their variables from one call to the next, as in Redis.

Variables are neither replicated nor rolled back. So an instance is discarded whenever it may disagree with the keys:
when its leader's term ends, when one of its calls is undone, and when a call of its library runs elsewhere. The next
call runs the library's code again.

Each instance has its own interpreter. So its memory is known, and it depends only on the calls that it has completed,
which a replay repeats.
"""

from collections.abc import Callable, Iterable
from typing import Final

from kvstore.lua.engine import Engine

INSTANCES_BYTES_MAX: Final = 256 * 2**20
"""Maximum memory in bytes of all instances between calls, with their garbage, beyond `OWN_BYTES` for each."""

OWN_BYTES: Final = 1_000_000
"""The memory that each instance has for itself, including its interpreter. One that needs no more is never evicted."""


class LibraryInstances:
    """The instances by the digests of their libraries. `on_eviction` gets the digest and size of an evicted one."""

    def __init__(self, on_eviction: Callable[[str, int], object] = lambda *_: None) -> None:
        self._on_eviction: Final = on_eviction
        self._engines: Final[dict[str, Engine]] = {}
        self._sizes: Final[dict[str, int]] = {}
        self.bytes = 0
        """The memory that counts towards `INSTANCES_BYTES_MAX`."""

    def engine(self, digest: str, version: str) -> Engine:
        """Return the engine of a library's instance, which is created on first use."""
        if digest not in self._engines:
            self._engines[digest] = Engine(version, keeps_library=True)
        return self._engines[digest]

    def measure(self, digest: str) -> None:
        """Note an instance's size after a call, and evict the largest instances while all together are too large."""
        size = max(self._engines[digest].memory_bytes - OWN_BYTES, 0)
        self.bytes += size - self._sizes.get(digest, 0)
        self._sizes[digest] = size
        while self.bytes > INSTANCES_BYTES_MAX:
            largest = max(self._sizes, key=self._sizes.__getitem__)
            self.evict(largest, self._sizes[largest] + OWN_BYTES)

    def evict(self, digest: str, size: int) -> None:
        """Discard an instance of `size` bytes for lack of memory, and report that."""
        self._on_eviction(digest, size)
        self.discard((digest,))

    def discard(self, digests: Iterable[str]) -> None:
        """Discard the instances of these libraries, if they have any."""
        for digest in digests:
            self.bytes -= self._sizes.pop(digest, 0)
            if (engine := self._engines.pop(digest, None)) is not None:
                engine.close()

    def clear(self) -> None:
        """Discard all instances."""
        self.discard(tuple(self._engines))
