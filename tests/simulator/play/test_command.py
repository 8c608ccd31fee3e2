"""`typed-raft play` with files, pipes, a terminal and real replicas."""

import os
import re
import shlex
import signal
import subprocess
from contextlib import ExitStack
from pathlib import Path

import pytest

from actors.machines.machine import machine_of
from examples.locks import Locks
from simulator.play.command import main
from simulator.play.language import COMMANDS
from simulator.play.real import RealCluster
from simulator.play.session import Session
from simulator.report import trails
from simulator.virtual.stepped.cluster import SteppedCluster
from tests.documents import DOCS
from tests.simulator.play.sessions import FORGETFUL, new_session, output
from tests.simulator.play.terminal import ENVIRONMENT, HANG_S, PLAY, terminal


@pytest.fixture(autouse=True)
def _in_scratch(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def forgetful():
    """The options for a replica that acknowledges writes without storing them; none may outlive the test."""
    Path("forgetful.py").write_text(FORGETFUL)
    yield "--nodes", "3", "--replica", "forgetful.py"
    started = list(Path().glob("*.pid"))
    assert len(started) >= 3
    for each in started:
        with pytest.raises(ProcessLookupError):
            os.kill(int(each.stem), 0)


def piped(text, *options, **variables):
    command, variables = [*PLAY, *options], ENVIRONMENT | variables
    return subprocess.run(
        command, input=text, env=variables, capture_output=True, text=True, timeout=HANG_S, check=False
    )


@pytest.mark.processes
def test_terminal_has_completion_history_ctrl_c_and_ctrl_d():
    with terminal() as (process, press):
        press("ki\tle\t\n", "killed 0000.*raft> ")
        press("\x10\n", "There is no leader now.*raft> ")
        press("kill 1", "kill 1")
        press("\x03", "Ctrl-D to exit.*raft> ", repeats=True)
        press("status\n", "0001  up.*raft> ")
        press("\x04", "not checked +history linearizable.*audit timeline")
        assert process.wait(HANG_S) == 0


@pytest.mark.processes
def test_lesson_at_a_terminal_advances_with_enter_and_allows_other_commands():
    with terminal("election") as (_, press):
        press("\n", r"OK.*\[Enter: kill leader\] raft> ")
        press("logs\n", r"fruit=quince.*\[Enter: kill leader\] raft> ")
        press("undo\n", r"Took back.*\[Enter: put fruit quince\] raft> ")
        press("kill 0\n", r"killed 0000.*\[Enter: put fruit quince\] raft> ")
        press("kill 1 2 3 4\n\n", r"No node is running.*`undo` takes them back.*\[Enter: put fruit quince\] raft> ")
        press("undo\nundo\n\nkill 0\n", r"OK.*killed 0000.*random timeout.*\[Enter: timeout 2 &\] raft> ")


@pytest.mark.processes
def test_step_of_a_lesson_at_a_terminal_can_be_made_node_by_node():
    with terminal("repair") as (_, press):
        press("\n" * 12, r"\[Enter: kill 3 4\] raft> ")
        printed = press("kill 3\nkill 4\n", r"\[Enter: heal &\] raft> ")
        assert ("killed 0004" in printed, "Your own commands" in printed) == (True, False)


@pytest.mark.processes
def test_sigterm_at_the_prompt_checks_the_history_and_stops_paused_replicas(forgetful):
    with terminal(*forgetful) as (process, press):
        press("pause 1\n", "paused 0001.*raft> ")
        press("undo\n", "need virtual time.*raft> ")
        process.terminate()
        press("\n", "history linearizable.*audit timeline")
        assert process.wait(HANG_S) == -signal.SIGTERM


@pytest.mark.processes
def test_first_command_waits_for_a_replica_that_starts_after_the_election(tmp_path):
    gate = "import os, sys, time\nwhile sys.argv[2] == '0001' and not os.path.exists('go'): time.sleep(0.01)"
    Path("late.py").write_text(gate + FORGETFUL)
    with ExitStack() as stack:
        cluster = RealCluster(3, 1, tmp_path, "late.py", stack)
        cluster.run_until(lambda: cluster.run.cluster.leader_terms, HANG_S)
        Path("go").touch()
        assert "paused 0001" in output(Session(cluster), "pause 1")


@pytest.mark.processes
def test_real_replica_that_loses_a_write_fails_the_check(forgetful):
    done = piped("put a 1\nrestart 1 &\nget a\npage run.html\n", *forgetful)
    assert (done.returncode, done.stderr) == (1, "")
    assert "BROKEN  history linearizable" in done.stdout
    assert Path("run.html").exists()


@pytest.mark.processes
def test_repeated_redirect_is_printed_once():
    Path("redirects.py").write_text(FORGETFUL.replace('type="ok"', 'type="redirect"'))
    printed = piped("put a 1\n", "--nodes", "3", "--replica", "redirects.py").stdout
    assert (printed.count("the client sent"), printed.count("redirected the client")) == (1, 1)
    assert "The client gave up after" in printed


@pytest.mark.processes
def test_replica_that_cannot_start_is_reported_with_its_error():
    Path("broken.py").write_text("import no_such_module")
    done = piped("put a 1\n", "--nodes", "3", "--replica", "broken.py")
    assert (done.returncode, done.stderr) == (1, "")
    assert "No module named 'no_such_module'" in done.stdout
    assert "Not tested" in done.stdout
    assert "history linearizable" not in done.stdout


@pytest.mark.processes
def test_pipe_gives_the_same_output_in_each_process_and_a_trail_that_replays():
    first, second = (piped("put fruit quince\nkill leader\nget fruit\n", PYTHONHASHSEED=each) for each in "12")
    assert first.returncode == 0
    assert '`get fruit`: "quince"' in first.stdout
    assert first.stdout == second.stdout.replace("play-1-2", "play-1")
    assert trails.check(Path("runs/play-1")).held


def test_saved_commands_repeat_the_session_without_refused_and_undone_ones(capsys):
    Path("script").write_text("put a 1\nkil 1\nkill 1\nundo\nkill 0\nget a\nsave saved\npage run.html\n")
    assert main(["script", "--seed", "7", "--nodes", "3"]) == 2
    first = capsys.readouterr()
    assert first.err.startswith("Line 2: Unknown command")
    assert Path("run.html").exists()
    header, *saved = Path("saved").read_text().splitlines()
    assert saved == ["put a 1", "kill 0", "get a"]
    assert main(shlex.split(header.partition(" play ")[2])) == 0
    assert Path("runs/play-7/network.jsonl").read_bytes() == Path("runs/play-7-2/network.jsonl").read_bytes()


def test_mistyped_lesson_gets_a_suggestion_and_leaves_no_trail(capsys):
    assert main(["figure8"]) == 2
    assert "Did you mean figure-8?" in capsys.readouterr().err
    assert not Path("runs").exists()


def test_session_in_the_manual_prints_the_lines_shown():
    session, page = new_session(), (DOCS / "play.md").read_text("utf-8")
    examples = re.findall(r"^raft> (.+)\n((?:(?!raft> |```).*\n)*)", page, re.MULTILINE)
    assert examples
    of_machine = Session(SteppedCluster(5, 1, machine=machine_of(Locks)))
    for line, shown in examples:
        printed = output(of_machine if line.startswith("send ") else session, line)
        assert set(shown.splitlines()) - {"  ..."} <= set(printed.splitlines())


def test_help_lists_every_command(capsys):
    with pytest.raises(SystemExit):
        main(["--help"])
    listed = capsys.readouterr().out.partition("\ncommands:\n")[2]
    assert set(re.findall(r"^ +(\w+) ", listed, re.MULTILINE)) >= COMMANDS.keys()


def test_virtual_session_does_not_print_the_records_of_its_replays(monkeypatch, capfd):
    monkeypatch.setenv("RAFT_LOG", "info")
    Path("script").write_text("kill 0\nundo\n")
    assert main(["script"]) == 0
    assert capfd.readouterr().err == ""


@pytest.mark.processes
def test_message_before_the_hello_is_lost_and_its_receiver_lives(tmp_path):
    gate = "import os, sys, time\nwhile sys.argv[2] == '0001' and not os.path.exists('go'): time.sleep(0.01)"
    Path("late.py").write_text(gate + FORGETFUL.replace("dst=me", 'dst="FFFF"'))
    with ExitStack() as stack:
        cluster = RealCluster(3, 1, tmp_path, "late.py", stack)
        cluster.run_until(lambda: cluster.run.cluster.leader_terms, HANG_S)
        Path("go").touch()
        assert output(Session(cluster), "wait 0").count("`simulate` would stop 0001") == 1
        assert len(cluster.running()) == 3


@pytest.mark.processes
def test_each_wrong_reply_is_marked_when_it_arrives_and_no_other(forgetful):
    printed = piped("get a\nput a 1\nget a\nget b\nget a\nput a ''\nget a\n", *forgetful).stdout
    replies = re.findall(r"\d  `.*`: (.*)", printed)
    assert [each.startswith("WRONG REPLY") for each in replies] == [False, False, True, False, True, False, False]
