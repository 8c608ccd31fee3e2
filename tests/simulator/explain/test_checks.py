"""What is told of each broken check, on a few events: the lines, and the likeliest cause."""

from __future__ import annotations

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
from tests.simulator.explain.scenes import Scene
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


def written(scene: Scene, directory: Path) -> Path:
    (directory / FILE).write_bytes(b"".join(msgspec.json.encode(event) + b"\n" for event in scene.events))
    return directory


def broken(*names: str) -> list[Check]:
    return [Check(name=name, held=False, detail="") for name in names]


# --- wrong values ------------------------------------------------------------------------------------------------


def write(scene: Scene, at: float, value: str, replica: str = "0000") -> Scene:
    """A put that a majority has when it is answered."""
    scene.asks(at, replica, value, "k", value)
    scene.sends(at + 0.01, replica, "0002", "append", replica, term=1, entry=value)
    scene.sends(at + 0.02, "0002", replica, "appended", replica, term=1)
    return scene.answers(at + 0.03, replica, value, leader=replica)


def read(scene: Scene, at: float, leader: str, value: str = "old") -> Scene:
    scene.asks(at, "0001", "g1", "k")
    return scene.answers(at + 0.01, "0001", "g1", leader=leader, value=value, verdict=WRONG)


def wrong_value_of(scene: Scene) -> Diagnosis:
    told = incorrect(scene.trace, build_leader_history(scene.trace))
    assert told is not None
    return told


def test_a_follower_that_answers_from_its_own_copy_is_named() -> None:
    told = wrong_value_of(read(write(write(Scene().begin(), 0, "old"), 1, "new"), 2, leader="0000"))
    assert "0001 does not lead, and answers from its own copy" in told.guess
    assert "by then 0000 and 0002 had received 'new', 2 of 3" in texts_of(told)
    assert "0001 answers 'old', and says that 0000 leads" in texts_of(told)


def test_a_leader_that_was_elected_without_the_write_is_named() -> None:
    scene = write(write(Scene().begin(), 0, "old"), 1, "new")
    scene.sends(1.5, "0001", "0002", "append", "0001", term=2)
    assert "0001 was elected without 'new' in its log" in wrong_value_of(read(scene, 2, leader="0001")).guess


def test_what_came_in_an_older_term_was_refused_and_is_in_no_log() -> None:
    scene = write(write(Scene().begin(), 0, "old"), 1, "new")
    scene.sends(1.4, "0001", "0002", "request_vote", term=2)
    scene.sends(1.45, "0000", "0001", "append", "0000", term=1, entry="new")
    scene.sends(1.5, "0001", "0002", "append", "0001", term=2)
    assert "0001 was elected without 'new' in its log" in wrong_value_of(read(scene, 2, leader="0001")).guess


def test_a_leader_that_has_the_write_and_answers_another_has_not_applied_it() -> None:
    scene = write(write(Scene().begin(), 0, "old"), 1, "new")
    scene.sends(1.2, "0000", "0001", "append", "0000", term=1, entry="new")
    scene.sends(1.5, "0001", "0002", "append", "0001", term=2)
    assert "0001 had received 'new'" in wrong_value_of(read(scene, 2, leader="0001")).guess


def test_where_values_cannot_be_found_in_messages_nothing_is_said_of_who_had_them() -> None:
    scene = Scene().begin().sends(0, "0001", "0002", "append", "0001", entry="b2xk")
    for number, value in enumerate(("old", "new")):
        scene.asks(number, "0000", value, "k", value).answers(number + 0.1, "0000", value)
    told = wrong_value_of(read(scene, 2, leader="0001"))
    assert not [text for text in texts_of(told) if "had received" in text]
    assert "Unless your replica encodes values, writes are never replicated" in told.guess


def test_the_value_of_another_key_is_said_to_be_that() -> None:
    scene = Scene().begin().asks(0, "0001", "p1", "other", "old").answers(0.1, "0001", "p1")
    told = wrong_value_of(read(scene, 2, leader="0001"))
    assert "'old' was never the value of this key, it was written to key 'other'" in told.guess


def test_a_value_that_is_older_than_one_that_was_read_before_is_said_to_be_that() -> None:
    scene = (
        Scene().begin().asks(0, "0001", "p1", "k", "old").answers(0.1, "0001", "p1").asks(0.2, "0000", "p2", "k", "new")
    )
    scene.asks(0.3, "0000", "g0", "k").answers(0.4, "0000", "g0", value="new")
    assert "0000 has answered 'new' before" in wrong_value_of(read(scene, 2, leader="0001")).guess


# --- answers that are too many, or incorrect ---------------------------------------------------------------------


def test_two_replicas_that_answer_one_request_are_both_named() -> None:
    scene = Scene().begin().asks(0, "0000", "p1", "k", "v").answers(0.1, "0000", "p1")
    scene.answers(0.2, "0002", "p1", verdict="duplicate").answers(0.3, "0001", "p1", verdict="duplicate")
    told = duplicates(scene.trace)
    assert "0000 and 0002 both answer" in guess_of(told)
    assert texts_of(told)[-1] == "2 duplicate answers in all: 1 by 0001 and 1 by 0002"


def test_a_request_that_was_kept_after_its_redirect_is_told_by_what_came_meanwhile() -> None:
    scene = Scene().begin().asks(0, "0001", "p1", "k", "v").answers(0.1, "0001", "p1", "redirect")
    scene.sends(0.5, "0000", "0001", "append", "0000")
    scene.answers(0.6, "0001", "p1", verdict="0001 answers MID p1 again, after a redirected answer")
    assert "0001 kept the request after its redirect" in guess_of(
        incorrect(scene.trace, build_leader_history(scene.trace))
    )


def test_the_first_incorrect_answer_is_shown_and_the_others_are_counted() -> None:
    scene = Scene().begin().asks(0, "0000", "p1", "k", "v")
    for number in range(3):
        verdict = f"answers MID 'x{number}', which client 0013 never sent"
        scene.answers(1 + number, "0000", f"x{number}", verdict=verdict)
    told = incorrect(scene.trace, build_leader_history(scene.trace))
    assert "a reply must copy the request's `MID`" in guess_of(told)
    assert texts_of(told)[:2] == ["0000 gets 'put' from 0013", "0000 answers MID 'x0', which client 0013 never sent"]
    assert texts_of(told)[-1] == "3 incorrect responses in all: 3 replies with an unknown MID"


# --- requests without an answer ----------------------------------------------------------------------------------


def why_unanswered(scene: Scene) -> str:
    return guess_of(unanswered(scene.notes(9, "the end").trace, build_leader_history(scene.trace), ("get", "put")))


def leading(scene: Scene, until: float = 9) -> Scene:
    """0000 leads, and sends heartbeats, which nobody answers."""
    for tenth in range(int(until * 10)):
        scene.sends(tenth / 10, "0000", "0001", "append", "0000", term=1)
    return scene


def test_a_write_that_is_sent_once_and_lost_is_to_be_sent_again() -> None:
    scene = Scene().begin().sends(0, "0000", "0001", "append", "0000", term=1).asks(0.1, "0000", "p1", "k", "value")
    for name in ("0001", "0002"):
        scene.sends(0.2, "0000", name, "append", "0000", fate="dropped", term=1, entry="value")
    assert "Messages can be lost: retransmit it" in why_unanswered(
        scene.sends(8.9, "0000", "0001", "append", "0000", term=1)
    )


def test_a_write_that_a_majority_has_confirmed_is_counted_wrongly() -> None:
    scene = Scene().begin().sends(0, "0000", "0001", "append", "0000", term=1).asks(0.1, "0000", "p1", "k", "value")
    scene.sends(0.2, "0000", "0001", "append", "0000", term=1, entry="value")
    scene.sends(0.3, "0001", "0000", "appended", "0000", term=1)
    scene.sends(8.9, "0000", "0001", "append", "0000", term=1)
    assert "0000 does not commit it. Perhaps it forgets to count itself" in why_unanswered(scene)


def test_a_leader_that_does_nothing_with_a_write_is_told_so() -> None:
    scene = write(Scene().begin(), -1, "earlier").asks(0, "0000", "p1", "k", "value")
    assert "0000 leads, and does nothing with the request" in why_unanswered(leading(scene))


def test_a_request_that_was_overlooked_is_told_by_later_ones_that_were_answered() -> None:
    scene = Scene().begin().sends(0, "0000", "0001", "append", "0000", term=1).asks(0.1, "0000", "g1", "k")
    scene.asks(1, "0000", "g2", "k").answers(1.1, "0000", "g2").sends(8.9, "0000", "0001", "append", "0000", term=1)
    assert "0000 answers later requests, so it has lost this one" in why_unanswered(scene)


def test_a_follower_that_neither_answers_nor_redirects_is_told_so() -> None:
    scene = Scene().begin().sends(-1, "0001", "0000", "appended", "0000").asks(0, "0001", "p1", "k", "value")
    assert "0001, which received the request, neither answers nor redirects" in why_unanswered(leading(scene))


def test_a_leader_that_cannot_hear_of_the_next_one_is_told_to_step_down_by_itself() -> None:
    scene = Scene().begin().sends(-1, "0000", "0001", "append", "0000", term=1).asks(0, "0000", "p1", "k", "value")
    scene.sends(1, "0001", "0002", "append", "0001", term=2)
    scene.sends(8.9, "0000", "0001", "append", "0000", fate="cut off", term=1)
    assert "0000 receives no message showing that 0001 leads" in why_unanswered(scene)


def test_who_was_killed_or_stopped_could_not_answer() -> None:
    killed = Scene().begin().asks(0, "0002", "p1", "k", "value").ends(0.1, "0002", "killed")
    assert "never answered, which is expected" in why_unanswered(killed)
    paused = leading(Scene().begin().asks(0, "0000", "p1", "k", "value"), until=1).notes(1, "paused 0000, the leader")
    assert "never answered, which is expected" in why_unanswered(paused)


def test_what_was_lost_with_a_killed_replica_is_passed_over_where_another_could_have_answered() -> None:
    scene = Scene().begin().asks(0, "0002", "p1", "k", "value").asks(0, "0002", "p2", "k", "value")
    scene.ends(0.1, "0002", "killed").sends(-1, "0001", "0000", "appended", "0000").asks(
        0.2, "0001", "p3", "k", "value"
    )
    assert "0001, which received the request, neither answers nor redirects" in why_unanswered(leading(scene))


# --- no leader ---------------------------------------------------------------------------------------------------


def why_no_leader(scene: Scene) -> Diagnosis:
    return no_leader(scene.trace, build_leader_history(scene.trace), scene.trace.began)


def test_where_nobody_asks_for_votes_that_is_said() -> None:
    assert "no replica requests votes" in why_no_leader(Scene().begin()).guess


def test_who_asks_first_whether_it_could_win_is_no_replica_that_asks_nobody() -> None:
    scene = Scene().begin().sends(1, "0000", "0001", "pre_vote", fate="cut off", term=0, last_log_index=0)
    told = why_no_leader(scene)
    assert "0000 asks 0001 for votes in term 0: no reply; it does not reach 0001 (cut off)" in texts_of(told)
    assert "partitioned from the majority cannot win" in told.guess


def test_voters_that_do_not_vote_are_told_that_a_vote_is_for_one_term() -> None:
    scene = Scene().begin()
    for term in range(1, 20):
        for name in ("0001", "0002"):
            scene.sends(term, "0000", name, "request_vote", term=term)
        scene.sends(term + 0.1, "0001", "0000", "vote", term=term, granted=False)
    told = why_no_leader(scene)
    assert "A vote is for one term" in told.guess
    assert texts_of(told)[1] == "0000 asks 0001 and 0002 for votes in term 1: 0001 refuses"
    assert len(told.steps) == 6
    assert "15 more elections" in texts_of(told)[3]


def test_a_candidate_with_a_majority_that_does_not_lead_forgets_its_own_vote() -> None:
    scene = Scene().begin().sends(1, "0000", "0001", "request_vote", term=1).sends(1.1, "0001", "0000", "vote", term=1)
    assert "0000 has 1 vote and its own, which is a majority of 3" in why_no_leader(scene).guess


def test_votes_that_come_too_late_are_told_from_split_ones() -> None:
    five = ("0000", "0001", "0002", "0003", "0004")
    late, split = Scene(five).begin(), Scene(five).begin()
    for term in range(1, 4):
        late.sends(term, "0000", "0001", "request_vote", term=term)
        late.sends(term + 0.1, "0001", "0000", "vote", term=max(term - 1, 1))
        split.sends(term, "0000", "0001", "request_vote", term=term).sends(
            term, "0003", "0004", "request_vote", term=term
        )
        split.sends(term + 0.1, "0001", "0000", "vote", term=term).sends(term + 0.1, "0004", "0003", "vote", term=term)
    assert "the election timeout is too short" in why_no_leader(late).guess
    assert "votes are split" in why_no_leader(split).guess


def test_a_first_leader_that_comes_late_is_told_by_when_its_election_began(tmp_path: Path) -> None:
    scene = Scene().begin().asks(0, "0000", "p1", "k", "v").sends(2, "0000", "0001", "request_vote", term=1)
    scene.sends(2.1, "0001", "0000", "vote", term=1).sends(2.2, "0000", "0001", "append", "0000", term=1)
    scene.answers(2.3, "0000", "p1")
    (told,) = explain(written(scene, tmp_path), broken("clients had keys to read"))
    assert told.events[-1] == "   2.200  0000 becomes the first leader, 2.2 s after the first request"
    assert "no write can be acknowledged before there is a leader" in told.guess


# --- processes and traffic ---------------------------------------------------------------------------------------


def test_who_takes_much_longer_than_all_others_to_say_hello_perhaps_never_does() -> None:
    scene = Scene().starts(-5, "0000").starts(-5, "0001").starts(-5, "0002").hello(-4.9, "0000").hello(-4.8, "0001")
    early = scene.sends(-4.7, "0000", "0002", "request_vote", fate="before hello")
    assert "0000 sends request_vote 0.20 s after its own hello" in guess_of(too_early(early.trace))
    late = Scene().starts(-5, "0000").starts(-5, "0002").hello(-4.9, "0000")
    late.sends(0, "0000", "0002", "append", fate="before hello")
    assert "perhaps it never would have" in guess_of(too_early(late.trace))


def test_a_replica_that_ends_before_its_hello_is_told_by_its_last_words() -> None:
    scene = Scene().starts(-5, "0000").hello(-4, "0000").starts(-5, "0001").starts(-5, "0002").hello(-4, "0002")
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
def test_a_death_is_told_by_what_was_printed_or_how_it_ended(last_words: str, code: int, guess: str) -> None:
    scene = Scene().begin().sends(1, "0000", "0001", "append").ends(2, "0001", "died", last_words, code)
    told = deaths(scene.trace)
    assert guess in guess_of(told)
    assert texts_of(told)[0].startswith("0001 gets 'append' from 0000: {")


def test_of_a_long_traceback_the_replicas_own_line_is_shown() -> None:
    frames = [f'  File "/usr/lib/python3.11/json/{number}.py", line 1, in f\n    call()' for number in range(5)]
    own = '  File "/home/me/replica.py", line 7, in run\n    json.loads(data)'
    words = "\n".join(["Traceback (most recent call last):", own, *frames, "json.decoder.JSONDecodeError: Extra data"])
    told = deaths(Scene().begin().ends(2, "0001", "died", words).trace)
    assert texts_of(told)[1:] == [
        "| Traceback (most recent call last):",
        "|   …",
        '|   File "/home/me/replica.py", line 7, in run',
        "|     json.loads(data)",
        "|   …",
        "| json.decoder.JSONDecodeError: Extra data",
    ]
    assert "the received data is not valid JSON" in guess_of(told)


def test_a_flood_by_itself_is_told_from_one_that_answers_clients() -> None:
    alone, asked = Scene().begin(), Scene().begin()
    for number in range(100):
        alone.sends(number / 10, "0000", "0001", "heartbeat")
    for number in range(5):
        asked.asks(number, "0000", f"p{number}", "k", "v")
        for _ in range(50):
            asked.sends(number + 0.01, "0000", "0001", "entry")
    assert "0000 sends heartbeat repeatedly without a trigger" in guess_of(too_much(alone.trace))
    assert "0000 sends 50 entry for one put" in guess_of(too_much(asked.trace))


def test_writes_that_nobody_else_hears_of_are_counted_by_who_took_them() -> None:
    scene = Scene().begin().asks(0, "0001", "p1", "k", "v").answers(0.1, "0001", "p1")
    assert "puts answered ok: 1 by 0001" in texts_of(too_little(scene.trace))


# --- the whole ---------------------------------------------------------------------------------------------------


def test_every_check_of_a_run_can_be_explained() -> None:
    assert {check.name for check in play(config()).checks} == set(ALL)


def test_what_explains_two_checks_is_told_once(tmp_path: Path) -> None:
    scene = leading(Scene().begin().asks(0, "0000", "p1", "k", "value"))
    first, second = explain(written(scene, tmp_path), broken("some state was stored", "puts answered"))
    assert len(first.events) > 1
    assert (second.events, second.guess) == ((" " * 10 + "see 'some state was stored'",), "")


def test_nothing_is_said_of_checks_that_hold_or_of_a_run_without_trail(tmp_path: Path) -> None:
    held = [Check(name=name, held=True, detail="") for name in ALL]
    assert explain(written(Scene().begin(), tmp_path), held) == ()
    (tmp_path / "empty").mkdir()
    assert explain(tmp_path / "empty", broken(*ALL)) == ()


def test_of_a_trail_that_is_too_long_the_rest_is_not_read_and_that_is_said(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(trace, "EVENTS_MAX", 20)
    scene = leading(Scene().begin().asks(0, "0000", "p1", "k", "value"))
    (told,) = explain(written(scene, tmp_path), broken("puts answered"))
    assert "later events were not analysed: the trail is too long" in told.events[-1]


def test_what_strangers_write_stays_a_text_in_one_line() -> None:
    told = explanation("check", Diagnosis([Step(1.5, "0000 says \x1b[2J\nand\r more")], "no\nguess"), 1.0)
    assert told.lines == (r"   0.500  0000 says \x1b[2J\nand\r more", r"A guess: no\nguess")


def test_many_moments_are_cut_in_the_middle_and_counted() -> None:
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
def test_whatever_strangers_send_every_check_is_explained_without_an_error(
    sent, answers, ends, tmp_path_factory
) -> None:
    scene = Scene().begin()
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
