"""The detection of a process that runs from a copy of a member's data directory, beside the original."""

import threading
from collections.abc import Callable
from typing import Final

from messages.ids import NodeId
from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from protocol.net.hello import PeerInfo
from server.peers.member_registry import MemberRegistry
from util.threads import try_start

COPIES_MAX: Final = 100
"""Maximum number of processes that are remembered as copies."""


class CopyDetector:
    """Decides whether a second process of a connected member is a copy, or that member after a restart; thread-safe.

    Open connections prove nothing, since a machine that lost power has not closed them. So the second process is a copy
    only if the first one still completes a handshake. `identify` performs that and raises ClusterError. It may block,
    so it runs on a background thread.
    """

    def __init__(self, registry: MemberRegistry, identify: Callable[[HostPort], PeerInfo]) -> None:
        self._registry: Final = registry
        self._identify: Final = identify
        self._originals: Final[dict[str, str]] = {}
        """For the process id of each copy, the address of its original; oldest first."""
        self._checking: Final = threading.Lock()
        self.count = 0
        """The number of processes that were found to be copies."""

    def original_of(self, peer: PeerInfo) -> str | None:
        """Return the address of the original if `peer` is known to be a copy, even if the original has stopped."""
        return self._originals.get(peer.process)

    def suspect(self, second: PeerInfo, first: PeerInfo) -> None:
        """Start checking whether `second` is a copy of `first`, which is connected with the same node id.

        A process at the member's address in the Raft log is never taken for a copy of one at another address.
        """
        members = self._registry.identity.last_configuration.members
        recorded = next((each.address for each in members if each.node == NodeId(second.node)), None)
        if second.address == recorded != first.address or not self._checking.acquire(blocking=False):
            return
        if try_start("copy check", lambda: self._check(second, first)) is None:
            self._checking.release()  # the second process is refused meanwhile, and dials again

    def _check(self, second: PeerInfo, first: PeerInfo) -> None:
        try:
            if self._identify(HostPort.parse(first.address)).process == first.process:
                self.count += second.process not in self._originals
                self._originals[second.process] = first.address
                if len(self._originals) > COPIES_MAX:
                    del self._originals[next(iter(self._originals))]
        except ClusterError:
            pass  # the first process has ended, so the second is admitted once its connections have timed out
        finally:
            self._checking.release()
