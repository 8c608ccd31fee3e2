"""Who belongs to the cluster, and where each was reached last: kept up to date while a node runs."""

import threading
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from typing import Final

from messages.ids import NodeId
from messages.members import Configuration
from server.net.address import Address
from server.net.errors import ClusterError
from server.peers.identity import Identity


class MemberRegistry:
    """Any thread may use it; `save` is told what is to be there at the next start, on a thread that may wait for that.

    It is no more than with what a node begins, so nothing depends on its being written.
    """

    def __init__(self, identity: Identity, save: Callable[[Identity], None]) -> None:
        self._identity = identity
        self._save: Final = save
        self._lock: Final = threading.Lock()
        self._write_lock: Final = threading.Lock()

    @property
    def identity(self) -> Identity:
        """What is known now, and will not be taken back."""
        return self._identity

    def configure(self, configuration: Configuration) -> None:
        """The log says who belongs, and that is committed."""
        with self._lock:
            before, self._identity = self._identity, self._identity.with_configuration(configuration)
        if self._identity != before:
            threading.Thread(target=self._write, name="node.json", daemon=True).start()

    def update_address(self, node: NodeId, address: Address) -> None:
        """A node was reached there."""
        with self._lock:
            members = self._identity.members
            if members.get(node, address) == address:
                return
            self._identity = replace(self._identity, members={**members, node: address})
        self._write()

    def _write(self) -> None:
        with self._write_lock, suppress(ClusterError):
            self._save(self._identity)
