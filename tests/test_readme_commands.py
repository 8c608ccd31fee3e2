"""The README's commands do what it says."""

import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
from pathlib import Path
from typing import Final

import pytest
import redis

pytestmark = pytest.mark.processes

ROOT: Final = Path(__file__).resolve().parent.parent
SECTION: Final = (ROOT / "README.md").read_text(encoding="utf-8").partition("## A Raft replica to study and test")[2]
PLAY, LESSON, SIMULATE, REPLAY, TYPE_CHECK, ACTOR_TEST, DRAW = re.findall(
    r"^[^#\n].*", SECTION.split("```")[1][3:], re.MULTILINE
)
OVERLOADED: Final = 3
"""The simulator's exit code if it found no fault, but the machine was too busy to evaluate the run."""


def run(command: str, directory: Path, typed: str = "") -> subprocess.CompletedProcess[str]:
    """Run a command as in an activated environment."""
    program, *arguments = shlex.split(command, comments=True)
    path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    return subprocess.run(
        [sys.executable, "-m", program.replace("-", "_"), *arguments],
        cwd=directory,
        env=os.environ | {"PATH": path, "PYTHONPATH": str(ROOT), "BROWSER": "true"},
        input=typed,
        capture_output=True,
        text=True,
        timeout=600,
        check=False,
    )


@pytest.mark.skipif(shutil.which("make") is None, reason="needs make")
@pytest.mark.skipif(not (ROOT / ".venv/bin/typed-raft").exists(), reason="needs the environment that make creates")
def test_first_readme_command_starts_three_nodes_that_serve_clients() -> None:
    first_block = (ROOT / "README.md").read_text(encoding="utf-8").split("```sh")[1].partition("```")[0]
    start, story, test = (line.partition("#")[0].split() for line in first_block.splitlines()[1:])
    assert (start, story, test) == (["make", "run"], ["make", "story"], ["make", "test"])
    command = [*start, "--assume-old=.venv/.for-run"]  # the running tests use it
    with subprocess.Popen(command, cwd=ROOT, stdout=subprocess.PIPE, text=True, start_new_session=True) as make:
        try:
            port = next(found[1] for line in make.stdout if (found := re.search(r"redis-cli -p (\d+)", line)))
            with redis.Redis(port=int(port)) as store:
                assert len(json.loads(store.execute_command("RAFT", "MEMBERS"))["members"]) == 3
                assert store.ping()
        finally:
            os.killpg(make.pid, signal.SIGINT)
            make.stdout.read()


@pytest.mark.slow
def test_readme_commands_run_real_replicas_under_the_simulator_and_replay_them(tmp_path: Path) -> None:
    (tmp_path / "node.py").symlink_to(ROOT / "node.py")
    simulated = run(SIMULATE, tmp_path)
    assert simulated.returncode in {0, OVERLOADED}, simulated.stdout + simulated.stderr
    replayed = run(REPLAY, tmp_path)
    assert replayed.returncode == 0, replayed.stdout + replayed.stderr
    assert "[election-safety]" in replayed.stdout


@pytest.mark.parametrize("command", [PLAY, LESSON])
@pytest.mark.slow
def test_readme_commands_start_the_view_and_a_lesson(command: str, tmp_path: Path) -> None:
    played = run(command, tmp_path, "quit\n")
    assert played.returncode == 0, played.stdout + played.stderr
    assert "became LEADER" in played.stdout


@pytest.mark.slow
def test_mypy_rejects_the_wrong_message_in_the_readme_example() -> None:
    checked = run(TYPE_CHECK, ROOT)
    assert 'Argument 1 to "tell" of "Address" has incompatible type "Truncate"' in checked.stdout
    assert "Found 1 error" in checked.stdout


@pytest.mark.slow
def test_readme_actor_test_passes() -> None:
    tested = run(ACTOR_TEST, ROOT)
    assert tested.returncode == 0, tested.stdout


@pytest.mark.slow
def test_readme_simulation_matches_the_caption_of_the_tutorial_picture(tmp_path: Path) -> None:
    """If not, update the caption and run `python -m tools.tutorial_picture`."""
    drawn = run(DRAW, tmp_path)
    assert drawn.returncode == 0, drawn.stdout + drawn.stderr
    assert (tmp_path / "run.html").exists()
    killed = re.search(r"([\d.]+)  killed (\d+), the leader", drawn.stdout)
    elected = re.search(r"([\d.]+)  (\d+) leads in term 2", drawn.stdout)
    assert killed
    assert elected
    tutorial = (ROOT / "docs" / "tutorial-replica.md").read_text(encoding="utf-8")
    assert f"leader {killed[2]} is killed at {float(killed[1]):.1f} s" in tutorial
    assert f"{elected[2]} is elected at {float(elected[1]):.1f} s" in tutorial
