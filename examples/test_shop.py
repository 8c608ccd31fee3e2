"""Tests of the shop: its timers with the clock of a local object, and a wait for an order on real nodes."""

from datetime import timedelta

import pytest
from shop import Shop

import typed_raft
from typed_raft.testing import LocalCluster


def test_shop_releases_only_the_unpaid_reservation() -> None:
    """The test moves the clock, so it takes no time."""
    shop = Shop.local()
    shop.reserve(1, "tea")
    shop.reserve(2, "cake")
    shop.advance_time(timedelta(minutes=14))
    shop.pay(1)
    shop.advance_time(timedelta(minutes=1))
    assert [shop.state(number) for number in shop.newest(10)] == ["released", "paid"]
    with pytest.raises(ValueError, match="order 2 is released"):
        shop.pay(2)


@pytest.mark.raft_cluster(objects=[Shop])
def test_shop_releases_a_reservation_after_a_leader_kill(raft_cluster: LocalCluster) -> None:
    """The next leader runs the timer, and the watcher sees the result."""
    with typed_raft.connect(raft_cluster.addresses, failover_timeout_s=60) as store:
        shop = Shop.open(store, "main")
        shop.reserve(7, "tea", hold=timedelta(seconds=1))
        raft_cluster.leader().kill()
        outcome = next(state for state in shop.state.watch(7) if state != "reserved")
        assert (outcome, shop.list_timers()) == ("released", [])
