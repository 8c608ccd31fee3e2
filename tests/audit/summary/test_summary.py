"""The summary lists problems first, and its figures match the records."""

import json
import os
import re
from pathlib import Path

import pytest

from audit.__main__ import main
from audit.reading.directory import read
from audit.summary.anomalies import anomalies_of
from audit.summary.collector import Summary, summary_of
from audit.summary.lanes import lanes_of
from audit.summary.requests import latency_of
from audit.summary.text import text_of
from audit.timeline.text import Painter
from tests.audit.small_run import small_run
from tests.audit.summary.summaries import NOW_S, sentences, written
from tests.audit.trails import WALL, Replica, encoded, event, opened, replicas


@pytest.fixture
def summary(tmp_path: Path) -> Summary:
    small_run(tmp_path)
    return summary_of(read(tmp_path), now_s=NOW_S)


@pytest.fixture
def of_events(tmp_path: Path) -> Summary:
    small_run(tmp_path, events_only=True)
    return summary_of(read(tmp_path), now_s=NOW_S)


def test_audit_summary_lists_anomalies(summary: Summary) -> None:
    assert sentences(summary) == [
        "0003 was killed, cut off, or is still running: its trail ends at 3.400 s, before the others.",
        "1 campaign for leadership failed: 1 of 0003.",
        "1 request at 0001 never answered: M3.",
        "1 x datagram rejected: untyped at $.type.",
    ]
    assert not any(anomaly.is_wrong for anomaly in anomalies_of(summary))


def test_audit_summary_treats_a_freshly_written_trail_as_still_running(tmp_path: Path) -> None:
    """0001 and 0002 said that they stopped; 0003 did not, and its file is fresh."""
    small_run(tmp_path)
    os.utime(tmp_path / "0003.jsonl", (1000, 1000))
    fresh, old = (summary_of(read(tmp_path), now_s=now_s) for now_s in (1004.9, 1005.0))
    assert "0003 may still be running: its last record is at 3.400 s." in sentences(fresh)
    assert not any("running?" in sentence for sentence in sentences(old))
    assert [life.ending for life in fresh.lives] == ["stopped", "stopped", "running"]
    assert "x" not in list(lanes_of(fresh, 56))[2]


def test_audit_summary_gives_stop_and_restart_times_of_a_replica(tmp_path: Path) -> None:
    cluster = replicas()
    for replica in cluster:
        replica.says(9, "node.stopped", "node", signal="SIGTERM")
    cluster[1].records[-1]["at"] = 4
    again = [
        opened("0002", ("0001", "0003"), incarnation=2, at=5.0, wall=WALL + 5),
        event("0002", 9, 1, "node.stopped"),
    ]
    (tmp_path / "0002.2.jsonl").write_bytes(encoded(again))
    assert "0002 was stopped at 4.000 s, and started again at 5.000 s." in sentences(written(tmp_path, *cluster))


def test_audit_summary_treats_a_request_at_a_running_replica_as_pending(tmp_path: Path) -> None:
    (alone,) = replicas(1)
    ask = {"src": "0011", "dst": "0001", "leader": "FFFF", "type": "get", "MID": "M1", "key": "k"}
    alone.hears(1, json.dumps(ask))
    alone.says(1, "role.changed", role="leader", previous="candidate", term=1, reason="elected")
    assert "1 request at 0001 never answered: M1." in sentences(written(tmp_path, alone))
    os.utime(tmp_path / "0001.jsonl", (1000, 1000))
    living = summary_of(read(tmp_path), now_s=1001)
    assert "1 request at 0001 not answered yet: M1." in sentences(living)
    text = text_of(living, width=80, painter=Painter(coloured=False))
    assert "term 1    0001   from     1.000 s to     1.000 s: still running?" in text


def test_audit_summary_gives_the_votes_and_duration_of_an_election(summary: Summary) -> None:
    won, lost = summary.campaigns
    assert (won.node, won.term, won.outcome, won.votes) == ("0001", 1, "won", {"0001", "0002"})
    assert won.against == {"0003": "voted for another"}
    assert won.took_ms == pytest.approx(50)
    assert (lost.node, lost.outcome, lost.ending, lost.voted) == ("0003", "lost", "not enough answers", False)


def test_audit_summary_counts_a_vote_granted_after_a_refusal(tmp_path: Path) -> None:
    first, second, third = replicas()
    first.says(1, "role.changed", role="pre_candidate", previous="follower", term=0, reason="election timeout")
    second.says(2, "pre_vote.answered", candidate="0001", proposed=1, refusal="a leader lives")
    second.says(3, "pre_vote.answered", candidate="0001", proposed=1)
    (campaign,) = written(tmp_path, first, second, third).campaigns
    assert (campaign.pre_votes, campaign.against, campaign.outcome) == ({"0001", "0002"}, {}, "open")


def test_audit_summary_counts_late_pre_votes_of_a_candidate_that_has_skipped_terms(tmp_path: Path) -> None:
    first, second, third = replicas()
    first.says(1, "role.changed", role="pre_candidate", previous="follower", term=3, reason="election timeout")
    first.says(2, "role.changed", role="candidate", previous="pre_candidate", term=5004, reason="pre-vote won")
    first.says(2, "term.advanced", term=5004, previous=3)
    third.says(3, "pre_vote.answered", candidate="0001", proposed=4)
    second.says(4, "vote.granted", candidate="0001", term=5004)
    summary = written(tmp_path, first, second, third)
    (campaign,) = summary.campaigns
    assert (campaign.term, campaign.pre_votes, campaign.votes) == (5004, {"0001", "0003"}, {"0001", "0002"})
    assert summary.terms_without_leader == (5004,)


def test_audit_summary_ignores_a_refusal_after_a_vote_or_after_the_campaign(tmp_path: Path) -> None:
    first, second, third = replicas()
    first.says(1, "role.changed", role="candidate", previous="follower", term=1, reason="election timeout")
    second.says(2, "vote.granted", candidate="0001", term=1)
    second.says(3, "pre_vote.answered", candidate="0001", proposed=1, refusal="its term is over")
    third.says(3, "vote.refused", candidate="0001", term=1, reason="voted for another")
    first.says(4, "role.changed", role="follower", previous="candidate", term=1, reason="a majority refused")
    third.says(5, "vote.refused", candidate="0001", term=1, reason="its term is over")
    summary = written(tmp_path, first, second, third)
    assert summary.campaigns[0].against == {"0003": "voted for another"}
    assert 'reporting "a majority refused"' in text_of(summary, width=80, painter=Painter(coloured=False))


@pytest.mark.parametrize(("ends_at", "counts"), [(1.01, (0, 1)), (2, (1, 0))])
def test_audit_summary_does_not_call_a_message_lost_that_may_be_in_flight(tmp_path, ends_at, counts) -> None:
    first, second, third = replicas()
    first.sends(1, "consensus", 1, "leader_check", "0002", term=1)
    second.receives(1.002, first.sends(1.001, "consensus", 1, "leader_check", "0002", term=1))
    second.says(ends_at, "message.outdated", type="vote_reply", peer="0003", term=1)
    (kind,) = written(tmp_path, first, second, third).messages
    assert (kind.lost, kind.unrecorded) == counts


def test_audit_summary_lists_leaders_and_their_terms(tmp_path: Path) -> None:
    first, second, third = replicas()
    first.says(1, "term.advanced", term=1, previous=0)
    first.says(1, "role.changed", role="leader", previous="candidate", term=1, reason="elected")
    second.says(2, "term.advanced", term=2, previous=1)
    second.clock = 1
    second.says(3, "term.advanced", term=3, previous=2)
    second.says(3, "role.changed", role="leader", previous="candidate", term=3, reason="elected")
    first.clock = 2
    first.says(4, "role.changed", role="follower", previous="leader", term=1, reason="append of a newer term")
    summary = written(tmp_path, first, second, third)
    assert [(each.node, each.term, each.began_at, each.ended_at) for each in summary.leaderships] == [
        ("0001", 1, 1.0, 4.0),
        ("0002", 3, 3.0, None),
    ]
    assert "The leader changed: 0001 (term 1), then 0002 (term 3)." in sentences(summary)
    assert "Terms without a leader: 2." in sentences(summary)


def test_audit_summary_flags_two_leaders_in_one_term_as_an_error(tmp_path: Path) -> None:
    cluster = replicas()
    for replica in cluster[:2]:
        replica.says(1, "role.changed", role="leader", previous="candidate", term=1, reason="elected")
    summary = written(tmp_path, *cluster)
    first = anomalies_of(summary)[0]
    assert (first.is_wrong, first.sentence) == (True, "Term 1 had more than one leader: 0001, 0002.")
    assert main(["summary", str(tmp_path)]) == 1


def test_audit_summary_flags_a_failed_replica_as_an_error(tmp_path: Path) -> None:
    cluster = replicas()
    cluster[0].says(1, "node.failed", "node", thread="core", error="AssertionError()", traceback="...")
    summary = written(tmp_path, *cluster)
    assert anomalies_of(summary)[0].sentence == "0001 failed: AssertionError(), at 1.000 s."
    assert anomalies_of(summary)[0].is_wrong


def test_audit_summary_flags_a_follower_that_lost_acknowledged_entries(tmp_path: Path) -> None:
    cluster = replicas()
    cluster[0].says(1, "follower.lost_entries", "consensus", peer="0002", term=1, match_index=7)
    first = anomalies_of(written(tmp_path, *cluster))[0]
    assert (first.is_wrong, first.sentence) == (
        True,
        "0002 acknowledged entries up to 7, but did not have them all, as 0001 found at 1.000 s.",
    )


def test_audit_summary_flags_trail_damage_as_an_error(tmp_path: Path) -> None:
    small_run(tmp_path)
    path = tmp_path / "0001.jsonl"
    path.write_bytes(path.read_bytes().replace(b'"candidate"', b'"undecided"', 1))
    assert anomalies_of(summary_of(read(tmp_path), now_s=NOW_S))[0].is_wrong


def test_audit_summary_gives_the_reasons_of_fail_replies_and_invalid_messages(tmp_path: Path) -> None:
    cluster = replicas()
    cluster[0].says(1, "request.answered", mid="M1", client="0011", answer="fail", reason="too many requests are open")
    cluster[0].says(1, "message.impossible", type="append", peer="0002", reason="another one leads")
    cluster[0].says(1, "message.outdated", type="vote_reply", peer="0002", term=1)
    found = sentences(written(tmp_path, *cluster))
    assert "1 request answered fail: too many requests are open." in found
    assert "1 x impossible append: another one leads." in found
    assert not any("outdated" in sentence for sentence in found), "outdated messages are normal"


def test_audit_summary_counts_sent_received_and_lost_messages(summary: Summary) -> None:
    assert [(each.type, each.sent, each.received, each.lost) for each in summary.messages] == [
        ("append", 4, 2, 1),
        ("request_vote", 2, 2, 0),
        ("vote_reply", 2, 2, 0),
        ("append_accepted", 1, 1, 0),
    ]


def test_audit_summary_counts_a_message_that_arrived_twice_as_repeated(tmp_path: Path) -> None:
    first, second, third = replicas()
    payload = first.sends(1, "consensus", 1, "leader_check", "0002", term=1)
    second.receives(2, payload, payload)
    (kind,) = written(tmp_path, first, second, third).messages
    assert (kind.sent, kind.received, kind.lost, kind.repeated) == (1, 2, 0, 1)


def test_audit_summary_counts_requests_per_replica(summary: Summary) -> None:
    first, second = summary.requests["0001"], summary.requests["0002"]
    assert (first.taken, dict(first.answers), first.open) == (2, {"ok": 1}, {"M3"})
    assert (second.taken, dict(second.answers), second.held, second.open) == (1, {"redirect": 1}, 1, set())


def test_audit_summary_measures_latency_from_socket_to_reply(summary: Summary) -> None:
    assert summary.latencies["put"].median_ms == pytest.approx(5)
    assert summary.latencies["redirect"].worst_ms == pytest.approx(10)


def test_audit_summary_gives_latency_as_count_median_p99_and_maximum() -> None:
    latency = latency_of([float(number) for number in range(101)])
    assert latency is not None
    assert (latency.count, latency.median_ms, latency.p99_ms, latency.worst_ms) == (101, 50, 99, 100)
    assert latency_of([]) is None


def test_audit_summary_progress_is_the_applied_index_over_time(summary: Summary) -> None:
    assert summary.progress.times == pytest.approx([0.5, 1, 1.5, 2, 2.5, 3, 3.5, 4, 4.5, 5])
    assert summary.progress.applied["0001"] == (0, 0, 1, 1, 1, 1, 1, 1, 1, 1)
    assert summary.progress.applied["0002"] == (0, 0, 0, 0, 1, 1, 1, 1, 1, 1)
    assert summary.progress.applied["0003"] == (0,) * 10


def test_audit_summary_lanes_show_each_replicas_role_over_time(summary: Summary) -> None:
    first, second, third, axis, *_ = lanes_of(summary, 56)
    assert first == "0001  " + "·1" + "━" * 48
    assert second == "0002  " + "·" * 50
    assert third == "0003  " + "·" * 30 + "ppppp" + "x"
    assert axis.startswith("      0.0       1.0       2.0")
    assert axis.endswith("5.0 s")


def test_audit_summary_shows_a_long_term_whole_or_not_at_all(tmp_path: Path) -> None:
    first, second, third = replicas()
    for at, term in (1, 7), (2, 22690), (2.2, 104711), (4.9, 170003):
        first.says(at, "role.changed", role="leader", previous="candidate", term=term, reason="elected")
        first.says(at + 0.1, "role.changed", role="follower", previous="leader", term=term, reason="no majority")
    summary = written(tmp_path, first, second, third)
    assert re.findall(r"\d+", next(iter(lanes_of(summary, 56)))) == ["0001", "7", "104711"]
    text = text_of(summary, width=100, painter=Painter(coloured=False))
    rows = re.findall(r"term \d+ +0001 ", text)
    assert (len(rows), {len(row) for row in rows}) == (4, {len("term 170003 0001 ")})


def test_audit_summary_chart_and_legend_fit_the_requested_width(summary: Summary) -> None:
    for width in (40, 56, 200):
        lines = list(lanes_of(summary, width))
        assert max(map(len, lines)) <= width
        legend = " ".join(" ".join(lines[4:]).split())
        assert legend.startswith("· follower p pre-candidate")
        assert legend.endswith("x trail ends early")


def test_audit_summary_wraps_its_sentences_on_request(summary: Summary) -> None:
    text = text_of(summary, width=52, painter=Painter(coloured=False), folds=True)
    sentences_and_lanes = text.partition("Applied entries")[0].splitlines()
    assert max(map(len, sentences_and_lanes)) <= 52
    whole = text_of(summary, width=52, painter=Painter(coloured=False))
    assert "".join(text.split()) == "".join(whole.split()), "a long path may be broken"


def test_audit_summary_axis_labels_do_not_overlap(summary: Summary) -> None:
    for width in range(26, 120):
        axis = list(lanes_of(summary, width))[3]
        assert set(axis.split()) <= {"0.0", "1.0", "2.0", "3.0", "4.0", "5.0", "s"}


def test_audit_summary_of_a_trail_without_messages_says_what_was_not_recorded(of_events: Summary) -> None:
    text = text_of(of_events, width=100, painter=Painter(coloured=False))
    assert "elected after 50.0 ms" in text
    assert "Messages were not recorded (level events)" in text
    assert "not recorded (level events)" in text
    assert of_events.messages == ()


def test_audit_summary_counts_records_per_replica_and_actor(summary: Summary) -> None:
    assert sum(life.records for life in summary.lives) == 60
    assert all(sum(life.by_actor.values()) == life.records for life in summary.lives)


def test_audit_summary_json_has_the_same_content_as_the_text(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    small_run(tmp_path)
    assert main(["summary", str(tmp_path), "--json"]) == 0
    whole = json.loads(capsys.readouterr().out)
    assert whole["anomalies"][1]["sentence"] == "1 campaign for leadership failed: 1 of 0003."
    assert whole["summary"]["leaderships"][0]["node"] == "0001"
    assert whole["summary"]["messages"][0]["lost"] == whole["summary"]["messages"][0]["unrecorded"] == 1


def test_jq_example_in_the_audit_summary_help_selects_a_value(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(SystemExit):
        main(["summary", "--help"])
    (path,) = re.findall(r"--json \| jq \.([\w.]+)", capsys.readouterr().out)
    small_run(tmp_path)
    main(["summary", str(tmp_path), "--json"])
    found = json.loads(capsys.readouterr().out)
    for name in path.split("."):
        found = found[name]
    assert found


def test_audit_summary_handles_a_replica_that_did_nothing(tmp_path: Path) -> None:
    summary = written(tmp_path, Replica(node="0001", peers=[]))
    assert sentences(summary) == ["No leader was elected."]
    assert "0.0 s, 1 trail, 1 record\n" in text_of(summary, width=80, painter=Painter(coloured=False))
