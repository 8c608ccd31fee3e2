"""A test that takes long says what it waits for."""

import io
import shlex
import sys

import pytest
from rich.console import Console

from simulator.grading import command, display
from simulator.grading.attempts import Attempts
from simulator.grading.display import LiveProgress, Progress
from simulator.grading.rules import RULES
from simulator.grading.run import DirectedRun
from tests.simulator.grading.textbook import Textbook
from tests.simulator.grading.thesis import Thesis
from tests.simulator.grading.virtual import VirtualCluster


def statuses(design, switches, rule):
    """Return a test's status after each second."""
    tests, found = [], []

    def play(run):
        tests.append(Attempts(RULES[rule], run))
        return tests[0].play()

    run = DirectedRun(play, 1)
    for second in range(1, 200):
        run.scheduler.at(second, lambda _: found.append(tests[0].status))
    VirtualCluster(run, design, switches, 0.002).run_to_end()
    return found


def test_stalled_test_names_the_replicas_and_the_request_that_it_waits_for():
    *_, last = statuses(Textbook, ["no-failover"], "failover")
    assert last.startswith("waiting for 000")
    assert last.endswith(" to acknowledge a put")


def test_retried_situation_names_its_obstacle():
    class TwoCandidates(Thesis):
        def election_timeout(self):
            return super().election_timeout() if self.name in {"0000", "0001"} else 1e6

    wanted = "waiting for a campaign; attempt 3, because the followers did not campaign"
    assert any(each.startswith(wanted) for each in statuses(TwoCandidates, [], "one-vote"))


def show_at(progress, seconds, monkeypatch):
    for second in seconds:
        monkeypatch.setattr(display.time, "monotonic", lambda now=second: now)
        progress.show({"serve": "waiting for a leader"})


def test_plain_output_has_a_line_for_a_slow_test_every_30_s(monkeypatch, capsys):
    show_at(Progress([RULES["serve"]]), range(100, 170), monkeypatch)
    assert capsys.readouterr().err.splitlines() == [f"serve: after {s} s, waiting for a leader" for s in (30, 60)]


@pytest.mark.parametrize("seconds", [29, 30])
def test_live_display_has_the_status_of_a_slow_test(seconds, monkeypatch):
    screen = io.StringIO()
    progress = LiveProgress([RULES["serve"]], Console(file=screen, force_terminal=True, width=120))
    show_at(progress, [0, seconds], monkeypatch)
    progress.close()
    assert ("waiting for a leader" in screen.getvalue()) == (seconds == 30)


@pytest.mark.processes
def test_status_of_a_test_with_real_processes_reaches_the_display(monkeypatch):
    def interrupt_at_status(_, running):
        if "waiting for each replica's hello" in running.values():
            raise KeyboardInterrupt

    monkeypatch.setattr(Progress, "show", interrupt_at_status)
    silent = shlex.join([sys.executable, "-S", "-c", "import signal; signal.pause()"])
    assert command.main(["serve", "--replica", silent]) == 130
