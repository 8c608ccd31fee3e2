"""The limit on the nesting of a stored value, and the room on Python's stack that reading such a value needs.

No release could store more levels of JSON than Python's recursion limit has frames, so that is the limit. The code that
reads, converts and compares values takes several frames for each level, so a deep value raises the recursion limit.

That limit protects all threads of the application. So it rises only for a value that was measured, and by what that
value needs: never for a shallow, a circular or a far too deep one.
"""

import os
import sys
import threading
from collections import deque
from collections.abc import Iterable, Iterator
from contextlib import AbstractContextManager, nullcontext
from itertools import accumulate
from typing import Final

from typed_raft.objects.values.annotations import DICTS
from typed_raft.objects.values.records import attributes_of

_FRAMES_PER_LEVEL: Final = 8
_SHALLOW_MAX: Final = 32
"""A value with up to this many levels needs no more of the stack than ordinary code does."""
_AROUND_MAX: Final = 32
"""The levels that an argument or a result may have around the deepest stored value."""
_NO_BRACKETS: Final = bytes(set(range(256)) - set(b'"[]{}'))
_STEPS: Final = bytes.maketrans(b"[{]}", b"\x01\x01\xff\xff")
_END: Final = object()


class _Limit:
    """Python's recursion limit. It belongs to the process, so threads share it."""

    def __init__(self) -> None:
        self._users = self._ordinary = self._raised = 0
        self._renew_lock()
        if hasattr(os, "register_at_fork"):
            os.register_at_fork(after_in_child=self._renew_lock)

    def _renew_lock(self) -> None:
        self._lock = threading.RLock()

    @property
    def ordinary(self) -> int:
        """The limit that the program has set."""
        with self._lock:
            limit = sys.getrecursionlimit()
            return self._ordinary if self._users and limit == self._raised else limit

    def extend(self, frames: int, *, is_new_user: bool) -> None:
        with self._lock:
            self._ordinary = self.ordinary
            self._raised = min(max(sys.getrecursionlimit(), self._ordinary + frames), 2**31 - 1)
            self._users += is_new_user
            sys.setrecursionlimit(self._raised)

    def release(self) -> None:
        with self._lock:
            ordinary = self.ordinary
            self._users -= 1
            if not self._users:
                sys.setrecursionlimit(ordinary)


class _Room(threading.local):
    """A context in which `make_room` works. The room stays until the thread leaves its outermost context."""

    contexts = levels = 0

    def __enter__(self) -> None:
        self.contexts += 1

    def __exit__(self, *_: object) -> None:
        self.contexts -= 1
        if self.levels and not self.contexts:
            self.levels = 0
            _LIMIT.release()


_LIMIT: Final = _Limit()
_ROOM: Final = _Room()
_NO_ROOM: Final = nullcontext()


def room(*, is_needed: bool) -> AbstractContextManager[None]:
    """Return a context for code that handles values which may be deep."""
    return _ROOM if is_needed else _NO_ROOM


def make_room(levels: int, label: str = "") -> bool:
    """Let the present `room` handle a value of that depth, however full the stack is. Return True if it has grown.

    A value that is too deep for any use gets no room, and if it has a `label`, a TypeError.
    """
    if levels <= _SHALLOW_MAX or levels <= _ROOM.levels or not _ROOM.contexts:
        return False
    if levels > _LIMIT.ordinary + _AROUND_MAX:
        if label:
            _check(levels, label)
        return False
    _LIMIT.extend(levels * _FRAMES_PER_LEVEL, is_new_user=not _ROOM.levels)
    _ROOM.levels = levels
    return True


def make_room_for(encoded: bytes, label: str = "") -> bool:
    """Call `make_room` for JSON."""
    return len(encoded) > 2 * _SHALLOW_MAX and _ROOM.contexts > 0 and make_room(_levels_in(encoded), label)


def _levels_in(encoded: bytes) -> int:
    """Return the number of arrays and objects inside each other in JSON; 0 if it is shallow."""
    if b"\\" in encoded:
        encoded = encoded.replace(b"\\\\", b"").replace(b'\\"', b"")
    marks = encoded.translate(_STEPS, _NO_BRACKETS)
    if marks.count(1) <= _SHALLOW_MAX:
        return 0
    steps = marks.translate(None, b'"')
    if 2 * marks.count(b'""') != len(marks) - len(steps):  # some string has a bracket
        steps = b"".join(marks.split(b'"')[::2])
    outer = steps
    for _ in range(_SHALLOW_MAX):  # each round removes the innermost level, much faster than counting
        if not (outer := outer.replace(b"\x01\xff", b"")):
            return 0
    return max(accumulate(memoryview(steps).cast("b")))


def levels_of(value: object) -> int:
    """Return the number of records and collections inside each other in a value; 0 if it contains itself."""
    path: list[tuple[int, Iterator[object]]] = [(0, iter([value]))]
    around, deepest = {0}, 0
    while path:
        if (part := next(path[-1][1], _END)) is _END:
            around.remove(path.pop()[0])
        elif id(part) in around:
            return 0
        elif (inner := _inside(part)) is not None:
            deepest = max(deepest, len(path))
            around.add(id(part))
            path.append((id(part), iter(inner)))
    return deepest


def _inside(part: object) -> Iterable[object] | None:
    if isinstance(part, DICTS):
        return part.values()
    if isinstance(part, list | tuple | set | frozenset | deque):
        return part
    attributes = attributes_of(type(part))
    return None if attributes is None else [getattr(part, name, None) for name in attributes.values()]


def check_depth(encoded: bytes, label: str) -> None:
    """Raise TypeError if JSON has more arrays and objects inside each other than a stored value may have."""
    if len(encoded) > 2 * _LIMIT.ordinary:
        _check(_levels_in(encoded), label)


def _check(levels: int, label: str) -> None:
    if levels > (limit := _LIMIT.ordinary):
        raise TypeError(
            f"{label} cannot be stored: it has {levels:,} records and collections inside each other, and the limit is "
            f"{limit:,}. Keep the parts of such a tree in a Map, and link them by their keys"
        ) from None
