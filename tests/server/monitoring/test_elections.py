"""The history of elections and transfers: its texts, and its exchange through the health reports."""

import pytest

from messages.causes import Cause
from messages.leadership import LeadershipReported
from protocol.health.report import NodeReport
from server.monitoring.elections import KEPT_MAX, ElectionHistory


def reported(outcome="elected", cause=Cause.TIMEOUT, *, term=4, peer="0003", reason="") -> LeadershipReported:
    return LeadershipReported(outcome=outcome, term=term, cause=cause, peer=peer, reason=reason, duration_s=0.71)


def history(node="0001") -> tuple[ElectionHistory, list[str]]:
    log = []
    return ElectionHistory(node, log.append), log


def report_of(own: ElectionHistory, at: float, process="p") -> NodeReport:
    return NodeReport(node="0001", process=process, state="healthy", elections=own.own(at))


@pytest.mark.parametrize(
    ("cause", "text"),
    [
        (Cause.TIMEOUT, "election timeout, after 0.7 s without a message from leader 0003"),
        (Cause.CONNECTIONS_CLOSED, "the connections from leader 0003 closed, because its process ended or they were"),
        (Cause.DISK_STALLED, "leader 0003 stepped down because it could not write to its disk"),
        (Cause.NO_MAJORITY, "leader 0003 stepped down because it got no replies from a majority"),
        (Cause.OPERATOR, "leader 0003 handed over at an operator's request"),
        (Cause.PRIORITY, "leader 0003 handed over because of --leader-priority"),
        ("from a later release", "leader 0003 stepped down."),
    ],
)
def test_won_election_is_logged_with_its_cause(cause, text) -> None:
    own, log = history()
    own.record(reported(cause=cause), 0)
    assert len(log) == 1
    assert log[0].startswith(f"Node 0001 won the election in term 4. Cause: {text}")


def test_node_that_is_cut_off_logs_its_failed_elections_once() -> None:
    own, log = history()
    for at in range(0, 100, 10):
        own.record(reported("not_elected", reason="not enough answers"), at)
    assert len(log) == len(own.latest(100)) == 1


def test_failed_transfer_is_logged_again_only_after_a_pause_in_the_retries() -> None:
    own, log = history()
    for at in 0, 2, 4, 6, 20:
        own.record(reported("not_transferred", Cause.PRIORITY, reason="no other replica answers"), at)
    text = "Node 0001 tried to transfer leadership to node 0003 because of --leader-priority, and failed: "
    assert log == [f"{text}the successor did not reply."] * 2
    own.record(reported("not_transferred", Cause.OPERATOR, reason="no other replica answers"), 30)
    own.record(reported("transferred", Cause.PRIORITY), 40)
    assert own.priority_transfers_failed == 2


def test_peer_logs_each_event_once_and_keeps_its_age() -> None:
    (own, _), (peer, log) = history(), history("0002")
    for term in range(1, 21):
        own.record(reported(term=term), term)
        for later in 0.25, 0.5:
            peer.merge(report_of(own, term + later), 1000 + term + later)
    assert len(log) == 20
    assert peer.latest(1030) == own.latest(30)
    assert len(peer.latest(1030)) == KEPT_MAX


def test_restarted_peer_has_new_events_although_their_numbers_repeat() -> None:
    peer, log = history("0002")
    for process in "pq":
        own, _ = history()
        own.record(reported(), 0)
        peer.merge(report_of(own, 0, process), 0)
    assert len(log) == 2


def test_node_that_starts_shows_old_events_but_does_not_log_them() -> None:
    (own, _), (peer, log) = history(), history("0002")
    own.record(reported(), 0)
    peer.merge(report_of(own, 600), 5)
    assert (log, [each.age_ms for each in peer.latest(5)]) == ([], [600_000])


def test_removed_leader_does_not_take_silence_for_a_failed_transfer() -> None:
    own, log = history()
    own.record(reported("not_transferred", Cause.REMOVAL, reason="no other replica answers"), 0)
    assert log == []
