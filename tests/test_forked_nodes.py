"""A forked node ends as a real one does, and a test that asks for a real start gets one."""

import os
import signal
from contextlib import closing
from pathlib import Path

import pytest

from tests.harness.nodes import Nodes
from tests.other_systems import require_linux
from typed_raft.launcher.process import NodeProcess
from util.installation import child_environment

pytestmark = pytest.mark.processes


def is_child(pid: int) -> bool:
    return f"\nPPid:\t{os.getpid()}\n" in Path(f"/proc/{pid}/status").read_text("utf-8")


@pytest.mark.parametrize("is_real", [False, pytest.param(True, marks=pytest.mark.real_starts)])
def test_node_is_forked_unless_its_test_has_the_marker(tmp_path, is_real) -> None:
    require_linux("/proc")
    with Nodes(tmp_path, size=1) as nodes:
        (node,) = nodes.all
        assert is_child(node.pid) == is_real
        node.kill()
        assert node.exit_code == -signal.SIGKILL


def test_fork_has_the_output_and_the_exit_code_of_a_real_start(tmp_path) -> None:
    def outcome(name: str, **variables: str) -> tuple[int, str]:
        with closing(NodeProcess(tmp_path / name)) as process:
            process.spawn(
                (*process.program, "start", "żółw", "--memory", "0"), child_environment() | variables, tmp_path
            )
            return process.wait(), process.output

    real = outcome("real", PYTHONHASHSEED="1")
    assert outcome("forked") == real
    assert real[0] == 2
