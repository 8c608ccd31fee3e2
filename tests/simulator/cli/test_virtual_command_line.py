"""The command line in virtual time: what it runs, what it refuses, and what it leaves behind."""

import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

import pytest

from simulator.cli.arguments import parse_arguments
from simulator.cli.program import main
from simulator.scenarios.built_in import SCENARIOS
from tests.layout import ROOT
from tests.other_systems import require_linux

FLOOR = str(ROOT / "tests" / "simulator" / "replicas" / "floor.py")
SHORT = '"lifetime": 5, "replicas": 3, "requests": 20, "start_wait": 2, "mix": 0.5, "shared_keys": 4'
AMNESIA = ("--virtual", "random-amnesia", "--seed", "1", "--repeat", "3")
"""Runs with amnesiac restarts, of which at least one violates a rule."""


@pytest.fixture(autouse=True)
def temporary(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The directory for trails when none is given."""
    for name in [name for name in os.environ if name.startswith("RAFT_")]:
        monkeypatch.delenv(name)
    directory = tmp_path / "temporary"
    directory.mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(directory))
    monkeypatch.setenv("TMPDIR", str(directory))
    return directory


def written(path: Path, fields: str = "") -> str:
    """A configuration file."""
    file = path / "short.json"
    file.write_text(f"{{{SHORT}{', ' if fields else ''}{fields}}}")
    return str(file)


def reports(out: Path, *arguments: str) -> list[dict[str, Any]]:
    """The runs of a JSON report."""
    assert main([*arguments, "--json", str(out)]) in {0, 1}
    runs: list[dict[str, Any]] = json.loads(out.read_bytes())["runs"]
    return runs


def with_event(kind: str) -> str:
    return f'"extra_events": [{{"type": "caption", "time": 1, "text": "x"}}, {{"type": "{kind}", "time": 1}}]'


# --- what it runs ------------------------------------------------------------------------------------------------


@pytest.mark.processes
def test_simulator_command_runs_a_scenario_in_virtual_time() -> None:
    command = [sys.executable, "-m", "simulator", "--virtual", "kill-leader", "--seed", "1"]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=60, check=False)
    assert (done.returncode, done.stderr) == (0, "")
    assert "Raft's rules at every step" in done.stdout
    assert done.stdout.endswith("Verdict: all held\n")


def test_json_report_of_a_virtual_time_simulation_names_the_program_and_its_checks(tmp_path: Path) -> None:
    (run,) = reports(tmp_path / "out.json", "--virtual", written(tmp_path, '"dorps": 0.1'), "--seed", "5")
    assert run["passed"], run["checks"]
    assert (run["scenario"], run["seed"], run["trail"]) == ("short", 5, "")
    assert run["program"] == "the actors of node.py, in virtual time"
    assert run["ignored"] == ["`dorps`; did you mean `drops`?"]
    assert [check["name"] for check in run["checks"]][-3:] == [
        "Raft's rules at every step",
        "clients get what they are owed",
        "settles, and stays quiet",
    ]


@pytest.mark.sweep
@pytest.mark.parametrize("scenario", ["story", "random"])
def test_virtual_time_simulation_writes_the_same_report_for_one_seed_and_another_for_another(
    tmp_path: Path, scenario: str
) -> None:
    first, second, other = (
        reports(tmp_path / "out.json", "--virtual", scenario, "--seed", seed) for seed in ("4", "4", "5")
    )
    assert first == second
    assert first[0]["journal"] != other[0]["journal"]


def test_virtual_time_simulation_writes_the_same_audit_trail_for_the_same_seed(tmp_path: Path) -> None:
    trails = tmp_path / "trails"
    for _ in range(2):
        main(["--virtual", written(tmp_path), "--seed", "4", "--trails", str(trails)])
    first, second = (
        {path.name: path.read_bytes() for path in sorted((trails / name).iterdir())}
        for name in ("short-4", "short-4-2")
    )
    assert first == second
    assert len(first) >= 3


@pytest.mark.processes
def test_verified_simulations_delete_their_temporary_audit_trails(
    temporary: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(["--virtual", "kill-leader", "--seed", "1", "--repeat", "2", "--verify"]) == 0
    assert capsys.readouterr().out.endswith("2 runs: all held.\n")
    assert list(temporary.iterdir()) == []


@pytest.mark.processes
def test_verified_simulation_lists_the_audit_trail_check_in_its_report(tmp_path: Path) -> None:
    (run,) = reports(tmp_path / "out.json", "--virtual", written(tmp_path), "--seed", "1", "--verify")
    assert run["checks"][-1]["name"] == "trails verify"
    assert "of 3 replicas replayed; all as recorded" in run["checks"][-1]["detail"]


@pytest.mark.processes
def test_page_option_writes_an_html_report_of_the_virtual_time_simulation(tmp_path: Path) -> None:
    page = tmp_path / "run.html"
    assert main(["--virtual", written(tmp_path), "--seed", "1", "--page", str(page)]) == 0
    assert "<title>short, seed 1" in page.read_text(encoding="utf-8")


@pytest.mark.processes
def test_simulation_that_fails_keeps_its_audit_trail_and_names_it(tmp_path: Path, temporary: Path) -> None:
    failed = [run for run in reports(tmp_path / "out.json", *AMNESIA) if not run["passed"]]
    assert failed
    assert {Path(run["trail"]) for run in failed} == set(temporary.iterdir())
    assert all(any(Path(run["trail"]).iterdir()) for run in failed)


@pytest.mark.processes
def test_parallel_simulations_exit_with_1_if_one_fails(temporary: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main([*AMNESIA, "--jobs", "2"]) == 1
    assert capsys.readouterr().out.count("FAILED") == len(list(temporary.iterdir())) > 0


def test_each_seed_of_the_random_scenario_generates_a_different_configuration() -> None:
    first, second = parse_arguments(["--virtual", "random", "--seed", "7", "--repeat", "2"]).jobs
    assert (first.scenario, first.seed, second.seed) == ("random", 7, 8)
    assert first.config != second.config
    (again,) = parse_arguments(["--virtual", "random", "--seed", "8"]).jobs
    assert again.config == second.config


def test_simulator_all_option_runs_every_built_in_scenario_in_virtual_time() -> None:
    jobs = parse_arguments(["--virtual", "all", "--seed", "1"]).jobs
    assert [job.scenario for job in jobs] == list(SCENARIOS)
    assert all(job.virtual for job in jobs)


@pytest.mark.parametrize("kind", ["slow", "late_timers", "buffers", "hand_over"])
def test_simulator_runs_an_event_that_needs_virtual_time_with_the_virtual_option(tmp_path: Path, kind: str) -> None:
    file = written(tmp_path, f'{with_event(kind)[:-1]}, {{"type": "heal", "time": 2}}]')
    (run,) = reports(tmp_path / "out.json", "--virtual", file, "--seed", "1")
    assert run["passed"], run["checks"]


def test_virtual_time_simulation_uses_the_scenarios_variables_and_warns_about_those_of_the_shell(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def total(fields: str) -> int:
        (run,) = reports(tmp_path / "out.json", "--virtual", written(tmp_path, fields), "--seed", "1")
        messages: int = run["traffic"]["total"]
        return messages

    usual, seldom = total(""), total('"environment": {"RAFT_HEARTBEAT_MS": "20"}')
    assert usual != seldom
    capsys.readouterr()
    monkeypatch.setenv("RAFT_HEARTBEAT_MS", "20")
    assert total("") == usual
    assert "RAFT_HEARTBEAT_MS: ignored: " in capsys.readouterr().err


@pytest.mark.processes
def test_scenario_caption_and_file_name_may_hold_any_character(tmp_path: Path) -> None:
    require_linux("file names that are not UTF-8")
    caption = '"extra_events": [{"type": "caption", "time": 1, "text": "fermé"}]'
    file = Path(written(tmp_path, caption)).rename(tmp_path / os.fsdecode(b"caf\xe9.json"))
    options = ("--virtual", "--seed", "1", "--json", "out.json", "--trails", "trails", "--verify", "--page", "out.html")
    done = subprocess.run(
        [sys.executable, "-m", "simulator", file.name, *options],
        cwd=tmp_path,
        env=os.environ | {"PYTHONPATH": str(ROOT), "PYTHONIOENCODING": "ascii"},
        capture_output=True,
        timeout=60,
        check=False,
    )
    assert (done.returncode, done.stderr) == (0, b"")
    assert rb"ferm\xe9" in done.stdout
    (run,) = json.loads((tmp_path / "out.json").read_bytes())["runs"]
    assert run["scenario"] == file.stem
    assert Path(run["trail"]).is_dir()


# --- what it refuses ---------------------------------------------------------------------------------------------


def refused(capsys: pytest.CaptureFixture[str], *arguments: str) -> str:
    """Return the one-line error for a command line."""
    assert main(list(arguments)) == 2
    out, error = capsys.readouterr()
    assert out == ""
    assert error.count("\n") == 1
    return error.rstrip()


@pytest.mark.parametrize("kind", ["slow", "late_timers", "buffers", "hand_over"])
def test_simulator_refuses_an_event_that_needs_virtual_time_without_the_virtual_option(
    tmp_path: Path, kind: str, capsys: pytest.CaptureFixture[str]
) -> None:
    file = written(tmp_path, with_event(kind))
    sentence = f"`extra_events[1]` is {kind}, which requires virtual time: run it with --virtual."
    assert refused(capsys, file, "--replica", FLOOR) == f"{file}: {sentence}"


@pytest.mark.parametrize("name", ["random", "random-amnesia"])
def test_simulator_refuses_a_random_scenario_without_virtual_time(
    name: str, capsys: pytest.CaptureFixture[str]
) -> None:
    sentence = f"{name}: a random scenario requires virtual time: run it with --virtual."
    assert refused(capsys, "steady-writes", name) == sentence


def test_simulator_refuses_the_replica_option_in_virtual_time(capsys: pytest.CaptureFixture[str]) -> None:
    sentence = f"{FLOOR}: --replica cannot be combined with --virtual."
    assert refused(capsys, "--virtual", "kill-leader", "--replica", FLOOR) == sentence


def test_simulator_show_option_refuses_the_random_scenario(capsys: pytest.CaptureFixture[str]) -> None:
    sentence = "random: no such file or built-in scenario; see --list."
    assert refused(capsys, "--show", "random") == sentence


def test_simulator_suggests_the_random_scenario_for_a_misspelling_of_its_name(
    capsys: pytest.CaptureFixture[str],
) -> None:
    assert refused(capsys, "--virtual", "random-amnesie").endswith("did you mean random-amnesia?")


def test_simulator_refuses_invalid_settings_and_leaves_no_audit_trail(
    tmp_path: Path, temporary: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file = written(tmp_path, '"environment": {"RAFT_HEARTBEAT_MS": "soon"}')
    assert refused(capsys, "--virtual", "kill-leader", file, "--verify").startswith(f"{file}: `environment`: ")
    assert refused(capsys, "shrink", file, "--seed", "1").startswith(f"{file}: `environment`: ")
    assert list(temporary.iterdir()) == []


def test_simulator_runs_all_scenario_files_of_a_directory_argument(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """As a course's grader has them: one table for all."""
    courses = tmp_path / "configs"
    courses.mkdir()
    for name in ("simple-2", "simple-1"):
        Path(written(courses)).rename(courses / f"{name}.json")
    assert main([str(courses), "--virtual", "--seed", "1"]) == 0
    shown = capsys.readouterr().out
    table = shown[shown.index("scenario ") :].splitlines()
    assert [line.split()[:2] for line in table[1:3]] == [["simple-1", "1/1"], ["simple-2", "1/1"]]


def test_simulator_refuses_a_directory_without_scenario_files(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main([str(tmp_path / "temporary"), "--virtual"]) == 2
    assert "no configuration files (*.json) in this directory." in capsys.readouterr().err
