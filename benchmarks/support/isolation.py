"""Cutting one machine after another off from all others, while something else happens."""

import time
from collections.abc import Mapping
from random import Random
from threading import Event
from typing import Final

from benchmarks.support.background import Background
from benchmarks.support.links import Links
from benchmarks.support.nodes import Node
from benchmarks.support.reply_gaps import ReplyGaps

AWAY_S: Final = (0.5, 2.5)
"""So long a machine is cut off, from - to."""

QUIET_S: Final = (0.0, 1.5)
"""So long none is, from - to."""


class RandomIsolation(Background):
    """Until the `with` statement ends. `waits` has the clients of those machines that it may be, in their order."""

    def __init__(self, links: Links, waits: Mapping[Node, ReplyGaps], random: Random) -> None:
        super().__init__((self._go_on,))
        self._links: Final = links
        self._waits: Final = waits
        self._random: Final = random
        self.count = 0

    def _go_on(self, is_over: Event) -> None:
        while not is_over.wait(self._random.uniform(*QUIET_S)):
            self._cut_off(self._random.randrange(len(self._waits)))
            self.count += 1

    def _cut_off(self, machine: int) -> None:
        """Return when it serves again; its clients can expect nothing before it is in touch with others."""
        node, waits = tuple(self._waits.items())[machine]
        links = [link for link in self._links.all if machine in link]
        waits.suspend([node])
        for link in links:
            self._links.set_state(link, "stalled")
        time.sleep(self._random.uniform(*AWAY_S))
        for link in links:
            self._links.set_state(link, "open")
        node.wait_until_running()
        waits.resume([node])
        node.wait_until_serving()
