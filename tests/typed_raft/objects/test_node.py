"""`typed_raft.Node`: start, logs, restart, access, forks, and its end with the application."""

import logging
import os
import signal
import subprocess
import sys

import pytest

from tests.typed_raft.objects.classes import Bank
from tests.typed_raft.objects.waiting import has_ended, wait_until
from typed_raft import Node, NodeError
from typed_raft.testing.ports import reserved_ports
from util.installation import child_environment

pytestmark = pytest.mark.processes


@pytest.fixture
def address():
    with reserved_ports(1) as (port,):
        yield f"127.0.0.1:{port}"


def test_secure_embedded_node_serves_logs_and_is_restarted_after_a_crash(tmp_path, address, caplog):
    caplog.set_level(logging.INFO, "typed_raft.node")
    with Node(tmp_path, address=address, objects=[Bank], secure=True, memory=50) as node:
        bank = Bank.open(node.connect(failover_timeout_s=90), "main")
        bank.deposit("ann", 10)
        assert node.is_leader
        os.kill(node.pid, signal.SIGKILL)
        assert bank.balance("ann") == 10
        pid = node.pid
    assert has_ended(pid)
    assert not node.is_leader
    for text in "became leader", "exited with code -9; restarting", "Received SIGTERM":
        assert text in caplog.text
    with pytest.raises(NodeError, match="not running"):
        node.connect()


@pytest.mark.parametrize(
    ("options", "text"), [({"memroy": 5}, "unrecognized arguments: --memroy"), ({"learner": True}, "require --join")]
)
def test_embedded_node_raises_for_a_wrong_option(tmp_path, address, options, text):
    with pytest.raises(NodeError, match=text), Node(tmp_path, address=address, **options):
        pass


PROGRAM = """
import os, signal, sys, time
import typed_raft

class Full(Exception): ...

class Counter(typed_raft.Replicated):
    count: int = 0

    @typed_raft.command
    def add(self) -> int:
        if self.count == 2:
            raise Full
        self.count += 1
        return self.count

def main():
    with typed_raft.Node("data", address=os.environ["ADDRESS"], objects=[Counter]) as node:
        counter = Counter.open(node.connect(), "main")
        if os.fork() == 0:
            return counter.add()
        os.wait()
        signal.signal(signal.SIGINT, signal.SIG_IGN)
        os.killpg(0, signal.SIGINT)
        try:
            print(counter.add())
            counter.add()
        except Full:
            print(node.pid, flush=True)
        os.kill(os.getpid(), signal.SIGKILL)
"""


def run_program(tmp_path, address, *arguments, ending='if __name__ == "__main__":\n    main()'):
    (tmp_path / "app.py").write_text(PROGRAM + ending)
    return subprocess.run(
        [sys.executable, *arguments],
        cwd=tmp_path,
        env={**child_environment(), "ADDRESS": address},
        capture_output=True,
        text=True,
        check=False,
        start_new_session=True,
    )


@pytest.mark.parametrize("arguments", [["app.py"], ["-m", "app"]])
def test_node_embedded_in_a_main_module_survives_forks_and_signals_but_exits_with_its_parent(
    tmp_path, address, arguments
):
    ran = run_program(tmp_path, address, *arguments)
    assert (ran.returncode, ran.stderr) == (-signal.SIGKILL, "")
    count, pid = map(int, ran.stdout.split())
    assert count == 2
    wait_until(lambda: has_ended(pid))


def test_embedded_node_refuses_a_main_module_that_cannot_be_imported_and_names_the_remedy(tmp_path, address):
    assert "put the start under 'if __name__" in run_program(tmp_path, address, "app.py", ending="main()").stderr
    assert "at the top level of a .py file" in run_program(tmp_path, address, "-c", PROGRAM + "main()").stderr
