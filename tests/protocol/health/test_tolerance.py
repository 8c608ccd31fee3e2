"""Commands count a quorum as the nodes do."""

from actors.consensus.paper import quorum
from protocol.health.tolerance import majority


def test_commands_and_nodes_agree_on_the_size_of_a_majority() -> None:
    assert [majority(size) for size in range(100)] == [quorum.majority(size) for size in range(100)]
