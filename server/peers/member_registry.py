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


class Register:
    """Any thread may use it; `keep` is told what is to be there at the next start, on a thread that may wait for that.

    It is no more than with what a node begins, so nothing depends on its being written.
    """

    def __init__(self, identity: Identity, keep: Callable[[Identity], None]) -> None:
        self._identity = identity
        self._keep: Final = keep
        self._lock: Final = threading.Lock()
        self._keeping: Final = threading.Lock()

    @property
    def identity(self) -> Identity:
        """What is known now, and will not be taken back."""
        return self._identity

    def configured(self, configuration: Configuration) -> None:
        """The log says who belongs, and that is committed."""
        with self._lock:
            before, self._identity = self._identity, self._identity.configured(configuration)
        if self._identity != before:
            threading.Thread(target=self._write, name="node.json", daemon=True).start()

    def moved(self, node: NodeId, address: Address) -> None:
        """A node was reached there."""
        with self._lock:
            members = self._identity.members
            if members.get(node, address) == address:
                return
            self._identity = replace(self._identity, members={**members, node: address})
        self._write()

    def _write(self) -> None:
        with self._keeping, suppress(ClusterError):
            self._keep(self._identity)
