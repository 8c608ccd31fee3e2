"""Tracking of features that can be used only if every member supports them, such as pub/sub subscriber counts."""

import threading
from collections.abc import Callable, Collection
from typing import Final

from messages.gateway import PeerFeatures
from server.net.hello import SUBSCRIBER_COUNTS, PeerInfo


class FeatureTracker:
    """Tracks the members whose latest handshake lacks the feature `SUBSCRIBER_COUNTS`; thread-safe.

    `tell_gateway` is called whenever the feature becomes, or ceases to be, supported by all members.
    """

    def __init__(self) -> None:
        self.tell_gateway: Callable[[PeerFeatures], None] = lambda _: None
        self._lacking: set[str] = set()
        self._lock: Final = threading.Lock()

    def met(self, peer: PeerInfo) -> None:
        """Record whether a member listed the feature in the handshake that it has just completed."""
        with self._lock:
            others = self._lacking - {peer.node}
            self._update(others if SUBSCRIBER_COUNTS in peer.features else others | {peer.node})

    def retain(self, members: Collection[str]) -> None:
        """Forget the nodes that are no longer members."""
        with self._lock:
            self._update(self._lacking.intersection(members))

    def _update(self, lacking: set[str]) -> None:
        if bool(lacking) != bool(self._lacking):
            self.tell_gateway(PeerFeatures(count_subscribers=not lacking))
        self._lacking = lacking
