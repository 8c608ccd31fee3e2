"""The time at which the leader executes commands steps back only when the cluster clock is corrected."""

import pytest

from actors.settings import CLUSTER
from kvstore.store.actor import Store
from messages.entry import Entry
from messages.kvstore.batch import Batch
from messages.kvstore.forwarding import ForwardedRequest
from messages.kvstore.store import Forwarded, TimeOfDay
from messages.leadership import Leadership, Propose, VersionEnabled
from messages.state_machine import Apply
from messages.timer import TimerFired
from messages.versions import NEWEST
from messages.wire import Forward
from tests.actors.probes import AuditProbe, FakeTimer, Probe, Wire
from tests.kvstore.single_leader import call


class LeadingStore:
    """A leader's store whose cluster time is 10,000 ms at the monotonic time 0."""

    def __init__(self) -> None:
        self.consensus, self.sent = Probe(), 0
        self.store = Store(
            me="0000",
            process="p",
            settings=CLUSTER,
            audit=AuditProbe().log,
            datagrams=Wire(),
            consensus=self.consensus,
            log_store=Probe(),
            gateway=Probe(),
            timer=FakeTimer(),
        )
        self.store.on_receive(VersionEnabled(version=NEWEST))
        self.store.on_receive(TimeOfDay(at=0.0, unix_ms=10_000))
        self.store.on_receive(Leadership(term=1, leader="0000"))
        self.store.on_receive(Apply(first=1, entries=(Entry(term=1, batch=Batch(changes=(), answers=())),)))

    def write(self, at: float) -> None:
        self.sent += 1
        asked = (ForwardedRequest(connection=1, call=call("SET", "key", "value", "PX", "100000")),)
        names = {"src": "0000", "dst": "0000", "leader": "0000", "asker": "p"}
        forward = Forward(**names, term=1, first=self.sent, settled=0, asked=asked)
        self.store.on_receive(Forwarded(forwards=(forward,), at=at))

    def commit(self) -> int:
        """Commit the write in flight, and return the cluster time at which it was executed."""
        (proposed,) = self.consensus.take()
        assert isinstance(proposed, Propose)
        self.store.on_receive(Apply(first=proposed.after + 1, entries=(Entry(term=1, batch=proposed.batch),)))
        return int(dict(proposed.batch.changes)["k/0.0/key"].split(":")[1]) - 100_000


def test_delayed_timer_message_does_not_set_the_leaders_time_back() -> None:
    leader = LeadingStore()
    leader.write(at=2.0)
    leader.write(at=2.0)
    leader.store.on_receive(TimerFired(at=1.0, epoch=leader.store._alarm._epoch))
    assert [leader.commit(), leader.commit()] == [12_000, 12_000]


@pytest.mark.parametrize(("announced_ms", "used_ms"), [(11_999, 12_000), (7_000, 7_000)])
def test_rounding_of_the_cluster_clock_does_not_set_the_time_back_but_a_correction_does(announced_ms, used_ms) -> None:
    leader = LeadingStore()
    leader.write(at=2.0)
    assert leader.commit() == 12_000
    leader.store.on_receive(TimeOfDay(at=2.0, unix_ms=announced_ms))
    leader.write(at=2.0)
    assert leader.commit() == used_ms
