"""Commands in virtual time: examples, and generated sequences."""

import json
from random import Random

import pytest

from audit.__main__ import main as audit
from simulator.manual.profiles import EXTENDED, PAPER
from simulator.play.language import CommandError, completions
from simulator.report import trails
from tests.simulator.play.sessions import generated_line, new_session, output, output_or_error
from tests.sizes import sized


@pytest.mark.parametrize("seed", range(sized(40)))
def test_generated_commands_are_repeatable_undoable_and_leave_a_working_cluster(seed, tmp_path):
    random = Random(seed)
    nodes = random.choice((3, 4, 5))
    profile = PAPER if seed % 3 == 2 else EXTENDED
    plain, undoing = new_session(nodes, seed, profile), new_session(nodes, seed, profile)
    for number in range(30):
        if number % 3:
            undoing.idle(lambda: seed % 2 == 0)
        if random.random() < 0.2:
            output_or_error(undoing, generated_line(random))
            if undoing.history != plain.history:
                output(undoing, "undo")
        line = generated_line(random)
        assert output_or_error(plain, line) == output_or_error(undoing, line)
        assert output(plain, "status", "logs") == output(undoing, "status", "logs")
    recorded = plain.replay(tmp_path)
    assert (recorded.now, list(recorded.logs())) == (plain.cluster.now, list(plain.cluster.logs()))
    assert [check for check in (*recorded.finish(), trails.check(tmp_path)) if not check.held] == []
    killed = [name for name in plain.cluster.replicas if not plain.cluster.run.cluster.is_living(name)]
    for line in ("heal &", "resume &", f"restart {' '.join(killed)}", "wait 5"):
        output_or_error(plain, line)
    assert '`get z`: "last"' in output(plain, "put z last", "get z")
    assert plain.cluster.pending == []


@pytest.mark.parametrize("seed", range(sized(15)))
@pytest.mark.parametrize("before", ["status", "kill leader", "restart 3", "partition leader", "timeout 1"])
def test_timeout_elects_the_chosen_node(seed, before):
    session = new_session(seed=seed)
    output(session, before, "timeout 3")
    assert session.cluster.leaders()[0] == "0003"


@pytest.mark.parametrize("seed", range(sized(15)))
@pytest.mark.parametrize("before", [(), ("restart 1 &",), ("timeout 1 2 &", "wait 0.13"), ("timeout 1 2",)])
def test_two_of_three_live_nodes_that_time_out_together_split_the_vote(seed, before):
    session = new_session(seed=seed)
    output(session, "kill 0 4", "pause 3", *before)
    printed = output(session, "resume &", "timeout 1 2")
    assert "0001, 0002 timed out" in printed
    nodes = session.cluster.nodes
    assert (nodes["0001"].role, nodes["0002"].role, nodes["0001"].term) == (
        "candidate",
        "candidate",
        nodes["0002"].term,
    )
    assert "0001 has not won.\n0002 has not won." in printed


def test_drop_loses_only_the_chosen_message_and_the_trail_says_so(tmp_path):
    session = new_session()
    output(session, "wait 0.1", "put a 1 &", "step")
    assert "0000 → 0002 append is lost: dropped" in output(session, "drop leader 2")
    assert "In flight: 1 from 0000 to 0001, 1 from 0000 to 0003, " in output_or_error(session, "drop 0 2")
    assert "0001, 0003, 0004 appended entry 2" in output(session, "wait 0.01")
    assert "0002 appended entry 2" in output(session, "wait")
    session.replay(tmp_path).finish()
    sent = map(json.loads, (tmp_path / "network.jsonl").read_text().splitlines())
    dropped = [(each["dst"], len(each["message"]["entries"])) for each in sent if each.get("fate") == "dropped"]
    assert dropped == [("0002", 1)]


def test_drop_with_a_number_loses_a_later_message_of_the_link():
    session = new_session()
    output(session, "wait 0.1", "put a 1 &", "get a &", "step 2")
    first, second = (each for each in session.cluster.in_flight() if each.dst == "0001")
    output(session, "drop 0 1 2")
    assert [each.payload for each in session.cluster.in_flight() if each.dst == "0001"] == [first.payload]
    assert first.payload != second.payload


@pytest.mark.parametrize("seed", range(sized(15)))
def test_election_timer_that_the_view_shows_ends_when_the_node_times_out(seed):
    session = new_session(seed=seed)
    output(session, f"wait {seed % 7 + 0.2}", "partition 0", "wait 0.01")
    cluster = session.cluster
    due, name = min((cluster.activities[name].timeout_at(), name) for name in cluster.reached_by("0001"))
    assert f"{name} timed out" in output(session, "wait until timed out")
    assert cluster.now == pytest.approx(due, abs=0.005)


def test_timeout_that_the_leader_answers_with_an_overdue_append_is_explained_and_can_be_repeated():
    session = new_session(seed=3)
    assert "an append came from the leader of this term\n0003 has not won" in output(
        session, "restart 3 &", "timeout 3"
    )
    assert "0003 became LEADER" in output(session, "timeout 3")


def test_five_undos_after_a_wait_at_the_prompt_run_no_actor(monkeypatch):
    session = new_session()
    output(session, "put a 1", "kill leader")
    before = output(session, "status", "logs")
    output(session, "put a 2", "restart 0", "put a 3", "kill 2", "wait")
    session.idle(lambda: False)
    monkeypatch.setattr(type(session.cluster), "run_until", None)
    output(session, *["undo"] * 5)
    assert output(session, "status", "logs") == before


def test_request_to_a_chosen_follower_is_not_sent_again():
    printed = output(new_session(), "put a 1 follower", "get a")
    assert "0001 redirected the client to 0000" in printed
    assert "the key has no value" in printed


def test_pending_request_gets_its_reply_during_a_later_command():
    session = new_session()
    assert "PENDING at 0000" in output(session, "pause 1 2 3 4", "put a 1")
    assert "PENDING at 0000" in output(session, "status")
    assert "`put a 1`: OK" in output(session, "resume")


def test_step_shows_one_message_and_those_of_actors_only_on_request():
    session = new_session()
    output(session, "wait 0.1", "put a 1 &")
    printed = output(session, "step")
    assert (printed.count("→"), printed.count("client → 0000 put"), printed.count("←")) == (1, 1, 0)
    assert "0000's log_store ← Append" in output(session, "undo", "step actors 8")


def test_logs_never_mark_an_entry_as_committed_that_is_about_to_be_deleted():
    session = new_session()
    output(session, "partition 0", "put a 1", "put b 2", "heal &", "step actors until conflict:")
    assert session.cluster.nodes["0000"].commit_index == 2
    assert session.cluster.nodes["0000"].cells()[2] == " t1 a=1"


@pytest.mark.parametrize(
    ("line", "error"),
    [
        ("kil 1", "Did you mean kill"),
        ("kill 1 leeder", "Did you mean leader"),
        ("put a two words", "Quote text that contains spaces"),
        ("put a", "Usage: put KEY VALUE"),
        ("partition 0 1 | 2 3 4", "one side only"),
        ("wait 1000", "at most 30 seconds"),
        ("drop 0 9", "Unknown node"),
        ("drop 1 2", "in flight|In flight"),
        ("profile fast", "Usage: profile paper"),
        ("undo", "nothing to undo"),
        ("page node.py", "must end with .html"),
        ("save missing/file", "no such file"),
    ],
)
def test_refused_command_names_the_cause_and_changes_nothing(line, error):
    session = new_session()
    before = output(session, "status")
    with pytest.raises(CommandError, match=error):
        session.execute(line)
    assert output(session, "status") == before


def test_save_overwrites_only_saved_sessions(tmp_path):
    session, mine = new_session(), tmp_path / "mine.py"
    mine.write_text("precious")
    output(session, *[f"save {tmp_path}/saved"] * 2)
    assert "choose another name" in output_or_error(session, f"save {mine}")
    assert mine.read_text() == "precious"


def test_completion_depends_on_the_position():
    assert completions("", "res", []) == ["restart ", "resume "]
    assert completions("put a ", "", ["0000"]) == []
    assert completions("put a 1 ", "", ["0000"]) == ["0000 ", "leader ", "follower "]


@pytest.mark.parametrize("space", "\u00a0\u202f\u2009\u2003\u3000")
def test_unicode_space_is_a_space(space):
    lines = ("put a 'b c' &", " wait until committed ", "get a")
    assert output(new_session(), *(line.replace(" ", space) for line in lines)) == output(new_session(), *lines)


def test_invisible_character_is_named():
    assert "U+200B ZERO WIDTH SPACE" in output_or_error(new_session(), "get\u200b a")


def test_step_shows_requests_and_entries_by_their_writes():
    session = new_session()
    output(session, "put fruit quince &")
    mid = session.cluster.pending[0].mid
    printed = output(session, "step actors 60")
    assert "client → 0000 put fruit=quince" in printed
    assert "+ index 2 (t1 fruit=quince)" in printed
    assert "Apply index 2 (t1 fruit=quince)" in printed
    assert mid not in printed


def test_only_the_first_of_two_competing_cas_commands_writes():
    session = new_session()
    printed = output(session, 'cas lock "" ann &', 'cas lock "" bob', "get lock", "logs")
    for text in ("ann`: OK", "bob`: NOT WRITTEN", '`get lock`: "ann"', "lock=''→bob"):
        assert text in printed


@pytest.mark.parametrize("seed", range(sized(70)))
def test_paper_cluster_starts_with_the_first_node_as_leader_and_elects_the_chosen_one(seed):
    session = new_session(3 + seed % 7, seed, PAPER)
    assert (session.cluster.leaders(), session.cluster.nodes["0000"].term) == (["0000"], 1)
    assert "0002 became LEADER of term 2" in output(session, "timeout 2")


def test_undo_goes_back_through_a_change_of_profile():
    session, states = new_session(), []
    for line in ("put a 1", "profile paper", "timeout 1", "put b 2"):
        states.append((session.cluster.profile, output(session, "status", "logs")))
        output(session, line)
    assert list(session.replay().logs()) == list(session.cluster.logs())
    while states:
        output(session, "undo")
        assert (session.cluster.profile, output(session, "status", "logs")) == states.pop()


@pytest.mark.parametrize("profile", [PAPER, EXTENDED])
def test_next_index_advances_with_the_reply_and_not_with_the_append(profile):
    session = new_session(profile=profile)
    output(session, "wait 0.1", "put a 1 &", "step")
    assert set(session.cluster.activities["0000"].follower_indexes().values()) == {(2, 1)}
    output(session, "wait 0.01")
    assert set(session.cluster.activities["0000"].follower_indexes().values()) == {(3, 2)}


@pytest.mark.parametrize("profile", [PAPER, EXTENDED], ids=lambda profile: profile.name)
def test_summary_lists_pre_votes_only_if_there_were_any(profile, tmp_path, capsys):
    new_session(3, profile=profile).replay(tmp_path).finish()
    assert audit(["summary", str(tmp_path)]) == 0
    assert ("pre-votes of" in capsys.readouterr().out) == (profile is EXTENDED)
