"""Background fault injection that isolates one random machine at a time from all others."""

import time
from collections.abc import Mapping
from random import Random
from threading import Event
from typing import Final

from tests.harness.background import Background
from tests.harness.links import Links
from tests.harness.nodes import Node
from tests.harness.reply_gaps import ReplyGaps

AWAY_S: Final = (0.5, 2.5)
"""Minimum and maximum duration of an isolation, in seconds."""

QUIET_S: Final = (0.0, 1.5)
"""Minimum and maximum pause between two isolations, in seconds."""


class RandomIsolation(Background):
    """Context manager that repeatedly cuts a random machine off from the network.

    `waits` maps each node that may be isolated, in machine order, to the tracker of its clients' gaps between replies.
    """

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
        """Isolate a machine, reconnect it, and wait until its node serves. Its clients' gaps do not count while it is
        isolated.
        """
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
