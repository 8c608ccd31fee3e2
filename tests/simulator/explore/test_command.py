"""The command `explore`: what it accepts, what it prints, and its exit codes."""

import json
import os
import re
import signal
import subprocess
import sys
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import pytest

from simulator.cli.program import main
from simulator.explore.campaign import batches, command
from simulator.explore.campaign.arguments import Options, duration_s, parse_arguments
from simulator.explore.campaign.batches import CRASHED, SeedBatch, run_batch
from simulator.explore.campaign.workers import Work
from simulator.explore.generation.generator import generate_scenario
from simulator.scenarios.config import Config
from simulator.virtual import Finding, RunResult, simulate
from tests.layout import ROOT
from tests.simulator.explore.fake_workers import BROKEN, InstantWorkers, ManualWorkers, fake_batch
from util.systems import usable_cpus

EASY = ("explore", "--plain", "--seed", "1", "--seeds", "2", "--jobs", "1")


class OneByOne(ManualWorkers):
    """Workers that take one batch at a time."""

    def __init__(self, work: Work) -> None:
        super().__init__(work, capacity=1)


def run(options: Options, workers: ManualWorkers) -> command.Outcome:
    ticks = iter(range(10**6))

    def clock() -> float:
        if workers.under_way:
            workers.finish_one()
        return next(ticks) / 10

    return command.explore(options, workers, clock=clock)


@pytest.mark.parametrize(
    ("text", "seconds"), [("90", 90), ("90s", 90), ("10m", 600), ("2h", 7200), ("1", 1), ("168h", 604_800)]
)
def test_fuzzer_parses_durations_as_seconds_minutes_or_hours(text: str, seconds: int) -> None:
    assert duration_s(text) == seconds


@pytest.mark.parametrize(
    ("arguments", "said"),
    [
        (["--for", "soon"], r"'soon' must be a time from 1s to 168h, such as 90, 90s, 10m or 2h"),
        (["--for", "0"], r"'0' must be a time"),
        (["--for", "169h"], r"'169h' must be a time"),
        (["--for", "-5"], r"--for"),
        (["--seeds", "0"], r"'0' must be a whole number from 1 to 1000000000"),
        (["--seeds", "5", "--for", "5"], r"not allowed with argument"),
        (["--jobs", "2", "--dask", "tcp://a:1"], r"not allowed with argument"),
        (["--jobs", "many"], r"'many' must be a whole number"),
        (["--seed", "x"], r"'x' must be a whole number"),
        (["--situation", "helth"], r"'helth' is none of the situations that --help lists; did you mean 'health'"),
        (["--situation", "health", "--amnesia"], r"not allowed with argument"),
        (["more"], r"unrecognized arguments: more"),
    ],
)
def test_fuzzer_rejects_bad_arguments_with_one_line(
    arguments: list[str], said: str, capsys: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(SystemExit) as ended:
        main(["explore", *arguments])
    assert ended.value.code == 2
    assert re.search(said, capsys.readouterr().err)


@pytest.mark.parametrize("option", ["--json", "--trails"])
def test_fuzzer_rejects_an_unwritable_output_before_the_campaign(
    option: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(["explore", option, str(tmp_path / "none" / "there")]) == 2
    assert str(tmp_path) in capsys.readouterr().err


def test_fuzzer_defaults_to_a_thousand_seeds_from_a_random_start() -> None:
    options = [parse_arguments([]) for _ in range(2)]
    assert {each.plan.count for each in options} == {1000}
    assert options[0].plan.first != options[1].plan.first
    assert options[0].jobs == usable_cpus()


def test_fuzzer_divides_few_seeds_among_all_processes() -> None:
    assert parse_arguments(["--seeds", "16", "--jobs", "2"]).plan.batch_seeds == 4
    assert parse_arguments(["--seeds", "1", "--jobs", "2"]).plan.batch_seeds == 1
    assert parse_arguments(["--for", "1m", "--jobs", "2"]).plan.batch_seeds == 8


def test_fuzzer_has_every_option_that_its_page_uses(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit):
        main(["explore", "--help"])
    options = set(re.findall(r"--[a-z]+", capsys.readouterr().out))
    document = (ROOT / "docs" / "simulator.md").read_text("utf-8").partition("\n## Fuzzing")[2]
    used = set(re.findall(r"--[a-z]+", " ".join(re.findall(r"^typed-raft explore.*|`--.*?`", document, re.MULTILINE))))
    assert {"--for", "--amnesia"} <= used <= options


def test_simulator_help_names_its_subcommands(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit):
        main(["--help"])
    shown = capsys.readouterr().out
    assert "typed-raft explore" in shown
    assert "typed-raft shrink" in shown


def test_simulator_runs_a_scenario_file_named_like_a_subcommand_by_its_path(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "explore").write_text("{}")
    monkeypatch.chdir(tmp_path)
    assert main(["./explore"]) == 2
    assert "explore: `lifetime` is missing." in capsys.readouterr().err


@pytest.mark.sweep
def test_fuzzing_campaign_reports_why_it_ended() -> None:
    options = parse_arguments(["--seeds", "20", "--seed", "0", "--plain"])
    assert run(options, OneByOne(fake_batch)).explored.end == "all seeds played"
    assert run(parse_arguments(["--seed", "0", "--stop", "--plain"]), OneByOne(fake_batch)).explored.seeds == 8
    timed = run(parse_arguments(["--for", "3", "--seed", "0", "--plain"]), OneByOne(fake_batch))
    assert timed.explored.end == "time over"
    assert timed.explored.seeds > 0


def test_interrupted_fuzzing_campaign_summarizes_the_seeds_run_so_far() -> None:
    workers = OneByOne(_interrupt_at_the_third_batch)
    ended = run(parse_arguments(["--seeds", "800", "--seed", "0", "--plain"]), workers)
    assert ended.interrupted is not None
    assert ended.interrupted.exit_code == 130
    assert ended.explored.end == "interrupted"
    assert 16 <= ended.explored.seeds < 800
    assert workers.closed == [True]


def _interrupt_at_the_third_batch(batch: SeedBatch) -> batches.BatchResult:
    if batch.seeds.start == 16:
        signal.raise_signal(signal.SIGINT)
    return fake_batch(batch)


def playing(findings: tuple[Finding, ...]) -> Callable[..., RunResult]:
    """Return a `simulate` that runs normally but reports these findings."""

    def play_so(config: Config, seed: int, *, scenario: str = "", trails: Path | None = None) -> RunResult:
        if trails is not None:
            (trails / "0000.jsonl").write_text("{}\n")
        short = Config(lifetime=5, replicas=3, requests=2, start_wait=3, mix=0)
        return replace(simulate(short, seed, scenario=scenario), findings=findings)

    return play_so


def test_fuzzer_counts_a_simulator_exception_as_a_failure_of_its_seed(monkeypatch: pytest.MonkeyPatch) -> None:
    def raises(config: Config, seed: int, *, scenario: str = "", trails: Path | None = None) -> RunResult:
        raise ArithmeticError(f"{seed} is not lucky")

    monkeypatch.setattr(batches, "simulate", raises)
    played = run_batch(SeedBatch(seeds=range(3, 5)))
    assert [each.findings[0].rule for each in played.results] == [CRASHED, CRASHED]
    assert played.results[0].findings[0].sentence.startswith("ArithmeticError: 3 is not lucky (test_command.py, line ")


@pytest.mark.sweep
def test_fuzzer_reruns_the_first_failing_seed_to_record_its_audit_trails(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(batches, "simulate", playing((BROKEN,)))
    monkeypatch.setattr(command, "Processes", lambda jobs: InstantWorkers(run_batch))
    trails = tmp_path / "runs"
    assert main([*EASY, "--trails", str(trails)]) == 1
    assert [path.name for path in trails.iterdir()] == ["random-1"]
    assert (trails / "random-1" / "0000.jsonl").exists()
    assert f"Trails of seed 1: {trails / 'random-1'}\n" in capsys.readouterr().out
    assert main([*EASY, "--trails", str(trails)]) == 1
    assert sorted(path.name for path in trails.iterdir()) == ["random-1", "random-1-2"]


@pytest.mark.processes
def test_fuzzer_runs_real_seeds_and_writes_the_json_report(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    out = tmp_path / "report.json"
    code = main([*EASY, "--json", str(out)])
    report = json.loads(out.read_bytes())
    assert code == (0 if report["passed"] else 1)
    assert (report["first_seed"], report["seeds"], report["scenario"]) == (1, 2, "random")
    assert report["virtual_s"] > 10
    assert report["coverage"]["unknown"] == []
    assert "Running seeds from 1, in 1 process.\n" in capsys.readouterr().out


@pytest.mark.sweep
def test_fuzzing_seed_gives_the_same_result_in_a_batch_and_alone() -> None:
    (here,) = run_batch(SeedBatch(seeds=range(3, 4))).results
    again = simulate(generate_scenario(3), 3, scenario="random")
    assert (here.steps, here.virtual_s, here.events, here.faults, here.findings) == (
        again.steps,
        again.virtual_s,
        again.events,
        again.faults,
        again.findings,
    )


@pytest.mark.processes
def test_ctrl_c_ends_a_fuzzing_campaign_with_its_report_and_without_a_traceback() -> None:
    command_line = [sys.executable, "-m", "simulator", "explore", "--for", "10m", "--jobs", "2", "--plain"]
    with subprocess.Popen(
        command_line, cwd=ROOT, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, start_new_session=True
    ) as process:
        assert process.stdout is not None
        first = process.stdout.readline()
        assert first.startswith("Running seeds from ")
        process.stdout.readline()  # a line of progress: the campaign is under way
        os.killpg(process.pid, signal.SIGINT)
        rest, errors = process.communicate(timeout=60)
    assert process.returncode == 130
    assert "(interrupted)" in rest
    assert errors == "\nThe campaign was ended by SIGINT.\n"
