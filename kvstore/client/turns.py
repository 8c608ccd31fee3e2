"""A limit on the connections that look for a node at the same time.

Without it, thousands of them delay each other until all take the node for frozen, and then start again together.
"""

from collections.abc import Callable
from typing import Final, TypeAlias

ATTACHING_MAX: Final = 64

Wake: TypeAlias = Callable[[], None]
"""A connection's callback, which also identifies it. It must arrange for a later `tick`, and not call that itself."""


class Turns:
    """The connections of one event loop that are attaching, and those that wait for it, in their order of arrival."""

    def __init__(self, attaching_max: int = ATTACHING_MAX) -> None:
        self._attaching_max: Final = attaching_max
        self._attaching: Final[set[Wake]] = set()
        self._waiting: Final[dict[Wake, None]] = {}

    def enter(self, wake: Wake) -> bool:
        """Return True if it is this connection's turn. Otherwise `wake` is called when it is."""
        if wake in self._attaching or len(self._attaching) < self._attaching_max:
            self._attaching.add(wake)
            return True
        self._waiting[wake] = None
        return False

    def leave(self, wake: Wake) -> None:
        """End a connection's turn, or its wait for one."""
        self._waiting.pop(wake, None)
        if wake in self._attaching:
            self._attaching.remove(wake)
            if self._waiting:
                first = next(iter(self._waiting))
                del self._waiting[first]
                self._attaching.add(first)
                first()
