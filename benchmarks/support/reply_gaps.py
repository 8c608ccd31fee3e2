"""How long the clients of a real cluster waited, while they could expect an answer."""

import threading
import time
from collections import defaultdict
from collections.abc import Iterable
from typing import Final

from benchmarks.support.nodes import Node


class ReplyGaps:
    """How long the clients of each node have waited for a good answer, while they could expect one."""

    def __init__(self) -> None:
        self.during = ""
        """What happens now."""
        self.longest_s: Final[defaultdict[str, float]] = defaultdict(float)
        """By what happened when the answer came."""
        self._lock: Final = threading.Lock()
        self._answered_at: Final[dict[Node, float]] = {}
        self._away: Final[set[Node]] = set()

    def answered(self, node: Node, at: float) -> None:
        """One of its clients was answered well."""
        with self._lock:
            if node not in self._away:
                waited_s = at - self._answered_at.get(node, at)
                self.longest_s[self.during] = max(self.longest_s[self.during], waited_s)
                self._answered_at[node] = max(at, self._answered_at.get(node, at))

    def suspend(self, nodes: Iterable[Node]) -> None:
        """From now on, nobody can expect anything of these."""
        at = time.monotonic()
        for node in nodes:
            self.answered(node, at)
            with self._lock:
                self._away.add(node)
                self._answered_at.pop(node, None)

    def resume(self, nodes: Iterable[Node]) -> None:
        """These serve again."""
        with self._lock:
            for node in nodes:
                self._away.discard(node)
                self._answered_at[node] = time.monotonic()
