"""Clock skew is logged once, a delayed report is not skew, and the store gets cluster time."""

import pytest

from messages.members import Configuration, Member
from server.peers import clock_skew
from server.peers.clock_skew import SAMPLES, ClockSkewDetector, Timekeeper
from tests.actors.probes import AuditProbe
from tests.server.stage import names

A, B = names(2)


class SkewSampler:
    """A clock skew detector whose samples arrive with given delays."""

    def __init__(self) -> None:
        self.said: list[str] = []
        self.audit = AuditProbe()
        self.clocks = ClockSkewDetector(self.audit.log, self.said.append)
        self.now = 1_000_000

    def hear(self, node, ahead_ms, delays_ms=(1,)) -> None:
        for number in range(SAMPLES):
            self.now += 100
            self.clocks.sample(node, self.now + ahead_ms - delays_ms[number % len(delays_ms)], self.now)


@pytest.mark.parametrize(("ahead_ms", "how"), [(3000, "3.0 s ahead of"), (-1500, "1.5 s behind")])
def test_clock_skew_over_a_second_is_logged_once(ahead_ms, how) -> None:
    sampler = SkewSampler()
    for _ in range(3):
        sampler.hear(A, 999)
        sampler.hear(B, ahead_ms, delays_ms=(0, 700))
    assert sampler.said == [f"The clock of node 0002 is {how} this node's; synchronize the machines' clocks."]
    assert len(sampler.audit.events("clock.differs")) == 1
    assert sampler.clocks.ahead_ms == {B: ahead_ms}
    sampler.hear(B, 0)
    assert sampler.clocks.ahead_ms == {}


def test_delayed_samples_of_a_paused_node_are_not_clock_skew() -> None:
    sampler = SkewSampler()
    sampler.hear(A, 0, delays_ms=(5000, 4000, 3000, 1))
    assert (sampler.said, sampler.clocks.ahead_ms) == ([], {})


def test_peers_that_send_no_time_are_not_checked_for_skew() -> None:
    sampler = SkewSampler()
    for _ in range(SAMPLES):
        sampler.clocks.sample(A, 0, sampler.now)
    assert sampler.said == []


def test_cluster_time_changes_are_logged_when_uncertain_agreed_or_stepped(monkeypatch) -> None:
    true_ms, hour_ms = 1_767_225_600_000, 3_600_000
    monkeypatch.setattr(clock_skew, "now", lambda: 5.0)
    monkeypatch.setattr(clock_skew, "wall_ms", lambda: true_ms + hour_ms)
    me, one, other, learner = names(4)
    members = (Member(node=me), Member(node=one), Member(node=other), Member(node=learner, standing="learner"))
    audit, said, told = AuditProbe(), [], []
    keeper = Timekeeper(me, Configuration(members=members, next=5), audit.log, said.append)
    keeper.tell_store = told.append
    assert keeper.update() == (true_ms + hour_ms, 0)
    keeper.receive(learner, true_ms + hour_ms, 0)
    keeper.receive(one, true_ms, 0)
    keeper.receive(other, true_ms, 0)
    assert keeper.update() == (true_ms + hour_ms, true_ms)
    keeper.configure(Configuration(members=(Member(node=me), Member(node=one), Member(node=learner)), next=5))
    keeper.update()
    assert [(time.unix_ms - true_ms, time.uncertainty_ms, time.has_majority) for time in told] == [
        (hour_ms, 0, False),
        (0, hour_ms, True),
        (0, 0, True),
        (hour_ms, 0, True),
    ]
    assert [len(audit.events(f"clock.{name}")) for name in ("uncertain", "agreed", "stepped")] == [1, 1, 1]
    assert "differ by 3600.0 s, and no majority agrees" in said[0]
    assert "stepped by +3600.0 s" in said[2]
