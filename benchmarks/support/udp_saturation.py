"""How many puts a second a few replicas answer, when there is always more to do: real processes, and a bare network."""

from __future__ import annotations

from typing import Final

from benchmarks.support.udp_clients import SaturatingClient
from benchmarks.support.udp_cluster import UdpCluster

VALUE: Final = "v" * 32
KEYS: Final = 1000
WARM_UP_S: Final = 1.0


def puts_per_second(environment: dict[str, str], seconds: float) -> float:
    """The rate of answers `ok` over so many seconds, after a warm-up; exits when nobody ever leads.

    `environment` is added to that of the replicas.
    """
    with UdpCluster(environment) as cluster:
        cluster.wait_for_leader()
        client = SaturatingClient(cluster, keys=KEYS, value=VALUE)
        client.run(seconds=WARM_UP_S)
        return client.run(seconds=seconds)
