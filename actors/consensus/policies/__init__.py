"""Replication policies, which decide which followers get an entry now, and how often. Safety depends on none of them.

`send_to_all` is the paper's behaviour. `thrifty` sends the fewest messages, and `hedged` saves CPU time under load.
"""

from collections.abc import Mapping

from actors.consensus.core import Core
from actors.consensus.leader_messages import ToReplicator
from actors.consensus.policies.hedged import HedgedPolicy
from actors.consensus.policies.send_to_all import ReplicationPolicy
from actors.consensus.policies.thrifty import ThriftyPolicy
from actors.consensus.requests import Requests
from messages.address import Address
from messages.ids import NodeId


def replication_policy(
    core: Core, requests: Requests, replicators: Mapping[NodeId, Address[ToReplicator]]
) -> ReplicationPolicy:
    """Create the policy that the settings `thrifty` and `hedge_ms` select."""
    policy = ThriftyPolicy if core.settings.thrifty else HedgedPolicy if core.settings.hedges else ReplicationPolicy
    return policy(core, requests, replicators)
