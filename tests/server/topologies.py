"""Node addresses and topologies for the tests of the Sentinel and Cluster protocols."""

from dataclasses import replace

from messages.ids import NodeId
from messages.kvstore.topology import NodeAddress, Topology


def node(number: int, *, is_up: bool = True) -> NodeAddress:
    return NodeAddress(node=NodeId(f"{number:04X}"), host=f"db{number}", port=7000 + number, is_up=is_up)


HEALTHY = Topology(
    cluster="c", me=node(1), others=(node(2), node(3, is_up=False)), quorum=2, master=node(1), trouble=""
)
REPLICA = replace(HEALTHY, master=node(2))
CUT_OFF = replace(HEALTHY, me=node(1, is_up=False), master=None, trouble="no quorum")
