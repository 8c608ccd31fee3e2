"""Tests of a replicated class: its logic in memory, and a failover with real nodes."""

import pytest
from seat_reservation import SeatTakenError, Theatre

import typed_raft
from typed_raft.testing import LocalCluster


def test_a_party_gets_all_seats_or_none() -> None:
    """The exception undoes the reservation of A1."""
    theatre = Theatre.local()
    theatre.reserve("ann", ["A2"])
    with pytest.raises(SeatTakenError, match="A2 is taken"):
        theatre.reserve("bob", ["A1", "A2"])
    assert theatre.guests == {"A2": "ann"}


@pytest.mark.raft_cluster(objects=[Theatre])
def test_a_reservation_survives_the_leader(raft_cluster: LocalCluster) -> None:
    """The next leader knows the seat that the killed one has sold."""
    with typed_raft.connect(raft_cluster.addresses) as store:
        theatre = Theatre.open(store, "tonight")
        theatre.reserve("ann", ["A1"])
        raft_cluster.leader().kill()
        raft_cluster.wait_until_serving()
        assert theatre.guest_in("A1") == "ann"
