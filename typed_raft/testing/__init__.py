"""Tools for tests: clusters of real and of virtual nodes, and mocks for an actor's peers. See `docs/python.md`.

Only the names in `__all__` are public; the submodules are internal. Each name is imported when it is first used.
"""

from typing import TYPE_CHECKING

from util.lazy_imports import lazy_attributes

__all__ = [
    "AuditProbe",
    "ConsensusDriver",
    "Exploration",
    "LocalCluster",
    "LocalClusterError",
    "LocalNode",
    "LocalProxy",
    "ManualTimer",
    "MemoryStorage",
    "NetworkProbe",
    "Pending",
    "Probe",
    "RequestCounts",
    "SyncedMemoryStorage",
    "VirtualCluster",
    "explore",
]

if TYPE_CHECKING:
    from actors.storage import MemoryStorage, SyncedMemoryStorage
    from typed_raft.testing.cluster import LocalCluster, LocalClusterError, LocalNode
    from typed_raft.testing.consensus_driver import ConsensusDriver
    from typed_raft.testing.counts import Exploration, RequestCounts
    from typed_raft.testing.exploring import explore
    from typed_raft.testing.probes import AuditProbe, ManualTimer, NetworkProbe, Probe
    from typed_raft.testing.proxy import LocalProxy
    from typed_raft.testing.virtual import Pending, VirtualCluster
else:
    __getattr__ = lazy_attributes(
        __name__,
        {
            "actors.storage": ("MemoryStorage", "SyncedMemoryStorage"),
            "typed_raft.testing.cluster": ("LocalCluster", "LocalClusterError", "LocalNode"),
            "typed_raft.testing.consensus_driver": ("ConsensusDriver",),
            "typed_raft.testing.counts": ("Exploration", "RequestCounts"),
            "typed_raft.testing.probes": ("AuditProbe", "ManualTimer", "NetworkProbe", "Probe"),
            "typed_raft.testing.proxy": ("LocalProxy",),
            "typed_raft.testing.virtual": ("Pending", "VirtualCluster"),
            "typed_raft.testing.exploring": ("explore",),
        },
    )
