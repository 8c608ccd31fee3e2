"""Availability measurement for a real cluster: the longest gaps between successful replies."""

import threading
import time
from collections import defaultdict
from collections.abc import Iterable
from typing import Final

from benchmarks.support.nodes import Node


class ReplyGaps:
    """Tracker of the longest gap between successful replies at any node. A node's gaps do not count between `suspend`
    and `resume`.
    """

    def __init__(self) -> None:
        self.during = ""
        """The name of the current fault or step, under which gaps are recorded."""
        self.longest_s: Final[defaultdict[str, float]] = defaultdict(float)
        """The longest gap in seconds, keyed by the fault or step during which it ended."""
        self._lock: Final = threading.Lock()
        self._answered_at: Final[dict[Node, float]] = {}
        self._away: Final[set[Node]] = set()

    def answered(self, node: Node, at: float) -> None:
        """Record a successful reply to a client of this node."""
        with self._lock:
            if node not in self._away:
                waited_s = at - self._answered_at.get(node, at)
                self.longest_s[self.during] = max(self.longest_s[self.during], waited_s)
                self._answered_at[node] = max(at, self._answered_at.get(node, at))

    def suspend(self, nodes: Iterable[Node]) -> None:
        """Stop counting gaps for these nodes, because they are about to be down or isolated."""
        at = time.monotonic()
        for node in nodes:
            self.answered(node, at)
            with self._lock:
                self._away.add(node)
                self._answered_at.pop(node, None)

    def resume(self, nodes: Iterable[Node]) -> None:
        """Count gaps for these nodes again, starting now."""
        with self._lock:
            for node in nodes:
                self._away.discard(node)
                self._answered_at[node] = time.monotonic()
