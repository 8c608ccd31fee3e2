"""The entry point of monitoring: provides the metrics for `INFO`, and the sources of the HTTP routes."""

from collections.abc import Callable, Mapping, Set
from dataclasses import dataclass
from typing import Final

import msgspec

from actors.consensus.actor import Consensus
from actors.consensus.status import RaftStatus, raft_status
from actors.runtime.clock import now
from actors.runtime.dispatcher import SharedMailbox
from actors.runtime.interface import Handler, Receives
from actors.runtime.logical_clock import LogicalClock
from actors.runtime.standby import StandbyRuntime
from kvstore.wiring import DETACHABLE
from messages.address import Address
from protocol.health.cluster import ClusterHealth
from server.monitoring.core_query import CoreQuery
from server.monitoring.health import NodeHealth
from server.monitoring.metrics import MetricSources, as_info, collect_metrics
from server.monitoring.record import HealthRecord
from server.peers.transport import Network


class MonitoredRuntime(StandbyRuntime):
    """The runtime of a server node. Monitoring can read its Raft status, and query an actor on its core thread."""

    consensus: Consensus

    def __init__(
        self,
        *,
        network: Network,
        clock: LogicalClock,
        fail_stop: Callable[[BaseException], None],
        on_tick: Callable[[], None],
        on_stuck: Callable[[str], None],
    ) -> None:
        super().__init__(
            bound=network.listener,
            clock=clock,
            fail_stop=fail_stop,
            intake=network,
            detachable=DETACHABLE,
            watched=("log_store",),
        )
        self.on_tick, self.on_stuck = on_tick, on_stuck
        self._handlers: Final[dict[str, Handler]] = {}

    def _share[M](self, name: str, mailbox: SharedMailbox[M]) -> SharedMailbox[M]:
        self._handlers[name] = super()._share(name, mailbox).deliver
        return mailbox

    def deliver(self, name: str, message: object) -> None:
        """Let an actor handle `message` now, ahead of the queue. Call it on the core thread, not from that actor."""
        self._handlers[name](message)

    def spawn_core[**P, M](
        self, name: str, actor: Callable[P, Receives[M]], /, *args: P.args, **kwargs: P.kwargs
    ) -> Address[M]:
        """Spawn the Consensus actor, and remember the instance."""

        def build(*args: P.args, **kwargs: P.kwargs) -> Receives[M]:
            built = actor(*args, **kwargs)
            core: object = built
            assert isinstance(core, Consensus)
            self.consensus = core
            return built

        return super().spawn_core(name, build, *args, **kwargs)

    def standing(self) -> RaftStatus:
        """Return the current Raft status. Must run on the core thread."""
        return raft_status(self.consensus, now())


@dataclass(frozen=True, slots=True, kw_only=True)
class Monitor:
    """A node's metrics and health. `build` has the version, cluster and node labels.

    `sources`, `cluster` and `node` are only for the core thread. The store and gateway actors may be running on other
    threads meanwhile, so only their counters are read. `stuck` returns the reason if one of them makes no progress.
    """

    sources: MetricSources
    cluster: Callable[[], ClusterHealth]
    node: Callable[[], NodeHealth]
    record: HealthRecord
    core_query: CoreQuery
    build: Mapping[str, str]
    stuck: Callable[[], str]

    def info(self, wanted: Set[str], latest: ClusterHealth | None) -> Mapping[str, Mapping[str, object]]:
        """Return the `INFO` sections `metrics` and `health`, if they are wanted. Must run on the core thread.

        Only a request that names one has the cluster judged anew. Monitors that poll all sections get the `latest`
        verdict, which is at most a quarter of a second old.
        """
        sections: dict[str, Mapping[str, object]] = {}
        if wanted.isdisjoint(("default", "all", "everything", "metrics", "health")):
            return sections
        health = latest if latest is not None and wanted.isdisjoint(("metrics", "health")) else self.cluster()
        if wanted != {"health"}:
            sections["metrics"] = as_info(collect_metrics(self.sources, health))
        if "health" in wanted:
            sections["health"] = {"report": _json(health), "traffic": _json(self.record.history.recent(now()))}
        return sections


def _json(content: object) -> str:
    return msgspec.json.encode(content).decode()
