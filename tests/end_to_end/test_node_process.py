"""One replica as a process: its startup, help, argument errors and shutdown."""

import ast
import signal
import statistics
import subprocess
import sys
import time
import tomllib
import venv
from pathlib import Path

import pytest

from node_process.environment import REQUIREMENTS
from node_process.options import arguments as parse_arguments
from node_process.options import replica_settings
from tests.end_to_end.launch import (
    GENEROUS_S,
    IS_IN_PROJECT_ENVIRONMENT,
    NODE,
    PLAIN,
    ROOT,
    Launched,
    cpu_s_of_children,
    run,
    said,
)
from util.version import VERSION

HELLO = {"src": "0000", "dst": "FFFF", "leader": "FFFF", "type": "hello"}
"""The hello of the simulator protocol, without our additional `clock` and `crc`."""

LIBRARIES = "import argparse, msgspec, pykka, sqlite3, structlog"

# --- the start ---


@pytest.mark.processes
def test_replica_first_sends_the_hello_message_of_the_simulator_protocol(tmp_path: Path) -> None:
    """From any directory, in a shell where nothing was activated."""
    with Launched(tmp_path, {}) as replica:
        assert said(replica.receive()) == HELLO


@pytest.mark.processes
def test_replica_starts_within_three_times_the_cpu_of_importing_its_libraries(tmp_path: Path) -> None:
    """The runs are interleaved, because machines differ; on an ordinary one, 400 ms of CPU are allowed."""
    ratios = []
    for _ in range(5):
        before = cpu_s_of_children()
        subprocess.run([sys.executable, "-c", LIBRARIES], check=True)
        between = cpu_s_of_children()
        with Launched(tmp_path, {"RAFT_TRAIL_LEVEL": "off"}) as replica:
            replica.await_actors()
        ratios.append((cpu_s_of_children() - between) / (between - before))
    assert statistics.median(ratios) < 3


@pytest.mark.processes
def test_replica_stays_silent_after_hello_until_its_peers_can_be_up(tmp_path: Path) -> None:
    """A message that is routed to a replica which has not said hello may kill that replica for good."""
    began = time.monotonic()
    with Launched(tmp_path, {}) as replica:
        replica.receive()
        replica.receive()
        assert time.monotonic() - began >= 2.3


@pytest.mark.parametrize(
    ("environment", "peers", "silent_ms"),
    [
        ({}, 2, 2300),
        ({}, 4, 2500),
        ({}, 20, 4000),
        ({"RAFT_START_WAIT_MS": ""}, 4, 2500),
        ({"RAFT_START_WAIT_MS": "1800"}, 4, 3200),
        ({"RAFT_PROFILE": "cluster"}, 4, 2300),
        ({"RAFT_ELECTION_TIMEOUT_MIN_MS": "2000"}, 4, 4000),
    ],
)
def test_start_wait_is_shortened_only_for_the_default_timing_of_a_small_cluster(environment, peers, silent_ms) -> None:
    found = replica_settings(environment, peers)
    assert found.start_wait_ms + peers * found.start_wait_per_peer_ms + found.election_timeout_min_ms == silent_ms


@pytest.mark.processes
def test_replica_imports_neither_the_database_nor_the_store_before_it_needs_them() -> None:
    program = "import sys, node; print(*sys.modules)"
    loaded = subprocess.check_output([sys.executable, "-c", program], cwd=ROOT, text=True).split()
    assert {"storage.sqlite", "kvstore", "server", "audit", "messages.kvstore.gateway"} & set(loaded) == set()


@pytest.mark.processes
def test_unwritable_audit_trail_does_not_stop_the_replica(tmp_path: Path) -> None:
    """Scenario 29."""
    with Launched(tmp_path, {"RAFT_TRAIL": "/proc/nowhere"}) as replica:
        replica.await_actors()
        assert replica.end(signal.SIGTERM)[0] == 0
        complaints = replica.complaints()
    assert complaints.startswith("Cannot write the audit trail to /proc/nowhere: ")
    assert complaints.count("\n") == 1


# --- the end ---


@pytest.mark.processes
@pytest.mark.parametrize("how", [signal.SIGTERM, signal.SIGINT])
def test_signal_stops_the_replica_quickly_with_exit_code_0(tmp_path: Path, how: signal.Signals) -> None:
    """Stopping is compared with starting, which a slow or busy machine delays alike."""
    codes, shares = set(), []
    for number in range(3):
        directory = tmp_path / str(number)
        directory.mkdir()
        began = time.monotonic()
        with Launched(directory, {}) as replica:
            replica.await_actors()
            start_s = time.monotonic() - began
            code, took_s = replica.end(how)
            assert replica.complaints() == ""
            last = replica.events()[-1]
            assert (last["event"], last["signal"]) == ("node.stopped", how.name)
        codes.add(code)
        shares.append(took_s / start_s)
    assert codes == {0}
    assert min(shares) < 1 / 3


# --- people ---


@pytest.mark.processes
@pytest.mark.parametrize("option", ["--help", "-h"])
def test_replica_help_lists_arguments_and_settings(option: str) -> None:
    done = run(option)
    assert (done.returncode, done.stderr) == (0, "")
    for told in ("PORT", "ID", "OTHER", "RAFT_HEARTBEAT_MS", "RAFT_SEED", "RAFT_TRAIL", "RAFT_TRAIL_LEVEL"):
        assert told in done.stdout


@pytest.mark.processes
def test_replica_help_explains_the_format_of_ids_and_values() -> None:
    told = run("--help").stdout
    for how in (
        "upper-case hexadecimal digits: 0001, 00A1. FFFF is reserved",
        "An empty variable counts as unset, but RAFT_DATA",
    ):
        assert how in " ".join(told.split())


@pytest.mark.processes
def test_replica_version_option_prints_name_and_version() -> None:
    done = run("--version")
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout == f"typed-raft {VERSION}\n"


@pytest.mark.parametrize(
    ("arguments", "told"),
    [
        ([], "PORT"),
        (["9000"], "ID"),
        (["9000", "0000"], "OTHER"),
        (["x", "0000", "0001"], "'x' is not a valid UDP port"),
        (["0", "0000", "0001"], "'0' is not a valid UDP port"),
        (["65536", "0000", "0001"], "'65536' is not a valid UDP port"),
        (["9" * 5000, "0000", "0001"], "UDP port"),
        (["9000", "zzzz", "0001"], "'zzzz' is not a valid ID"),
        (["9000", "00a1", "0001"], "'00a1' is not a valid ID: expected four upper-case hex digits, such as 00A1; FFFF"),
        (["9000", "00000", "0001"], "'00000' is not a valid ID"),
        (["9000", "0000\n", "0001"], "is not a valid ID"),
        (["9000", "0000", "FFFF"], "'FFFF' is not a valid ID"),
        (["9000", "0000", "0000"], "replica IDs must be unique"),
        (["9000", "0000", "0001", "0001"], "replica IDs must be unique"),
        (["9000", "0000", "0001", "--faster"], "--faster"),
    ],
)
def test_wrong_replica_argument_is_a_one_line_error_with_exit_code_2(
    arguments: list[str], told: str, capsys: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(SystemExit) as ended:
        parse_arguments(arguments, "node.py")
    complaint = capsys.readouterr()
    assert (ended.value.code, complaint.out) == (2, "")
    assert told in complaint.err.splitlines()[-1]


@pytest.mark.processes
def test_replica_process_with_missing_arguments_exits_2_without_a_traceback() -> None:
    done = run("9000")
    assert (done.returncode, done.stdout) == (2, "")
    assert done.stderr.splitlines()[-1].endswith("ID, OTHER")
    assert "Traceback" not in done.stderr


@pytest.mark.processes
@pytest.mark.parametrize(
    ("environment", "told"),
    [
        ({"RAFT_HEARTBEAT_MS": "soon"}, "RAFT_HEARTBEAT_MS must be a whole number from 1 to "),
        ({"RAFT_HEARTBEAT_MS": "700"}, "RAFT_HEARTBEAT_MS (700) must be at most a third of "),
        ({"RAFT_ELECTION_TIMEOUT_MAX_MS": "500"}, "RAFT_ELECTION_TIMEOUT_MAX_MS (500) must be above "),
        ({"RAFT_DATA": ""}, "RAFT_DATA is empty; set it to a directory, or unset it"),
        ({"RAFT_DATA": "/" + "x" * 300}, f"/{'x' * 300} cannot be used as RAFT_DATA: file name too long."),
        ({"RAFT_TRAIL_LEVEL": "loud"}, "RAFT_TRAIL_LEVEL must be one of "),
        ({"RAFT_HEARTBEAT": "100"}, "'RAFT_HEARTBEAT' is not a known setting"),
        ({"RAFT_SEED": "x" * 101}, "RAFT_SEED must be at most 100 printable ASCII characters."),
        ({"RAFT_SEED": "\udcff"}, "RAFT_SEED must be at most 100 printable ASCII characters."),
    ],
)
def test_wrong_replica_setting_is_a_one_line_error_with_exit_code_2(environment: dict[str, str], told: str) -> None:
    done = run("9000", "0000", "0001", "0002", environment=environment)
    assert (done.returncode, done.stdout) == (2, "")
    assert done.stderr.startswith(told)
    assert done.stderr.count("\n") == 1


BEFORE_THE_SWITCH = ("node.py", "node_process/environment.py")


def copy_without_environment(directory: Path) -> Path:
    """A copy of `node.py` that has no `.venv` beside it."""
    (directory / "node_process").mkdir()
    for name in BEFORE_THE_SWITCH:
        (directory / name).write_bytes((ROOT / name).read_bytes())
    return directory / "node.py"


@pytest.mark.parametrize("name", BEFORE_THE_SWITCH)
def test_code_that_runs_before_the_switch_of_environment_parses_on_old_pythons(name: str) -> None:
    tree = ast.parse((ROOT / name).read_bytes(), feature_version=(3, 4))
    assert not [each for each in ast.walk(tree) if isinstance(each, ast.ImportFrom) and each.module == "__future__"]


@pytest.mark.processes
def test_replica_without_dependencies_says_how_to_install_them(tmp_path: Path) -> None:
    copy = copy_without_environment(tmp_path)
    command = [sys.executable, "-I", "-S", str(copy), "9000", "0000", "0001"]
    done = subprocess.run(command, env=PLAIN, capture_output=True, text=True, check=False, timeout=GENEROUS_S)
    assert (done.returncode, done.stdout) == (2, "")
    assert "run 'make environment' in" in done.stderr
    assert done.stderr.count("\n") == 1


def python_with(directory: Path, *packages: str) -> Path:
    """A Python with these packages, such as `pykka-2.0`, in which nothing is."""
    venv.create(directory, symlinks=True)
    (site,) = directory.glob("lib/python*/site-packages")
    for package in packages:
        (site / f"{package}.dist-info").mkdir()
        (site / package.partition("-")[0]).mkdir()
        (site / package.partition("-")[0] / "__init__.py").touch()
    return directory / "bin" / "python"


@pytest.mark.processes
@pytest.mark.skipif(not IS_IN_PROJECT_ENVIRONMENT, reason="needs the environment .venv")
@pytest.mark.parametrize("flags", [(), ("-I",)])
def test_replica_with_outdated_packages_falls_back_to_the_project_environment(tmp_path: Path, flags) -> None:
    """It does so through a symbolic link too, and with `-I`, which keeps the script's directory off the path."""
    (tmp_path / "link").symlink_to(NODE)
    python = python_with(tmp_path / "old", "msgspec-0.18.6", "pykka-2.0.2", "structlog-21.1.0")
    command = [str(python), *flags, str(tmp_path / "link"), "--version"]
    done = subprocess.run(command, env=PLAIN, capture_output=True, text=True, check=False, timeout=GENEROUS_S)
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout == f"typed-raft {VERSION}\n"


@pytest.mark.processes
@pytest.mark.parametrize("place", ["3700kvstore", "course/project/3700kvstore"])
@pytest.mark.parametrize("is_outdated", [True, False])
def test_copy_of_node_py_anywhere_in_the_checkout_finds_the_environment_and_runs_itself(tmp_path, place, is_outdated):
    source = copy_without_environment(tmp_path).read_text().partition("    from node_process")[0]
    (tmp_path / ".venv").symlink_to(sys.prefix)
    (tmp_path / "util").symlink_to(ROOT / "util")
    (tmp_path / "only_in_checkout.py").touch()
    (copy := tmp_path / place).parent.mkdir(parents=True, exist_ok=True)
    copy.write_text(f"{source}import pykka.debug, only_in_checkout\nprint('the copy', *sys.argv[1:])")
    python = python_with(tmp_path / "old", "pykka-2.0.2") if is_outdated else sys.executable
    done = subprocess.run(
        [python, copy, "9"], env=PLAIN, capture_output=True, text=True, check=False, timeout=GENEROUS_S
    )
    assert (done.stdout, done.stderr) == ("the copy 9\n", "")


@pytest.mark.processes
def test_copy_of_node_py_outside_the_checkout_says_to_use_a_link(tmp_path):
    (copy := tmp_path / "3700kvstore").write_bytes(NODE.read_bytes())
    done = subprocess.run([sys.executable, copy], capture_output=True, text=True, check=False, timeout=GENEROUS_S)
    assert (done.returncode, done.stderr.count("\n")) == (2, 1)
    assert "ln -s" in done.stderr


@pytest.mark.processes
def test_replica_with_only_outdated_packages_names_the_required_versions(tmp_path: Path) -> None:
    copy = copy_without_environment(tmp_path)
    python = python_with(tmp_path / "old", "msgspec-0.22.0", "pykka-4.4.9", "structlog-25.5.0")
    command = [str(python), str(copy), "9000", "0000", "0001"]
    done = subprocess.run(command, env=PLAIN, capture_output=True, text=True, check=False, timeout=GENEROUS_S)
    assert done.returncode == 2
    assert "at least msgspec 0.20, pykka 4.5, structlog 25: run 'make environment' in" in done.stderr
    assert done.stderr.count("\n") == 1


@pytest.mark.processes
def test_replica_of_a_machine_needs_a_newer_msgspec(tmp_path):
    python = python_with(tmp_path / "old", "msgspec-0.21.1", "pykka-4.5.0", "structlog-25.5.0")
    command = [python, copy_without_environment(tmp_path), "9000", "0000", "0001"]
    environment = {**PLAIN, "RAFT_MACHINE": "locks:Locks"}
    done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False, timeout=GENEROUS_S)
    assert (done.returncode, "at least msgspec 0.22, " in done.stderr) == (2, True)


@pytest.mark.processes
def test_replica_accepts_the_oldest_packages_that_0_10_0_accepted(tmp_path: Path) -> None:
    source = copy_without_environment(tmp_path).read_text().partition("    from node_process")[0]
    (tmp_path / "util").symlink_to(ROOT / "util")
    (tmp_path / "node.py").write_text(source)
    python = python_with(tmp_path / "old", "msgspec-0.20.0", "pykka-4.5.0", "structlog-25.1.0")
    done = subprocess.run(
        [python, tmp_path / "node.py"], env=PLAIN, capture_output=True, text=True, check=False, timeout=GENEROUS_S
    )
    assert (done.returncode, done.stderr) == (0, "")


def test_replica_accepts_every_version_that_pyproject_allows() -> None:
    listed = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]["dependencies"]
    for name, (least, below) in REQUIREMENTS.items():
        (bounds,) = (each.partition(",<") for each in listed if each.startswith(f"{name}>="))
        assert least <= tuple(map(int, bounds[0].removeprefix(f"{name}>=").split(".")))
        assert not below or tuple(map(int, bounds[2].split("."))) <= below
