"""Tests of a replicated class: its logic in memory, and a failover with real nodes."""

import pytest
from seat_reservation import SeatTakenError, Theatre

import typed_raft
from typed_raft.testing import LocalCluster


def test_seat_reservation_books_all_requested_seats_or_none() -> None:
    """The exception undoes the reservation of A1."""
    theatre = Theatre.local()
    theatre.reserve("ann", ["A2"])
    with pytest.raises(SeatTakenError, match="A2 is taken"):
        theatre.reserve("bob", ["A1", "A2"])
    assert theatre.guests == {"A2": "ann"}


@pytest.mark.raft_cluster(objects=[Theatre])
def test_seat_reservation_survives_a_leader_kill(raft_cluster: LocalCluster) -> None:
    """The next leader knows the seat that the killed one has sold."""
    with typed_raft.connect(raft_cluster.addresses) as store:
        theatre = Theatre.open(store, "tonight")
        theatre.reserve("ann", ["A1"])
        raft_cluster.leader().kill()
        raft_cluster.wait_until_serving()
        assert theatre.guest_in("A1") == "ann"
