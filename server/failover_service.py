"""The driver of the failover policy, and the draining of a node that stops."""

import threading
import time
from collections.abc import Callable
from typing import Final

from actors.runtime.clock import now
from kvstore.wiring import ServingActors
from messages.kvstore.topology import NodeAddress
from server.failover import FailoverPolicy
from server.failover_master import Observation
from server.net.address import HostPort
from server.net.hello import DISCOVERY
from server.peers.transport import Network

DRAIN_TIMEOUT_S: Final = 1.0
"""Maximum time in seconds that a stopping node waits for the replies to its clients' last requests."""
DRAIN_POLL_S: Final = 0.01

HANDOVER_TIMEOUT_S: Final = 0.5
"""Maximum time in seconds that a stopping master waits for its peers to name its successor."""


class FailoverService:
    """Runs the `FailoverPolicy` after each reachability report that this node sends, to tell the gateway which nodes
    are up and which one clients should use.

    `missing` returns a description of the loss of quorum, or an empty string.
    """

    def __init__(
        self,
        address: HostPort,
        network: Network,
        serving: ServingActors,
        missing: Callable[[], str],
        wait_scale: float,
    ) -> None:
        self._me: Final = NodeAddress(node=network.registry.identity.node, host=address.host, port=address.port)
        self._network: Final = network
        self._serving: Final = serving
        self._missing: Final = missing
        self._drain_timeout_s: Final = DRAIN_TIMEOUT_S * wait_scale
        self._handover_timeout_s: Final = HANDOVER_TIMEOUT_S * wait_scale
        self._policy: Final = FailoverPolicy(wait_scale)
        self._lock: Final = threading.Lock()

    def announce_stop(self) -> None:
        """Report another node as the master from now on, so that clients can switch before this node shuts down."""
        with self._lock:
            self._policy.is_stopping = True
        self.update()

    def drain(self) -> None:
        """Close each client connection after its last reply, and wait for that for at most `DRAIN_TIMEOUT_S`.

        First the peers must have stopped naming this node, or they would send its clients back.
        """
        _wait_until(lambda: not self._is_named_by_peer(), self._handover_timeout_s)
        self.update(closes_all=True)
        _wait_until(lambda: self._serving.gateway.failover.is_drained, self._drain_timeout_s)

    def _is_named_by_peer(self) -> bool:
        me, reports = self._network.registry.identity.node, self._network.router.heard.values()
        return any(each.is_candidate and each.nomination and each.nomination.node == me for each in reports)

    def update(self, *, closes_all: bool = False) -> None:
        """Observe the cluster, and tell the gateway of any change. Call it once before clients are served."""
        with self._lock:
            if (message := self._policy.observe(self._observe(), now(), closes_all=closes_all)) is not None:
                self._serving.to_gateway.tell(message)
            router, selection = self._network.router, self._policy.selection
            if (router.nomination, router.is_candidate) != (selection.nomination, selection.is_candidate):
                router.nomination, router.is_candidate = selection.nomination, selection.is_candidate
                self._network.report_now()

    def _observe(self) -> Observation:
        """Read the members and their reachability. Peers of older releases, which support neither the Sentinel nor the
        Cluster protocol, are left out.
        """
        identity, silent, met = self._network.registry.identity, self._network.silent(), self._network.met()
        return Observation(
            cluster=identity.cluster,
            me=self._me,
            others=tuple(
                NodeAddress(node=node, host=address.host, port=address.port, is_up=node not in silent)
                for node, address in identity.members.items()
                if node != identity.node and (node not in met or DISCOVERY in met[node].features)
            ),
            voters=[each.node for each in identity.last_configuration.members if each.standing == "voter"],
            missing=self._missing(),
            reports=self._network.router.heard,
            disconnected=[node for node, is_up in self._network.linked().items() if not is_up],
        )


def _wait_until(condition: Callable[[], bool], timeout_s: float) -> None:
    deadline = now() + timeout_s
    while not condition() and now() < deadline:
        time.sleep(DRAIN_POLL_S)
