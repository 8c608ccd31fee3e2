"""Output paths are checked before the run."""

import os
import subprocess
import sys
from functools import partial
from pathlib import Path

import pytest

from simulator.cli.program import main
from simulator.report.output_paths import check_directory, check_file, write_file
from simulator.scenarios.loading import ConfigError
from tests.layout import ROOT

check_report = partial(check_file, what="the report")
NO_PROC = pytest.mark.skipif(sys.platform != "linux", reason="there is no /proc, where nobody may write")


def test_simulator_output_path_check_leaves_no_file_behind(tmp_path: Path) -> None:
    (tmp_path / "link").symlink_to(tmp_path / "target")
    check_report(tmp_path / "new.json")
    check_report(tmp_path / "link")
    check_directory(tmp_path / "trails")
    check_directory(tmp_path)
    assert [path.name for path in tmp_path.iterdir()] == ["link"]


def test_simulator_output_path_check_leaves_an_existing_file_unchanged(tmp_path: Path) -> None:
    path = tmp_path / "old.json"
    path.write_text("old")
    before = path.stat()
    check_report(path)
    assert path.read_text() == "old"
    assert path.stat().st_mtime_ns == before.st_mtime_ns


@pytest.mark.parametrize("path", ["none/x.json", "", "file/x.json"])
def test_simulator_refuses_report_path_without_a_parent_directory(path: str, tmp_path: Path) -> None:
    (tmp_path / "file").write_text("")
    with pytest.raises(ConfigError, match=r": cannot write the report; name a file in an existing directory"):
        check_report(tmp_path / path)


@pytest.mark.parametrize("path", ["none/x", "file"])
def test_simulator_refuses_audit_trail_directory_without_a_parent_directory(path: str, tmp_path: Path) -> None:
    (tmp_path / "file").write_text("")
    with pytest.raises(ConfigError, match=r": cannot write trails; name a directory, or a new one inside an existing"):
        check_directory(tmp_path / path)


@NO_PROC
@pytest.mark.parametrize(
    ("try_it", "sentence"),
    [
        (lambda: check_report(Path("/proc/x")), r"^/proc/x: cannot write the report: [a-z ]+\.$"),
        (lambda: write_file(Path("/proc/x"), b"", "the page"), r"^/proc/x: cannot write the page: [a-z ]+\.$"),
        (lambda: check_directory(Path("/proc")), r"^/proc: cannot write trails: [a-z ]+\.$"),
        (lambda: check_directory(Path("/proc/x")), r"^/proc/x: cannot write trails: [a-z ]+\.$"),
    ],
)
def test_simulator_reports_output_path_refused_by_the_system_with_the_reason(try_it, sentence) -> None:
    with pytest.raises(ConfigError, match=sentence):
        try_it()


@NO_PROC
@pytest.mark.parametrize(
    ("command", "what"),
    [
        ("--virtual kill-leader --json", "the report"),
        ("--virtual kill-leader --page", "the page"),
        ("--virtual kill-leader --trails", "trails"),
        ("explore --seeds 1 --json", "the report"),
        ("explore --seeds 1 --trails", "trails"),
        ("shrink 1 --out", "the scenario"),
    ],
)
def test_every_simulator_command_refuses_an_unwritable_output_path_at_once(command, what, capsys) -> None:
    assert main([*command.split(), "/proc/x"]) == 2
    out, error = capsys.readouterr()
    assert out == ""
    assert error.startswith(f"/proc/x: cannot write {what}: ")
    assert error.count("\n") == 1


@pytest.mark.processes
@pytest.mark.parametrize(
    "command",
    [
        "--list",
        "--virtual kill-leader --seed 1",
        "--virtual kill-leader power-cut --seed 1",
        "explore --seeds 1 --seed 1 --plain",
        "shrink kill-leader --seed 1 --plain",
    ],
)
def test_simulator_exits_141_without_an_error_message_on_a_closed_stdout_pipe(command: str, tmp_path: Path) -> None:
    """The read end of the pipe is closed."""
    read_end, write_end = os.pipe()
    os.close(read_end)
    ended = subprocess.run(
        [sys.executable, "-m", "simulator", *command.split()],
        cwd=tmp_path,
        env=os.environ | {"PYTHONPATH": str(ROOT)},
        stdout=write_end,
        stderr=subprocess.PIPE,
        text=True,
        timeout=60,
        check=False,
    )
    os.close(write_end)
    assert (ended.returncode, ended.stderr) == (141, "")
