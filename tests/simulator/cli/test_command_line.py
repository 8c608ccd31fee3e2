"""The command line: what it accepts, what it prints, and its exit codes."""

import json
import os
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Sequence
from pathlib import Path

import pytest

from simulator.cli.arguments import parse_arguments
from simulator.cli.program import main
from simulator.scenarios.built_in import SCENARIOS
from tests.layout import ROOT
from tests.other_systems import require_linux

FLOOR = str(ROOT / "tests" / "simulator" / "replicas" / "floor.py")
WITH_WAITING_CLOCK = "tests.simulator.waiting_clock"
FAST = (
    '{"lifetime": 5, "replicas": 3, "requests": 30, "start_wait": 1, "end_wait": 0.2, "mix": 0.5, '
    '"burst": 2, "shared_keys": 4}'
)


def simulator(*arguments: str, cwd: Path = ROOT, module: str = "simulator") -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [sys.executable, "-m", module, *arguments],
        cwd=cwd,
        env=os.environ | {"PYTHONPATH": str(ROOT)},
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )


@pytest.mark.processes
def test_simulator_reports_missing_dependencies_with_the_make_command() -> None:
    bare = [sys.executable, "-S", "-m", "simulator", "--list"]  # -S: without any installed package
    done = subprocess.run(bare, cwd=ROOT, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 2
    assert done.stderr.startswith("The simulator needs Python 3.14 or newer with msgspec, rich: run 'make environment'")
    assert done.stderr.count("\n") == 1


def test_simulator_list_option_prints_every_built_in_scenario_with_its_description(
    capsys: pytest.CaptureFixture[str],
) -> None:
    assert main(["--list"]) == 0
    lines = capsys.readouterr().out.splitlines()
    assert [line.split()[0] for line in lines] == list(SCENARIOS)
    assert all(SCENARIOS[line.split()[0]].description in line for line in lines)


@pytest.mark.processes
def test_simulator_show_option_prints_a_scenario_file_that_it_can_read_again(tmp_path: Path) -> None:
    shown = simulator("--show", "everything")
    assert shown.returncode == 0
    path = tmp_path / "mine.json"
    path.write_text(shown.stdout)
    (job,) = parse_arguments([str(path), "--replica", FLOOR]).jobs
    assert job.config == SCENARIOS["everything"].config
    assert job.scenario == "mine"


@pytest.mark.parametrize(
    ("arguments", "sentence"),
    [
        (["stedy-reads"], "stedy-reads: no such file or built-in scenario; did you mean"),
        (["exploer"], "exploer: no such file or built-in scenario; did you mean explore?"),
        (["shrnik", "7"], "shrnik: no such file or built-in scenario; did you mean shrink?"),
        (["--plain", "explore"], "explore: this is a subcommand, not a scenario: see '"),
        (["--show", "xyz"], "xyz: no such file or built-in scenario; see --list"),
        (["all", "--replica", "/nowhere/node.py"], "/nowhere/node.py: replica program not found."),
        (
            ["all", "--replica", FLOOR, "--json", "/nowhere/x.json"],
            "/nowhere/x.json: cannot write the report",
        ),
        (["all", "--replica", FLOOR, "--trails", "/nowhere/x/y"], "/nowhere/x/y: cannot write trails"),
        (
            ["story", "--replica", FLOOR, "--page", "/nowhere/x.html"],
            "/nowhere/x.html: cannot write the page",
        ),
        (["all", "--replica", FLOOR, "--page", "x.html"], "x.html: --page requires exactly one run, not "),
    ],
)
def test_simulator_rejects_bad_input_with_one_line_and_exit_code_2(
    arguments: list[str], sentence: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(arguments) == 2
    error = capsys.readouterr().err
    assert error.startswith(sentence)
    assert error.count("\n") == 1


@pytest.mark.parametrize("option", [("--verify",), ("--page", "x.html")])
def test_simulator_refuses_the_raft_trail_variable_with_the_verify_or_page_option(
    option: tuple[str, ...], monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("RAFT_TRAIL", "/tmp/common")
    assert main(["story", "--replica", FLOOR, *option]) == 2
    assert capsys.readouterr().err.startswith("RAFT_TRAIL is set, but --verify and --page need a directory")


def test_simulator_warns_that_the_raft_data_variable_is_ignored(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("RAFT_DATA", raising=False)
    assert parse_arguments(["story", "--replica", FLOOR]).remarks == ()
    monkeypatch.setenv("RAFT_DATA", "data")
    (remark,) = parse_arguments(["story", "--replica", FLOOR]).remarks
    assert remark.startswith("RAFT_DATA: ignored: every run starts without data")
    assert "docs/storage.md" in remark


def test_simulator_warns_when_the_trails_option_is_ignored(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    arguments = ["story", "--trails", str(tmp_path)]
    monkeypatch.delenv("RAFT_TRAIL", raising=False)
    assert parse_arguments(arguments).remarks == ()
    monkeypatch.setenv("RAFT_TRAIL", "common")
    (remark,) = parse_arguments(arguments).remarks
    assert remark == f"--trails {tmp_path}: ignored: RAFT_TRAIL is set and takes precedence."
    assert not any(each.startswith("--trails") for each in parse_arguments(["--virtual", *arguments]).remarks)


@pytest.mark.parametrize("arguments", [[], ["all", "--repeat", "0"], ["all", "--seed", "-1"], ["all", "--jobs", "x"]])
def test_simulator_exits_with_2_for_a_wrong_option(arguments: list[str], capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit) as raised:
        main(arguments)
    assert raised.value.code == 2
    assert "Traceback" not in capsys.readouterr().err


@pytest.mark.processes
def test_simulator_exits_with_2_for_a_bad_configuration_file(tmp_path: Path) -> None:
    path = tmp_path / "bad.json"
    path.write_text('{"lifetime": 30, "replicas": 50, "requests": 5}')
    done = simulator(str(path))
    assert done.returncode == 2
    assert done.stderr == f"{path}: `replicas` is 50; it must be from 3 to 21.\n"


def test_simulator_all_option_runs_every_built_in_scenario_with_each_seed() -> None:
    jobs = parse_arguments(["all", "--repeat", "3", "--seed", "7", "--replica", FLOOR]).jobs
    real = [name for name in SCENARIOS if name != "exactly-once"]  # that one needs virtual time
    assert len(jobs) == 3 * len(real)
    assert [job.seed for job in jobs[:3]] == [7, 8, 9]
    assert list(dict.fromkeys(job.scenario for job in jobs)) == real


def test_simulator_uses_the_seed_of_a_scenario_file_unless_the_command_line_has_one(tmp_path: Path) -> None:
    path = tmp_path / "seeded.json"
    path.write_text(FAST.replace("{", '{"seed": 42, ', 1))
    assert parse_arguments([str(path), "--replica", FLOOR]).jobs[0].seed == 42
    assert parse_arguments([str(path), "--replica", FLOOR, "--seed", "5"]).jobs[0].seed == 5


@pytest.mark.processes
def test_single_simulator_run_prints_its_full_report_and_writes_json(tmp_path: Path) -> None:
    (tmp_path / "fast.json").write_text(FAST.replace("{", '{"dorps": 0.1, ', 1))
    done = simulator(
        "fast.json", "--replica", FLOOR, "--json", "out.json", "--seed", "3", cwd=tmp_path, module=WITH_WAITING_CLOCK
    )
    assert done.returncode == 0, done.stdout + done.stderr
    assert done.stdout.rstrip().endswith("Verdict: all held")
    assert "seed 3" in done.stdout
    assert done.stderr == "fast.json: ignored: `dorps`; did you mean `drops`?\n"
    assert "  ignored: `dorps`; did you mean `drops`?\n" in done.stdout
    written = json.loads((tmp_path / "out.json").read_text())
    assert (written["version"], written["passed"]) == (1, True)
    (run,) = written["runs"]
    assert run["ignored"] == ["`dorps`; did you mean `drops`?"]
    assert (run["scenario"], run["seed"], run["requests"]["sent"], run["failures"]) == ("fast", 3, 30, 0)


@pytest.mark.processes
def test_parallel_simulator_runs_print_a_line_each_and_a_table_and_fail_if_one_fails(tmp_path: Path) -> None:
    (tmp_path / "good.json").write_text(FAST)
    (tmp_path / "bad.json").write_text(FAST.replace("{", '{"max_packets": 4, ', 1))
    done = simulator(
        "good.json", "bad.json", "--replica", FLOOR, "--jobs", "2", cwd=tmp_path, module=WITH_WAITING_CLOCK
    )
    assert done.returncode == 1, done.stdout + done.stderr
    verdicts = {tuple(line.split()[:2]) for line in done.stdout.splitlines()}
    assert {("FAILED", "bad"), ("held", "good")} <= verdicts
    assert done.stdout.endswith("2 runs: 1 did not hold.\n")
    assert done.stderr == ""


def running(program: Path) -> int:
    """How many processes run `program`."""
    count = 0
    for path in Path("/proc").glob("[0-9]*/cmdline"):
        try:
            arguments = path.read_bytes().split(b"\0")
        except OSError:
            continue
        count += str(program).encode() in arguments and b"-m" not in arguments
    return count


def interrupted(program: Path, number: signal.Signals, options: Sequence[str]) -> subprocess.CompletedProcess[str]:
    """Start a long run, and send the simulator a signal once its replicas run."""
    require_linux("/proc")
    simulating = subprocess.Popen(
        [sys.executable, "-m", "simulator", "kill-leader", "--replica", str(program), *options],
        cwd=ROOT,
        env=os.environ | {"TMPDIR": str(program.parent)},
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )
    limit = time.monotonic() + 60
    while running(program) < 5:
        assert time.monotonic() < limit
        time.sleep(0.02)
    simulating.send_signal(number)
    out, error = simulating.communicate(timeout=60)
    return subprocess.CompletedProcess((), simulating.returncode, out, error)


@pytest.mark.processes
@pytest.mark.parametrize(("number", "code"), [(signal.SIGHUP, 129), (signal.SIGINT, 130), (signal.SIGTERM, 143)])
@pytest.mark.parametrize("options", [[], ["--jobs", "2", "--repeat", "2"]])
def test_an_interrupted_simulator_leaves_no_replica_behind(
    tmp_path: Path, number: signal.Signals, code: int, options: list[str]
) -> None:
    program = tmp_path / "replica.py"
    shutil.copy(FLOOR, program)
    done = interrupted(program, number, options)
    assert done.returncode == code
    assert "no replica is left running" in done.stderr
    assert "Traceback" not in done.stderr
    assert running(program) == 0


@pytest.mark.processes
@pytest.mark.skipif(sys.platform != "linux", reason="only Linux ends the children of a process that was killed")
@pytest.mark.parametrize("options", [[], ["--jobs", "2", "--repeat", "2"]])
def test_a_simulator_that_is_killed_leaves_no_replica_behind(tmp_path: Path, options: list[str]) -> None:
    program = tmp_path / "replica.py"
    shutil.copy(FLOOR, program)
    assert interrupted(program, signal.SIGKILL, options).returncode == -signal.SIGKILL
    limit = time.monotonic() + 60
    while running(program):
        assert time.monotonic() < limit
        time.sleep(0.02)
