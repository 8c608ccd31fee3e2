"""Commands in virtual time: examples, and generated sequences."""

from random import Random

import pytest

from simulator.play.language import COMMANDS, CommandError, completions
from simulator.report import trails
from tests.simulator.play.sessions import new_session, output, output_or_error
from tests.sizes import sized

FORMS = (
    "put K V;put K V;put K V N;put K V &;get K;get K N;get K &;kill N;kill N N;restart N;restart N N;restart N &;"
    "pause N;resume;resume N &;partition N;partition N N;heal;heal &;wait;wait 0.004;wait until leader;timeout N;"
    "timeout N &;step;step 7;step actors;step actors 5;step until voted;status;logs"
)
JUNK = (
    "",
    "''",
    "'",
    "\\",
    "-1",
    "nan",
    "1e9",
    "²",
    "٣",
    "9" * 900,
    "é" * 2000,
    "\0",
    "\udc80",
    "&",
    "|",
    "until",
    "0",
)


def generated_line(random):
    if random.random() < 0.2:
        name = random.choice([*sorted(COMMANDS.keys() - {"save", "page", "undo", "quit"}), "kil", ""])
        return " ".join([name, *random.choices(JUNK, k=random.randrange(4))])
    words = {"K": "ab", "V": ["1", "2", "''", "'é x'"], "N": [*"01234", "leader", "leader", "follower"]}
    return " ".join(random.choice(words.get(word, [word])) for word in random.choice(FORMS.split(";")).split())


@pytest.mark.parametrize("seed", range(sized(40)))
def test_generated_commands_are_repeatable_undoable_and_leave_a_working_cluster(seed, tmp_path):
    random = Random(seed)
    nodes = random.choice((3, 4, 5))
    plain, undoing = new_session(nodes, seed), new_session(nodes, seed)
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


def test_timeout_that_the_leader_answers_with_an_overdue_append_is_explained_and_can_be_repeated():
    session = new_session(seed=3)
    assert "an append came from the leader of this term\n0003 has not won" in output(
        session, "restart 3 &", "timeout 3"
    )
    assert "0003 became LEADER" in output(session, "timeout 3")


def test_undo_after_a_wait_at_the_prompt_runs_no_actor(monkeypatch):
    session = new_session()
    output(session, "put a 1", "kill leader")
    before = output(session, "status", "logs")
    output(session, "put a 2")
    session.idle(lambda: False)
    monkeypatch.setattr(type(session.cluster), "run_until", None)
    output(session, "undo")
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
