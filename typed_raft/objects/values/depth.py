"""The limit on the nesting of a stored value, and the room on Python's stack that reading such a value needs.

No release could store more levels of JSON than Python's recursion limit has frames, so that is the limit. The code that
reads, converts and compares values takes several frames for each level, and raises the recursion limit while it runs.
"""

import sys
import threading
from contextlib import AbstractContextManager, nullcontext
from itertools import accumulate
from typing import Final

_FRAMES_PER_LEVEL: Final = 8
_NO_BRACKETS: Final = bytes(set(range(256)) - set(b'"[]{}'))
_STEPS: Final = bytes.maketrans(b"[{]}", b"\x01\x01\xff\xff")

SHALLOW_BYTES_MAX: Final = 200
"""JSON of up to this size needs no more of the stack than ordinary code does."""


class _Room:
    """A context in which the recursion limit is higher. The limit belongs to the process, so threads share it."""

    def __init__(self) -> None:
        self._lock: Final = threading.RLock()
        self._users = 0
        self._ordinary = self._raised = 0

    @property
    def depth_max(self) -> int:
        return self._ordinary if self._users else sys.getrecursionlimit()

    def __enter__(self) -> None:
        with self._lock:
            if not self._users:
                self._ordinary = sys.getrecursionlimit()
                self._raised = min(self._ordinary * (1 + _FRAMES_PER_LEVEL), 2**31 - 1)
                sys.setrecursionlimit(self._raised)
            self._users += 1

    def __exit__(self, *_: object) -> None:
        with self._lock:
            self._users -= 1
            if not self._users and sys.getrecursionlimit() == self._raised:  # unless the program has set its own
                sys.setrecursionlimit(self._ordinary)


_ROOM: Final = _Room()
_NO_ROOM: Final = nullcontext()


def room(*, is_needed: bool) -> AbstractContextManager[None]:
    """Return a context in which a value of the greatest depth can be handled, however full the stack is."""
    return _ROOM if is_needed else _NO_ROOM


def check_depth(encoded: bytes, label: str) -> None:
    """Raise TypeError if JSON has more arrays and objects inside each other than a stored value may have."""
    if len(encoded) <= 2 * (limit := _ROOM.depth_max):
        return
    marks = encoded.replace(b"\\\\", b"").replace(b'\\"', b"").translate(_STEPS, _NO_BRACKETS)
    steps = memoryview(b"".join(marks.split(b'"')[::2])).cast("b")
    if (depth := max(accumulate(steps), default=0)) > limit:
        raise TypeError(
            f"{label} cannot be stored: it has {depth:,} records and collections inside each other, and the limit is "
            f"{limit:,}. Keep the parts of such a tree in a Map, and link them by their keys"
        )
