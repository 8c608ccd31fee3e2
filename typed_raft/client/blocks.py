"""The open `with` blocks of one `Lock` object, which many threads or tasks may share."""

import os
import sys
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Final


@dataclass(eq=False, slots=True)
class _Block:
    pid: int
    worker: object
    """The thread or task that entered the block."""
    statement: object
    """The identity of the frame with the `with` statement."""
    is_open: bool = True

    def encloses(self, worker: object) -> bool:
        """Return True if the caller runs inside this block. A pooled thread may have moved on to another context."""
        return (self.pid, self.worker) == (os.getpid(), worker) and self in _entered.get()


_entered: Final = ContextVar[tuple[_Block, ...]]("entered_locks", default=())


def _statement() -> object:
    frame = sys._getframe(3)  # above this function, the method of `Blocks`, and that of the lock
    return id(frame), frame.f_code


class Blocks[L]:
    """The leases by block. Another thread or task may end a block, as in a dependency of FastAPI.

    Several blocks are open only if the earlier ones have lost their leases.
    """

    def __init__(self, name: str) -> None:
        self._name: Final = name
        self._leases: Final[dict[_Block, L]] = {}

    def check_not_entered(self, worker: object) -> None:
        """Raise RuntimeError if the caller is inside a block, and so would wait for itself."""
        if any(block.encloses(worker) for block in self._leases.copy()):
            raise RuntimeError(f"This thread or task already holds {self._name!r}, and the lock is not reentrant.")

    def enter(self, worker: object, lease: L) -> L:
        """Record a block, and return its lease."""
        block = _Block(os.getpid(), worker, _statement())
        _entered.set((block, *(each for each in _entered.get() if each.is_open)))
        self._leases[block] = lease  # last, so that after an interrupt the lease is garbage-collected
        return lease

    def exit(self, worker: object) -> L:
        """Remove the block that is ending, and return its lease. In doubt that is the oldest, whose lease is lost."""
        blocks, statement = [*self._leases.copy()], _statement()
        if not blocks:
            raise RuntimeError(f"No `with` block of {self._name!r} is open.")
        matches = [each for each in blocks if (each.pid, each.statement) == (os.getpid(), statement)]
        block = (matches or [each for each in blocks if each.encloses(worker)] or blocks)[0]
        block.is_open = False
        return self._leases.pop(block)
