"""Released names of `actors` that were renamed still import from their old modules."""

from pkgutil import resolve_name

import pytest

RENAMED = {
    "consensus.acquaintances:Acquaintances": "consensus.disk_identity:DiskIdentityCheck",
    "consensus.changing:Changing": "consensus.membership_change:MembershipChange",
    "consensus.credible:TERM_CREDIBLE": "consensus.term_limit:TERM_PLAUSIBLE_MAX",
    "consensus.credible:TERM_JUMP_MAX": "consensus.term_limit:TERM_JUMP_MAX",
    "consensus.credible:is_credible": "consensus.term_limit:is_plausible_term",
    "consensus.installing:Installing": "consensus.installing:SnapshotReceiver",
    "consensus.reach:Effort": "consensus.loss_estimator:FanOut",
    "consensus.reach:Reach": "consensus.loss_estimator:LossEstimator",
    "consensus.standing:Standing": "consensus.status:RaftStatus",
    "consensus.standing:standing_of": "consensus.status:raft_status",
    "consensus.transferring:Transferring": "consensus.leadership_transfer:LeadershipTransfer",
    "patience:ORDINARY": "payload_timeout:DATAGRAM_CHARACTERS",
    "patience:SLOW_PER_S": "payload_timeout:CHARACTERS_PER_S_MIN",
    "patience:beyond_datagram": "payload_timeout:excess_characters",
    "patience:more_time_s": "payload_timeout:extra_timeout_s",
    "staff:Replicators": "replicator_registry:ReplicatorRegistry",
    "staff:Replicators.hire": "replicator_registry:ReplicatorRegistry.spawn",
    "transfer:Transfer": "transfer:SnapshotTransfer",
}


@pytest.mark.parametrize(("old", "new"), RENAMED.items())
def test_an_old_name_is_an_alias_of_the_new_one(old: str, new: str) -> None:
    assert resolve_name(f"actors.{old}") is resolve_name(f"actors.{new}")
