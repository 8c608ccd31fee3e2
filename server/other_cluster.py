"""The check that the addresses in `--join`, `--cluster` and an invitation are not another cluster's."""

import ssl
import threading
import time
from collections.abc import Callable, Sequence
from typing import Final, Never

from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from protocol.net.hello import BootstrapRequest, ClusterInfo
from protocol.net.tls import Tls
from server.monitoring.cluster_health import ORIGIN, UNCOMPARED
from server.peers.dialer import ask
from server.peers.identity import Identity

INTERVAL_S: Final = 2.0

FIRST_CHECK_S: Final = 1.0
"""Maximum seconds that a starting node waits for the first check, so that it is not healthy just before a finding."""

_OTHER_AUTHORITY: Final = frozenset({7, 18, 19, 20, 21})
"""OpenSSL's X509_V_ERR_* codes for a certificate that no trusted CA has signed."""
_FOREIGN: Final = "a cluster with another CA"


def _describe(cluster: str, ancestors: Sequence[str] | None) -> str:
    name = cluster if cluster == _FOREIGN else f"cluster {cluster[:8]}"
    if ancestors is None:
        return f"{name} ({UNCOMPARED})"
    if cluster == _FOREIGN and ancestors:
        return f"{name} (possibly {ORIGIN})"
    return f"{name} ({ORIGIN})" if cluster in ancestors else name


class OtherClusterCheck:
    """Asks each given address that is no member's for its cluster. `status` itself checks the members' addresses."""

    def __init__(self, given: Sequence[HostPort], identity: Callable[[], Identity], tls: Tls | None) -> None:
        self._given: Final = given
        self._identity: Final = identity
        self._tls: Final = tls
        self._is_checked: Final = threading.Event()
        self._found: dict[str, str] = {}
        """The ID, or `_FOREIGN`, of the other cluster at each address where one has replied to the latest check."""

    def describe(self, ancestors: Sequence[str] | None) -> dict[str, str]:
        """Describe the other clusters by address. This one was recovered or restored from `ancestors`, if known."""
        return {place: _describe(cluster, ancestors) for place, cluster in self._found.items()}

    def start(self) -> None:
        """Start the background thread, unless all given addresses are members'."""
        if not set(self._given) <= set(self._identity().members.values()):
            threading.Thread(target=self._run, name="other cluster", daemon=True).start()
            self._is_checked.wait(FIRST_CHECK_S)

    def _run(self) -> Never:
        while True:
            me = self._identity()
            for address in self._given:
                cluster = "" if address in me.members.values() else self._cluster_at(address, me)
                found = {**self._found, str(address): cluster}
                self._found = {place: each for place, each in found.items() if each}
            self._is_checked.set()
            time.sleep(INTERVAL_S)

    def _cluster_at(self, address: HostPort, me: Identity) -> str:
        request = BootstrapRequest(disk=me.disks[me.node], address=str(me.members[me.node]), cluster=())
        try:
            reply = ask(address, request, self._tls)
        except ClusterError as error:
            cause = error.__context__
            is_foreign = isinstance(cause, ssl.SSLCertVerificationError) and cause.verify_code in _OTHER_AUTHORITY
            return _FOREIGN if is_foreign else ""
        return reply.cluster if isinstance(reply, ClusterInfo) and reply.cluster != me.cluster else ""
