"""Tracks from the handshakes whether all members support the features that need every node."""

import threading
from collections.abc import Callable, Collection
from typing import Final

from messages.gateway import PeerFeatures
from server.net.hello import SUBSCRIBER_COUNTS, PeerInfo


class FeatureTracker:
    """The members that lack a feature, by their latest handshakes; thread-safe. `tell_gateway` gets each change."""

    def __init__(self) -> None:
        self.tell_gateway: Callable[[PeerFeatures], None] = lambda _: None
        self._lacking: set[str] = set()
        self._lock: Final = threading.Lock()

    def met(self, peer: PeerInfo) -> None:
        """Record the handshake of a member."""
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
