"""The explanation of each failed check on a few events: its lines, and the likeliest cause."""

import json
from pathlib import Path

import msgspec
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from simulator.explain import checks, trace
from simulator.explain.checks import explain
from simulator.explain.duplicates import duplicates
from simulator.explain.elections import no_leader
from simulator.explain.formatting import LINES_MAX, Diagnosis, Step, explanation, shortened
from simulator.explain.incorrect import incorrect
from simulator.explain.leadership import build_leader_history
from simulator.explain.processes import deaths
from simulator.explain.startup import missing_hello, too_early
from simulator.explain.traffic import too_little, too_much
from simulator.explain.unanswered import unanswered
from simulator.report.verdict import Check
from tests.simulator.explain.trail_builder import TrailBuilder
from tests.simulator.stage import config, play
from tests.sizes import sized
from trail.network.events import FILE, DatagramSent

ALL = tuple(checks._EXPLAINERS)
WRONG = "0001 answers the get g1 with 'old', not what its client last wrote to k"


def guess_of(told: Diagnosis | None) -> str:
    assert told is not None
    return told.guess


def texts_of(told: Diagnosis | None) -> list[str]:
    assert told is not None
    return [moment.text for moment in told.steps]


def written(scene: TrailBuilder, directory: Path) -> Path:
    (directory / FILE).write_bytes(b"".join(msgspec.json.encode(event) + b"\n" for event in scene.events))
    return directory


def broken(*names: str) -> list[Check]:
    return [Check(name=name, held=False, detail="") for name in names]


# --- wrong values ------------------------------------------------------------------------------------------------


def write(scene: TrailBuilder, at: float, value: str, replica: str = "0000") -> TrailBuilder:
    """A put that is on a majority when it is acknowledged."""
    scene.asks(at, replica, value, "k", value)
    scene.sends(at + 0.01, replica, "0002", "append", replica, term=1, entry=value)
    scene.sends(at + 0.02, "0002", replica, "appended", replica, term=1)
    return scene.answers(at + 0.03, replica, value, leader=replica)


def read(scene: TrailBuilder, at: float, leader: str, value: str = "old") -> TrailBuilder:
    scene.asks(at, "0001", "g1", "k")
    return scene.answers(at + 0.01, "0001", "g1", leader=leader, value=value, verdict=WRONG)


def wrong_value_of(scene: TrailBuilder) -> Diagnosis:
    told = incorrect(scene.trace, build_leader_history(scene.trace))
    assert told is not None
    return told


def test_simulator_diagnosis_blames_a_follower_that_serves_a_stale_local_read() -> None:
    told = wrong_value_of(read(write(write(TrailBuilder().begin(), 0, "old"), 1, "new"), 2, leader="0000"))
    assert "0001 does not name itself as leader, and perhaps answers from its own copy" in told.guess
    assert "by then 0000 and 0002 had received 'new', 2 of 3" in texts_of(told)
    assert "0001 answers 'old', and says that 0000 leads" in texts_of(told)


def test_simulator_diagnosis_blames_a_leader_elected_without_the_write() -> None:
    scene = write(write(TrailBuilder().begin(), 0, "old"), 1, "new")
    scene.sends(1.5, "0001", "0002", "append", "0001", term=2)
    assert "0001 was elected without 'new' in its log" in wrong_value_of(read(scene, 2, leader="0001")).guess


def test_simulator_diagnosis_does_not_count_an_append_of_an_older_term_as_stored() -> None:
    scene = write(write(TrailBuilder().begin(), 0, "old"), 1, "new")
    scene.sends(1.4, "0001", "0002", "request_vote", term=2)
    scene.sends(1.45, "0000", "0001", "append", "0000", term=1, entry="new")
    scene.sends(1.5, "0001", "0002", "append", "0001", term=2)
    assert "0001 may have rejected 'new', and been elected" in wrong_value_of(read(scene, 2, leader="0001")).guess


def test_simulator_diagnosis_blames_a_leader_that_received_but_did_not_apply_a_write() -> None:
    scene = write(write(TrailBuilder().begin(), 0, "old"), 1, "new")
    scene.sends(1.2, "0000", "0001", "append", "0000", term=1, entry="new")
    scene.sends(1.5, "0001", "0002", "append", "0001", term=2)
    assert "0001 had received 'new'" in wrong_value_of(read(scene, 2, leader="0001")).guess


def test_simulator_diagnosis_allows_for_values_that_replicas_encode_in_messages() -> None:
    scene = TrailBuilder().begin().sends(0, "0001", "0002", "append", "0001", entry="b2xk")
    for number, value in enumerate(("old", "new")):
        scene.asks(number, "0000", value, "k", value).answers(number + 0.1, "0000", value)
    told = wrong_value_of(read(scene, 2, leader="0001"))
    assert not [text for text in texts_of(told) if "had received" in text]
    assert "Unless your replica encodes values, writes are never replicated" in told.guess


def test_simulator_diagnosis_recognizes_the_value_of_another_key() -> None:
    scene = TrailBuilder().begin().asks(0, "0001", "p1", "other", "old").answers(0.1, "0001", "p1")
    told = wrong_value_of(read(scene, 2, leader="0001"))
    assert "'old' was never the value of this key, it was written to key 'other'" in told.guess


def test_simulator_diagnosis_recognizes_a_value_older_than_an_earlier_read() -> None:
    scene = (
        TrailBuilder()
        .begin()
        .asks(0, "0001", "p1", "k", "old")
        .answers(0.1, "0001", "p1")
        .asks(0.2, "0000", "p2", "k", "new")
    )
    scene.asks(0.3, "0000", "g0", "k").answers(0.4, "0000", "g0", value="new")
    assert "0000 has answered 'new' before" in wrong_value_of(read(scene, 2, leader="0001")).guess


# --- answers that are too many, or incorrect ---------------------------------------------------------------------


def test_simulator_diagnosis_names_both_replicas_that_answer_one_request() -> None:
    scene = TrailBuilder().begin().asks(0, "0000", "p1", "k", "v").answers(0.1, "0000", "p1")
    scene.answers(0.2, "0002", "p1", verdict="duplicate").answers(0.3, "0001", "p1", verdict="duplicate")
    told = duplicates(scene.trace)
    assert "0000 and 0002 both answer" in guess_of(told)
    assert texts_of(told)[-1] == "2 duplicate answers in all: 1 by 0001 and 1 by 0002"


def test_simulator_diagnosis_blames_a_replica_that_keeps_a_request_after_redirecting() -> None:
    scene = TrailBuilder().begin().asks(0, "0001", "p1", "k", "v").answers(0.1, "0001", "p1", "redirect")
    scene.sends(0.5, "0000", "0001", "append", "0000")
    scene.answers(0.6, "0001", "p1", verdict="0001 answers MID p1 again, after a redirected answer")
    assert "0001 kept the request after its redirect" in guess_of(
        incorrect(scene.trace, build_leader_history(scene.trace))
    )


def test_simulator_diagnosis_shows_the_first_incorrect_reply_and_counts_the_rest() -> None:
    scene = TrailBuilder().begin().asks(0, "0000", "p1", "k", "v")
    for number in range(3):
        verdict = f"answers MID 'x{number}', which client 0013 never sent"
        scene.answers(1 + number, "0000", f"x{number}", verdict=verdict)
    told = incorrect(scene.trace, build_leader_history(scene.trace))
    assert "a reply must copy the request's `MID`" in guess_of(told)
    assert texts_of(told)[:2] == ["0000 gets 'put' from 0013", "0000 answers MID 'x0', which client 0013 never sent"]
    assert texts_of(told)[-1] == "3 incorrect responses in all: 3 replies with an unknown MID"


# --- requests without an answer ----------------------------------------------------------------------------------


def why_unanswered(scene: TrailBuilder) -> str:
    return guess_of(unanswered(scene.notes(9, "the end").trace, build_leader_history(scene.trace), ("get", "put")))


def leading(scene: TrailBuilder, until: float = 9) -> TrailBuilder:
    """Let 0000 lead and send heartbeats that get no reply."""
    for tenth in range(int(until * 10)):
        scene.sends(tenth / 10, "0000", "0001", "append", "0000", term=1)
    return scene


def test_simulator_diagnosis_suggests_retransmitting_a_lost_write() -> None:
    scene = (
        TrailBuilder().begin().sends(0, "0000", "0001", "append", "0000", term=1).asks(0.1, "0000", "p1", "k", "value")
    )
    for name in ("0001", "0002"):
        scene.sends(0.2, "0000", name, "append", "0000", fate="dropped", term=1, entry="value")
    assert "Messages can be lost: retransmit it" in why_unanswered(
        scene.sends(8.9, "0000", "0001", "append", "0000", term=1)
    )


def test_simulator_diagnosis_blames_a_leader_that_does_not_commit_on_a_majority() -> None:
    scene = (
        TrailBuilder().begin().sends(0, "0000", "0001", "append", "0000", term=1).asks(0.1, "0000", "p1", "k", "value")
    )
    scene.sends(0.2, "0000", "0001", "append", "0000", term=1, entry="value")
    scene.sends(0.3, "0001", "0000", "appended", "0000", term=1)
    scene.sends(8.9, "0000", "0001", "append", "0000", term=1)
    assert "0000 does not answer. Perhaps it forgets to count itself" in why_unanswered(scene)


def test_simulator_diagnosis_blames_a_leader_that_ignores_a_write() -> None:
    scene = write(TrailBuilder().begin(), -1, "earlier").asks(0, "0000", "p1", "k", "value")
    assert "0000 leads, and never sends the write" in why_unanswered(leading(scene))


def test_simulator_diagnosis_infers_a_lost_request_from_later_answered_ones() -> None:
    scene = TrailBuilder().begin().sends(0, "0000", "0001", "append", "0000", term=1).asks(0.1, "0000", "g1", "k")
    scene.asks(1, "0000", "g2", "k").answers(1.1, "0000", "g2").sends(8.9, "0000", "0001", "append", "0000", term=1)
    assert "0000 answers later requests, so perhaps it lost this one" in why_unanswered(scene)


def test_simulator_diagnosis_blames_a_follower_that_neither_answers_nor_redirects() -> None:
    scene = TrailBuilder().begin().sends(-1, "0001", "0000", "appended", "0000").asks(0, "0001", "p1", "k", "value")
    assert "0001, which received the request, neither answers nor redirects" in why_unanswered(leading(scene))


def test_simulator_diagnosis_tells_a_partitioned_leader_to_step_down() -> None:
    scene = (
        TrailBuilder().begin().sends(-1, "0000", "0001", "append", "0000", term=1).asks(0, "0000", "p1", "k", "value")
    )
    scene.sends(1, "0001", "0002", "append", "0001", term=2)
    scene.sends(8.9, "0000", "0001", "append", "0000", fate="cut off", term=1)
    assert "0000 receives no message showing that 0001 leads" in why_unanswered(scene)


def test_simulator_diagnosis_excuses_a_killed_or_paused_replica_for_not_answering() -> None:
    killed = TrailBuilder().begin().asks(0, "0002", "p1", "k", "value").ends(0.1, "0002", "killed")
    assert "never answered, which is expected" in why_unanswered(killed)
    paused = leading(TrailBuilder().begin().asks(0, "0000", "p1", "k", "value"), until=1).notes(
        1, "paused 0000, the leader"
    )
    assert "never answered, which is expected" in why_unanswered(paused)


def test_simulator_diagnosis_prefers_a_request_at_a_live_replica_to_one_at_a_killed_one() -> None:
    scene = TrailBuilder().begin().asks(0, "0002", "p1", "k", "value").asks(0, "0002", "p2", "k", "value")
    scene.ends(0.1, "0002", "killed").sends(-1, "0001", "0000", "appended", "0000").asks(
        0.2, "0001", "p3", "k", "value"
    )
    assert "0001, which received the request, neither answers nor redirects" in why_unanswered(leading(scene))


# --- no leader ---------------------------------------------------------------------------------------------------


def why_no_leader(scene: TrailBuilder) -> Diagnosis:
    return no_leader(scene.trace, build_leader_history(scene.trace), scene.trace.began)


def test_simulator_diagnosis_reports_that_no_replica_requests_votes() -> None:
    assert "no replica requests votes" in why_no_leader(TrailBuilder().begin()).guess


def test_simulator_diagnosis_counts_a_pre_vote_as_a_vote_request() -> None:
    scene = TrailBuilder().begin().sends(1, "0000", "0001", "pre_vote", fate="cut off", term=0, last_log_index=0)
    told = why_no_leader(scene)
    assert "0000 asks 0001 for votes in term 0: no reply; it does not reach 0001 (cut off)" in texts_of(told)
    assert "partitioned from the majority cannot win" in told.guess


def test_simulator_diagnosis_lists_repeatedly_refused_elections() -> None:
    scene = TrailBuilder().begin()
    for term in range(1, 20):
        for name in ("0001", "0002"):
            scene.sends(term, "0000", name, "request_vote", term=term)
        scene.sends(term + 0.1, "0001", "0000", "vote", term=term, granted=False)
    told = why_no_leader(scene)
    assert "A vote is for one term" in told.guess
    assert texts_of(told)[1] == "0000 asks 0001 and 0002 for votes in term 1: 0001 refuses"
    assert len(told.steps) == 6
    assert "15 more elections" in texts_of(told)[3]


def test_simulator_diagnosis_blames_a_candidate_that_forgets_its_own_vote() -> None:
    scene = (
        TrailBuilder()
        .begin()
        .sends(1, "0000", "0001", "request_vote", term=1)
        .sends(1.1, "0001", "0000", "vote", term=1)
    )
    assert "0000 has 1 vote and its own, which is a majority of 3" in why_no_leader(scene).guess


def test_simulator_diagnosis_distinguishes_late_votes_from_split_votes() -> None:
    five = ("0000", "0001", "0002", "0003", "0004")
    late, split = TrailBuilder(five).begin(), TrailBuilder(five).begin()
    for term in range(1, 4):
        late.sends(term, "0000", "0001", "request_vote", term=term)
        late.sends(term + 0.1, "0001", "0000", "vote", term=max(term - 1, 1))
        split.sends(term, "0000", "0001", "request_vote", term=term).sends(
            term, "0003", "0004", "request_vote", term=term
        )
        split.sends(term + 0.1, "0001", "0000", "vote", term=term).sends(term + 0.1, "0004", "0003", "vote", term=term)
    assert "the election timeout is too short" in why_no_leader(late).guess
    assert "votes are split" in why_no_leader(split).guess


def test_simulator_diagnosis_of_a_late_first_leader_gives_the_start_of_its_election(tmp_path: Path) -> None:
    scene = TrailBuilder().begin().asks(0, "0000", "p1", "k", "v").sends(2, "0000", "0001", "request_vote", term=1)
    scene.sends(2.1, "0001", "0000", "vote", term=1).sends(2.2, "0000", "0001", "append", "0000", term=1)
    scene.answers(2.3, "0000", "p1")
    (told,) = explain(written(scene, tmp_path), broken("clients had keys to read"))
    assert told.events[-1] == "   2.200  0000 becomes the first leader, 2.2 s after the first request"
    assert "no write can be acknowledged before there is a leader" in told.guess


# --- processes and traffic ---------------------------------------------------------------------------------------


def test_simulator_diagnosis_suspects_that_a_very_slow_replica_never_announces_itself() -> None:
    scene = (
        TrailBuilder().starts(-5, "0000").starts(-5, "0001").starts(-5, "0002").hello(-4.9, "0000").hello(-4.8, "0001")
    )
    early = scene.sends(-4.7, "0000", "0002", "request_vote", fate="before hello")
    assert "0000 sends request_vote 0.20 s after its own hello" in guess_of(too_early(early.trace))
    late = TrailBuilder().starts(-5, "0000").starts(-5, "0002").hello(-4.9, "0000")
    late.sends(0, "0000", "0002", "append", fate="before hello")
    assert "perhaps it never would have" in guess_of(too_early(late.trace))


def test_simulator_diagnosis_of_an_exit_before_hello_shows_the_last_output() -> None:
    scene = TrailBuilder().starts(-5, "0000").hello(-4, "0000").starts(-5, "0001").starts(-5, "0002").hello(-4, "0002")
    told = missing_hello(scene.ends(-4, "0001", "died", "usage: replica PORT").trace)
    assert "| usage: replica PORT" in texts_of(told)
    assert "it exits before sending hello" in guess_of(told)


@pytest.mark.parametrize(
    ("last_words", "code", "guess"),
    [
        (
            "Traceback (most recent call last):\n  File ...\nKeyError: 'term'",
            1,
            "missing dictionary key, 'term': a field",
        ),
        ("panic: runtime error: index out of range\n\ngoroutine 1", 2, "an uncaught error"),
        ("", 0, "the program returned normally"),
        ("", -11, "killed by signal 11"),
    ],
)
def test_simulator_diagnosis_of_a_crash_uses_the_output_or_the_exit_code(
    last_words: str, code: int, guess: str
) -> None:
    scene = TrailBuilder().begin().sends(1, "0000", "0001", "append").ends(2, "0001", "died", last_words, code)
    told = deaths(scene.trace)
    assert guess in guess_of(told)
    assert texts_of(told)[0].startswith("0001 gets 'append' from 0000: {")


def test_simulator_diagnosis_of_a_crash_shows_the_first_client_request_after_the_last_reply() -> None:
    scene = TrailBuilder().begin().asks(0.5, "0001", "held", "k").asks(1, "0001", "done", "k")
    scene.answers(1.1, "0001", "done").asks(1.2, "0002", "elsewhere", "k").asks(1.3, "0001", "fatal", "k", "v")
    scene.asks(1.4, "0001", "unread", "k").sends(1.5, "0000", "0001", "append")
    request, last, *_ = texts_of(deaths(scene.ends(2, "0001", "died", "ZeroDivisionError").trace))
    assert request.startswith("0001 gets 'put' from 0013 and never replies: {")
    assert '"MID": "fatal"' in request
    assert last == "0001 gets 'append' from 0000, its last datagram, which it may not have read"


def test_simulator_diagnosis_shows_the_replicas_own_frame_of_a_long_traceback() -> None:
    frames = [f'  File "/usr/lib/python3.11/json/{number}.py", line 1, in f\n    call()' for number in range(5)]
    own = '  File "/home/me/replica.py", line 7, in run\n    json.loads(data)'
    words = "\n".join(["Traceback (most recent call last):", own, *frames, "json.decoder.JSONDecodeError: Extra data"])
    told = deaths(TrailBuilder().begin().ends(2, "0001", "died", words).trace)
    assert texts_of(told)[1:] == [
        "| Traceback (most recent call last):",
        "|   …",
        '|   File "/home/me/replica.py", line 7, in run',
        "|     json.loads(data)",
        "|   …",
        "| json.decoder.JSONDecodeError: Extra data",
    ]
    assert "the received data is not valid JSON" in guess_of(told)


def test_simulator_diagnosis_distinguishes_idle_flooding_from_traffic_per_request() -> None:
    alone, asked = TrailBuilder().begin(), TrailBuilder().begin()
    for number in range(100):
        alone.sends(number / 10, "0000", "0001", "heartbeat")
    for number in range(5):
        asked.asks(number, "0000", f"p{number}", "k", "v")
        for _ in range(50):
            asked.sends(number + 0.01, "0000", "0001", "entry")
    assert "0000 sends heartbeat far more often than it gets a message" in guess_of(too_much(alone.trace))
    assert "0000 sends 50 entry for one put" in guess_of(too_much(asked.trace))


def test_simulator_diagnosis_counts_unreplicated_writes_per_replica() -> None:
    scene = TrailBuilder().begin().asks(0, "0001", "p1", "k", "v").answers(0.1, "0001", "p1")
    assert "puts answered ok: 1 by 0001" in texts_of(too_little(scene.trace))


# --- the whole ---------------------------------------------------------------------------------------------------


def test_simulator_has_a_diagnosis_for_every_check_that_can_fail() -> None:
    assert {check.name for check in play(config()).checks} == set(ALL) - {"settles, and stays quiet"}


def test_simulator_diagnosis_shared_by_two_checks_is_shown_once(tmp_path: Path) -> None:
    scene = leading(TrailBuilder().begin().asks(0, "0000", "p1", "k", "value"))
    first, second = explain(written(scene, tmp_path), broken("some state was stored", "puts answered"))
    assert len(first.events) > 1
    assert (second.events, second.guess) == ((" " * 10 + "see 'some state was stored'",), "")


def test_simulator_gives_no_diagnosis_for_passed_checks_or_runs_without_an_audit_trail(tmp_path: Path) -> None:
    held = [Check(name=name, held=True, detail="") for name in ALL]
    assert explain(written(TrailBuilder().begin(), tmp_path), held) == ()
    (tmp_path / "empty").mkdir()
    assert explain(tmp_path / "empty", broken(*ALL)) == ()


def test_simulator_diagnosis_says_when_a_long_audit_trail_was_truncated(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(trace, "EVENTS_MAX", 20)
    scene = leading(TrailBuilder().begin().asks(0, "0000", "p1", "k", "value"))
    (told,) = explain(written(scene, tmp_path), broken("puts answered"))
    assert "later events were not analysed: the trail is too long" in told.events[-1]


def test_the_place_where_a_long_trail_was_truncated_is_not_taken_for_a_stall(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(trace, "EVENTS_MAX", 20)
    scene = leading(TrailBuilder().begin().asks(0, "0000", "p1", "k", "value"))
    (told,) = explain(written(scene, tmp_path), broken("settles, and stays quiet"))
    (line,) = told.events
    assert "later events were not analysed: the trail is too long" in line
    assert not told.guess


def test_simulator_diagnosis_escapes_control_characters_and_newlines() -> None:
    told = explanation("check", Diagnosis([Step(1.5, "0000 says \x1b[2J\nand\r more")], "no\nguess"), 1.0)
    assert told.lines == (r"   0.500  0000 says \x1b[2J\nand\r more", r"Hint: no\nguess")


def test_long_simulator_diagnosis_is_shortened_in_the_middle_with_a_count() -> None:
    shown = shortened([Step(float(number), str(number)) for number in range(100)], 5)
    assert [moment.text for moment in shown] == ["0", "1", "… 96 more like these …", "98", "99"]


WORD = st.text(max_size=5)
PLAIN = st.none() | st.booleans() | st.integers() | st.floats(allow_nan=False, allow_infinity=False) | WORD
VALUES = st.recursive(
    PLAIN, lambda inner: st.lists(inner, max_size=3) | st.dictionaries(WORD, inner, max_size=3), max_leaves=5
)
NAMES = st.sampled_from(("term", "currentTerm", "granted", "success", "voteGranted", "log")) | WORD
TYPES = st.sampled_from(("request_vote", "vote", "append", "voteReply", "get", "")) | WORD
REPLICA = st.sampled_from(("0000", "0001", "0002"))
FATES = st.sampled_from(("delivered", "under way", "dropped", "cut off", "to nobody", "before hello"))
LEADER = REPLICA | st.sampled_from(("FFFF", "", "0013"))
SENT = st.tuples(REPLICA, REPLICA, TYPES, LEADER, FATES, st.dictionaries(NAMES, VALUES, max_size=4))
ANSWERS = st.tuples(REPLICA, st.sampled_from(("ok", "redirect", "fail")), LEADER, WORD)
ENDS = st.tuples(REPLICA, st.sampled_from(("killed", "died", "lost")), st.text(max_size=20))


@settings(deadline=None, max_examples=sized(60))
@given(sent=st.lists(SENT, max_size=12), answers=st.lists(ANSWERS, max_size=6), ends=st.lists(ENDS, max_size=3))
def test_simulator_diagnoses_every_check_for_arbitrary_replica_messages(sent, answers, ends, tmp_path_factory) -> None:
    scene = TrailBuilder().begin()
    for number, (src, dst, kind, leader, fate, more) in enumerate(sent):
        message = {**more, "src": src, "dst": dst, "type": kind, "leader": leader}
        raw = msgspec.Raw(json.dumps(message).encode())
        scene.add(
            DatagramSent(at=100.0 + number, number=number + 1, src=src, dst=dst, type=kind, fate=fate, message=raw)
        )
    for number, (replica, kind, leader, value) in enumerate(answers):
        verdict = ("", "duplicate", WRONG, "0001 answers MID p1 again, after a redirected answer")[number % 4]
        mid = f"m{number // 2}"
        scene.asks(20 + number, replica, mid, "k", None if number % 3 else value)
        scene.answers(20 + number, replica, mid, kind, leader, verdict, value=value)
    for replica, how, last_words in ends:
        scene.ends(40, replica, how, last_words)
    detail = "0000, more than 5 messages were sent, get m0 of client 0013"
    checks = [Check(name=name, held=False, detail=detail) for name in ALL]
    for told in explain(written(scene, tmp_path_factory.mktemp("run")), checks):
        assert 1 <= len(told.events) <= LINES_MAX
        assert not any("\n" in line for line in told.lines)


@pytest.mark.parametrize(
    ("kind", "fields"),
    [("append_rejected", {}), ("appendFail", {}), ("appended", {"ok": False}), ("reply", {"body": {"result": False}})],
)
def test_simulator_diagnosis_does_not_count_a_rejection_as_a_copy(kind, fields) -> None:
    scene = TrailBuilder().begin().asks(0, "0000", "p1", "k", "value")
    for at in range(9):
        scene.sends(at + 0.8, "0000", "0001", "append", "0000", term=1, entry="value")
        scene.sends(at + 0.9, "0001", "0000", kind, "0000", term=1, **fields)
    assert why_unanswered(scene).startswith("0001 got the write, and then sent rejections.")
    assert guess_of(too_much(scene.trace)).startswith("most messages to 0000 are rejections, 9 in all.")


@pytest.mark.parametrize("value", ["1", "a", "append", "term", 'say "hi"', "é", "k", "0000", "", "earlier"])
def test_simulator_diagnosis_does_not_find_a_typed_value_in_other_messages(value) -> None:
    scene = write(TrailBuilder().begin(), -1, "earlier").asks(0, "0000", "p1", "k", value)
    scene.sends(0.1, "0000", "0002", "append", "0000", fate="dropped", term=1, entry=["p1", "k", value])
    scene.sends(0.2, "0000", "0001", "append", "0000", term=1, entry=["p0", "k", "earlier"])
    scene.sends(0.3, "0001", "0000", "appended", "0000", term=1)
    assert "retransmit it" in why_unanswered(scene.sends(8.9, "0000", "0001", "append", "0000", term=1))


def test_simulator_diagnosis_does_not_blame_a_candidate_that_saw_a_newer_term_before_its_votes() -> None:
    scene = TrailBuilder().begin().sends(1, "0000", "0001", "request_vote", term=1)
    scene.sends(1.1, "0002", "0000", "vote", term=2, granted=False).sends(1.2, "0001", "0000", "vote", term=1)
    assert why_no_leader(scene).guess == ""


@pytest.mark.parametrize("named", ["0000", "0002"])
def test_simulator_diagnosis_does_not_blame_a_silent_replica_that_is_cut_off(named) -> None:
    scene = TrailBuilder().begin().sends(-1, "0000", "0002", "append", named, term=1).asks(0, "0000", "g1", "k")
    scene.sends(8.9, "0001", "0000", "append", "0001", fate="cut off", term=2)
    assert why_unanswered(scene).startswith("a partition still separates 0000 from the leader")
