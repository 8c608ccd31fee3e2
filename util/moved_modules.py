"""The import paths of earlier releases, which keep working although their modules were moved or renamed."""

import sys
from collections.abc import Mapping, Sequence
from importlib.machinery import ModuleSpec
from importlib.util import module_from_spec
from types import ModuleType
from typing import TYPE_CHECKING, Final

from util.installation import PREFIX, load_module

if TYPE_CHECKING:
    from importlib.abc import Loader
else:
    Loader = object  # `importlib.abc` loads a dozen modules that a replica does not need

MOVED: Final[Mapping[str, str]] = {
    "actors.alarm": "actors.runtime.alarm",
    "actors.batch": "actors.replication.batch",
    "actors.clock": "actors.runtime.clock",
    "actors.consensus.acquaintances": "actors.consensus.disk_identity Acquaintances=DiskIdentityCheck",
    "actors.consensus.announcing": "actors.consensus.leader_messages",
    "actors.consensus.changing": "actors.consensus.membership_change Changing=MembershipChange",
    "actors.consensus.credible": "actors.consensus.term_limit TERM_CREDIBLE=TERM_PLAUSIBLE_MAX "
    "is_credible=is_plausible_term",
    "actors.consensus.loss_estimator": "actors.consensus.policies.loss_estimator",
    "actors.consensus.reach": "actors.consensus.policies.loss_estimator Effort=FanOut Reach=LossEstimator",
    "actors.consensus.standing": "actors.consensus.status Standing=RaftStatus standing_of=raft_status",
    "actors.consensus.transferring": "actors.consensus.leadership_transfer Transferring=LeadershipTransfer",
    "actors.core_inbox": "actors.runtime.core_inbox",
    "actors.handover": "actors.runtime.standby HandoverRuntime=StandbyRuntime",
    "actors.intake": "actors.runtime.intake",
    "actors.interruptible": "actors.runtime.interruptible",
    "actors.log_compaction": "actors.snapshots.log_compaction",
    "actors.log_size": "actors.snapshots.log_size",
    "actors.logical_clock": "actors.runtime.logical_clock",
    "actors.patience": "actors.replication.payload_timeout ORDINARY=DATAGRAM_CHARACTERS "
    "SLOW_PER_S=CHARACTERS_PER_S_MIN beyond_datagram=excess_characters more_time_s=extra_timeout_s",
    "actors.payload_timeout": "actors.replication.payload_timeout",
    "actors.progress": "actors.replication.progress",
    "actors.replicator_registry": "actors.replication.registry",
    "actors.round_trip": "actors.replication.round_trip",
    "actors.snapshot": "actors.snapshots.records",
    "actors.snapshot_readers": "actors.snapshots.readers",
    "actors.snapshot_sender": "actors.snapshots.sender",
    "actors.staff": "actors.replication.registry Replicators=ReplicatorRegistry",
    "actors.timers": "actors.runtime.timers",
    "actors.transfer": "actors.snapshots.transfer Transfer=SnapshotTransfer",
    "actors.udp": "actors.runtime.udp",
    "actors.watchdog": "actors.runtime.watchdog",
    "audit.stage": "audit.replaying.stage",
    "linearizability.answered_texts": "linearizability.observed_values",
    "linearizability.deeds": "linearizability.strings Deed=CommandModel",
    "linearizability.draws": "linearizability.random_pops",
    "linearizability.due": "linearizability.matchers InTurn=InOrder is_said=matches_reply",
    "linearizability.holdings": "linearizability.typed_values",
    "linearizability.judge": "linearizability.model_check",
    "linearizability.lifetimes": "linearizability.expiry",
    "linearizability.shortening": "linearizability.minimize",
    "messages.batch": "messages.kvstore.batch",
    "messages.call": "messages.kvstore.call",
    "messages.forwarding": "messages.kvstore.forwarding",
    "messages.gateway": "messages.kvstore.gateway",
    "messages.sizes": "messages.kvstore.sizes",
    "messages.store": "messages.kvstore.store",
}
"""For each old module: the module that replaces it, followed by `old=new` for each name that changed."""


class _MovedImporter(Loader):
    """Creates an old module from the names of its replacement."""

    def find_spec(self, name: str, _path: Sequence[str] | None, _target: object = None, /) -> ModuleSpec | None:
        return ModuleSpec(name, self) if name.startswith(PREFIX) and name.removeprefix(PREFIX) in MOVED else None

    def create_module(self, _spec: ModuleSpec, /) -> None:
        """Let the import system create the empty module."""

    def exec_module(self, module: ModuleType) -> None:
        replacement, *renamed = MOVED[module.__name__.removeprefix(PREFIX)].split()
        names = vars(load_module(replacement))
        vars(module).update({name: value for name, value in names.items() if not name.startswith("_")})
        vars(module).update({old: names[new] for old, new in (pair.split("=") for pair in renamed)})


_IMPORTER: Final = _MovedImporter()


def keep_old_paths(package: str) -> None:
    """Make the old modules of `package` importable. Call this at the end of its `__init__`, with `__name__`."""
    if _IMPORTER not in sys.meta_path:
        sys.meta_path.append(_IMPORTER)
    for name in vars(sys.modules[package]):
        if f"{package.removeprefix(PREFIX)}.{name}" in MOVED:  # a later import would replace this attribute
            old = sys.modules[f"{package}.{name}"] = module_from_spec(ModuleSpec(f"{package}.{name}", _IMPORTER))
            _IMPORTER.exec_module(old)
