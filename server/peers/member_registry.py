"""The member registry: the current members and their last known addresses, updated while a node runs."""

import threading
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from typing import Final

from messages.ids import NodeId
from messages.members import Configuration
from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from server.peers.identity import Identity
from util.threads import try_start


class MemberRegistry:
    """Thread-safe holder of the node's current `Identity`. Changes are passed to `save`, on a thread that may block.

    The saved copy is only the starting point for the next start, so a failed write is ignored.
    """

    def __init__(self, identity: Identity, save: Callable[[Identity], None]) -> None:
        self._identity = identity
        self._save: Final = save
        self._lock: Final = threading.Lock()
        self._write_lock: Final = threading.Lock()
        self._is_unsaved = False

    @property
    def identity(self) -> Identity:
        """The current identity. Its configuration is committed, and is never rolled back."""
        return self._identity

    def configure(self, configuration: Configuration) -> None:
        """Adopt a committed configuration from the Raft log, and save it in the background."""
        with self._lock:
            before, self._identity = self._identity, self._identity.with_configuration(configuration)
            self._is_unsaved |= self._identity != before
        self.start_saving()

    def start_saving(self) -> None:
        """Save a new configuration in the background. If no thread can start, a later call tries again."""
        with self._lock:
            if self._is_unsaved:
                self._is_unsaved = try_start("node.json", self._write) is None

    def update_address(self, node: NodeId, address: HostPort) -> None:
        """Record the address at which a member was reached, and save it if it has changed."""
        with self._lock:
            members = self._identity.members
            if members.get(node, address) == address:
                return
            self._identity = replace(self._identity, members={**members, node: address})
        self._write()

    def mark_copy(self, original: str) -> None:
        """Record that this node's directory is a copy of that of the member at `original`, and save that."""
        with self._lock:
            self._identity = replace(self._identity, copy_of=original)
        self._write()

    def replace_secret(self, secret: str) -> bool:
        """Save another secret of the cluster, and only then use it. Return False if it could not be saved."""
        with self._write_lock:
            try:
                self._save(replace(self._identity, secret=secret))
            except ClusterError:
                return False
            with self._lock:
                self._identity = replace(self._identity, secret=secret)
        return True

    def _write(self) -> None:
        with self._write_lock, suppress(ClusterError):
            self._save(self._identity)
