"""The live display, plain progress lines, and the text of reports."""

import io
from dataclasses import replace

import pytest
from rich.console import Console

from simulator.cli.display import LiveDisplay
from simulator.cli.program import PlainDisplay
from simulator.report.report import encode_reports
from simulator.report.text import full_text, summary_line, summary_table
from simulator.run.notable_events import Entry
from simulator.scenarios.events import Caption, KillLeader, PartOneway, Restart
from tests.simulator.faulty_models import AnswersTwice, Silent
from tests.simulator.stage import LEADER, Obedient, Stage, config, play

SETTING = config(Caption(time=0, text="Look at this."), KillLeader(time=1), requests=20)


def staged() -> Stage:
    stage = Stage(SETTING)
    stage.say(LEADER, "0001", "append", leader=LEADER, term=7, commit_index=41)
    stage.until(0.5)
    return stage


def drawn(display: LiveDisplay, stage: Stage) -> str:
    console = Console(file=io.StringIO(), width=100, force_terminal=False)
    with console.capture() as capture:
        console.print(display.render(stage.run, stage.now))
    return capture.get()


def test_simulator_live_display_shows_leader_terms_commit_indexes_requests_and_caption() -> None:
    shown = drawn(LiveDisplay("demo", SETTING), staged())
    assert "demo, seed 1" in shown
    assert "Look at this." in shown
    (leader,) = [line.split() for line in shown.splitlines() if "leads" in line and "0000" in line and "41" in line]
    assert leader[1:5] == ["0000", "leads", "7", "41"]
    assert "3 sent, 0 answered, 3 in flight" in shown


def test_simulator_display_shows_replicas_that_are_killed_or_partitioned() -> None:
    stage = Stage(config(PartOneway(time=0.5, replica="0001"), KillLeader(time=1)))
    stage.say(LEADER, "0001", "append", leader=LEADER)
    stage.until(1.0)
    shown = drawn(LiveDisplay("demo", SETTING), stage)
    assert "killed 0000, the leader" in shown
    assert "cut off" in shown


class Screen:
    """A terminal that counts what is drawn on it."""

    def __init__(self) -> None:
        self.text = io.StringIO()
        self.display = LiveDisplay("demo", SETTING, Console(file=self.text, width=100, force_terminal=True))

    def size(self) -> int:
        return len(self.text.getvalue())


def test_simulator_display_defers_redrawing_while_requests_are_in_flight() -> None:
    stage, screen = staged(), Screen()
    screen.display.refresh(stage.run, 2.0, idle=False)
    first = screen.size()
    screen.display.refresh(stage.run, 2.5, idle=True)
    assert screen.size() == first
    screen.display.refresh(stage.run, 3.1, idle=False)
    assert screen.size() > first
    screen.display.close()


def test_simulator_display_is_redrawn_soon_when_no_request_is_in_flight() -> None:
    stage, screen = Stage(SETTING), Screen()
    screen.display.refresh(stage.run, 0.0, idle=False)
    first = screen.size()
    screen.display.refresh(stage.run, 0.1, idle=True)
    assert screen.size() == first
    screen.display.refresh(stage.run, 0.2, idle=True)
    assert screen.size() > first
    screen.display.close()


def test_plain_simulator_display_prints_each_event_once_and_a_periodic_status(
    capsys: pytest.CaptureFixture[str],
) -> None:
    stage = staged()
    display = PlainDisplay("demo", SETTING)
    for now in (1.0, 1.1, 6.5):
        display.refresh(stage.run, now, idle=False)
    lines = capsys.readouterr().out.splitlines()
    assert sum("Look at this." in line for line in lines) == 1
    assert sum("3 replicas up, leader 0000, 3 requests sent" in line for line in lines) == 2


def test_simulator_report_has_the_verdict_first_and_last() -> None:
    lines = full_text(play(config())).splitlines()
    assert lines[0] == "virtual: all held"
    assert lines[-1] == "Verdict: all held"


def test_simulator_report_names_the_failed_check() -> None:
    text = full_text(play(config(), AnswersTwice))
    assert "Verdict: DID NOT HOLD (no duplicate answers)" in text
    assert "BROKEN  no duplicate answers: 20, allowed 0" in text


def test_simulator_report_shows_the_first_incorrect_replies_and_a_next_command() -> None:
    wrong = tuple(Entry(at=float(number), text=f"incorrect: {number}") for number in range(9))
    report = replace(play(config(), AnswersTwice), journal=wrong, trail="runs/here")
    lines = full_text(report).splitlines()
    journal = lines[lines.index("What happened (seconds from the first request):") : lines.index("Checks:")]
    assert sum("incorrect: " in line for line in journal) == 5
    assert sum("... and more like these" in line for line in journal) == 1
    assert any(line.startswith("  typed-raft audit summary runs/here ") for line in lines)


def test_simulator_report_counts_the_restarts_of_each_replica() -> None:
    restarts = [Restart(time=number, replica="0001", after_s=0.5) for number in (1, 2)]
    lines = full_text(play(config(*restarts))).splitlines()
    told = {line.split()[0]: line.endswith(", restarts 2") for line in lines if " ready " in line}
    assert told == {"0000": False, "0001": True, "0002": False}


def test_simulator_report_omits_unknown_replica_figures() -> None:
    report = play(config())
    first = replace(report.replicas[0], ready_ms=12.0, ready_cpu_ms=9.0, cpu_s=0.5, memory_peak_kb=20_480, exit_ms=3.0)
    virtual = replace(report.replicas[1], ready_ms=12.0, ready_cpu_ms=None, cpu_s=None, exit_ms=None)
    late = replace(virtual, ready_ms=None, exit_code=None)
    lines = full_text(replace(report, replicas=(first, virtual, late))).splitlines()
    assert [line.split(maxsplit=2)[2] for line in lines if " ready" in line and "ended" in line] == [
        f"ready 12 ms (9 ms cpu), cpu 0.50 s, memory 20 MB, exit {first.exit_code} after 3 ms",
        f"ready 12 ms, exit {virtual.exit_code}",
        "never ready",
    ]


def test_summary_of_a_failed_simulation_gives_scenario_seed_and_failed_check() -> None:
    line, broken = summary_line(play(config(), AnswersTwice, seed=9)).splitlines()
    assert line.startswith("FAILED  virtual")
    assert "seed 9" in line
    assert broken.strip() == "no duplicate answers: 20, allowed 0"


def test_final_simulator_table_sums_up_the_runs_by_scenario() -> None:
    reports = [play(config()), play(config(), AnswersTwice), play(config(), Obedient, seed=2)]
    table = summary_table(reports).splitlines()
    assert len(table) == 3
    assert table[1].split()[:2] == ["virtual", "2/3"]
    assert table[-1] == "3 runs: 1 did not hold."


def test_simulator_json_tells_whether_all_runs_passed() -> None:
    assert b'"passed": true' in encode_reports([play(config())])[:60]
    assert b'"passed": false' in encode_reports([play(config()), play(config(), AnswersTwice)])[:60]


def test_simulator_shows_an_unmeasured_latency_as_none_not_zero() -> None:
    report = play(SETTING, Silent)
    shown = full_text(report)
    assert "every answer        none" in shown
    assert "median_latency  none" in shown
    assert "0.00 ms" not in shown
    assert "median      none  p99        none" in summary_line(report)
    assert summary_table([report]).splitlines()[1].split().count("none") == 2
