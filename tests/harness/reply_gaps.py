"""Availability measurement for a real cluster: the longest gaps between successful replies."""

import threading
import time
from collections import defaultdict
from collections.abc import Hashable, Iterable
from typing import Final


class ReplyGaps:
    """Tracker of the longest gap between successful replies of any source, which is a node or a single client. A
    source's gaps do not count between `suspend` and `resume`.
    """

    def __init__(self) -> None:
        self.during = ""
        """The name of the current fault or step, under which gaps are recorded."""
        self.longest_s: Final[defaultdict[str, float]] = defaultdict(float)
        """The longest gap in seconds, keyed by the fault or step during which it ended."""
        self._lock: Final = threading.Lock()
        self._answered_at: Final[dict[Hashable, float]] = {}
        self._away: Final[set[Hashable]] = set()

    def answered(self, source: Hashable, at: float) -> None:
        """Record a successful reply from this node, or to this client."""
        with self._lock:
            if source not in self._away:
                waited_s = at - self._answered_at.get(source, at)
                self.longest_s[self.during] = max(self.longest_s[self.during], waited_s)
                self._answered_at[source] = max(at, self._answered_at.get(source, at))

    def suspend(self, nodes: Iterable[Hashable]) -> None:
        """Stop counting gaps for these nodes, because they are about to be down or isolated."""
        at = time.monotonic()
        for node in nodes:
            self.answered(node, at)
            with self._lock:
                self._away.add(node)
                self._answered_at.pop(node, None)

    def resume(self, nodes: Iterable[Hashable]) -> None:
        """Count gaps for these nodes again, starting now."""
        with self._lock:
            for node in nodes:
                self._away.discard(node)
                self._answered_at[node] = time.monotonic()
