"""Load generators for a `UdpCluster`: one with a fixed number of puts in flight, and one with a fixed rate."""

from __future__ import annotations

import time
from typing import Final

from benchmarks.support.udp_cluster import LOST_S, UdpCluster

IN_FLIGHT: Final = 64
"""The number of puts in flight: enough to keep a leader busy, too few to overflow a socket buffer."""


class SaturatingClient:
    """A closed-loop client that cycles through `keys` keys, and sends a new put for each reply."""

    def __init__(self, cluster: UdpCluster, *, keys: int, value: str) -> None:
        self._cluster: Final = cluster
        self._keys: Final = keys
        self._value: Final = value
        self._sent = 0
        self._heard_at = 0.0
        self.count = 0
        """The number of puts acknowledged so far."""

    def run(self, *, seconds: float = float("inf"), count: int | None = None) -> float:
        """Send puts for `seconds`, or until `count` more are acknowledged; return the rate in puts per second."""
        self._cluster.answered = self._answered
        before, began = self.count, time.monotonic()
        self._refill(IN_FLIGHT)
        while time.monotonic() < began + seconds and (count is None or self.count < before + count):
            self._cluster.route(0.05)
            if time.monotonic() > self._heard_at + LOST_S:
                self._refill(IN_FLIGHT)
        self._cluster.forget_answers()
        rate = (self.count - before) / (time.monotonic() - began)
        self._cluster.run(0.2)
        return rate

    def _answered(self, mid: str, seconds: float) -> None:
        del mid, seconds
        self.count += 1
        self._refill(1)

    def _refill(self, count: int) -> None:
        self._heard_at = time.monotonic()
        for _ in range(count):
            self._sent += 1
            self._cluster.put(f"s{self._sent}", f"k{self._sent % self._keys}", self._value)


class SteadyClient:
    """An open-loop client that sends `rate` puts per second regardless of replies, and records their latencies."""

    def __init__(self, cluster: UdpCluster, *, rate: float, keys: int, value: str) -> None:
        self._cluster: Final = cluster
        self._every_s: Final = 1 / rate
        self._keys: Final = keys
        self._value: Final = value
        self._due = time.monotonic()
        self._sent = 0
        self.seconds: list[float] = []
        """Latencies since the last call of `take`."""
        cluster.answered = self._answered

    def tick(self, now: float) -> None:
        """Send the puts that are due by `now`."""
        while self._due <= now:
            self._due += self._every_s
            self._sent += 1
            self._cluster.put(f"t{self._sent}", f"k{self._sent % self._keys}", self._value)

    def take(self) -> list[float]:
        """Return the latencies recorded since the last call, in seconds."""
        taken, self.seconds = self.seconds, []
        return taken

    def _answered(self, mid: str, seconds: float) -> None:
        del mid
        self.seconds.append(seconds)
