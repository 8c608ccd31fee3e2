"""Maximum put throughput of three replica processes behind a minimal UDP router."""

from __future__ import annotations

from typing import Final

from benchmarks.support.udp_clients import SaturatingClient
from benchmarks.support.udp_cluster import UdpCluster

VALUE: Final = "v" * 32
KEYS: Final = 1000
WARM_UP_S: Final = 1.0


def puts_per_second(environment: dict[str, str], seconds: float) -> float:
    """Return the rate of acknowledged puts over `seconds`, after a warm-up; exits if no leader is elected.

    `environment` holds additional environment variables for the replicas.
    """
    with UdpCluster(environment) as cluster:
        cluster.wait_for_leader()
        client = SaturatingClient(cluster, keys=KEYS, value=VALUE)
        client.run(seconds=WARM_UP_S)
        return client.run(seconds=seconds)
