"""`typed_raft.Node`: start, logs, restart, access, forks, and its end with the application."""

import asyncio
import errno
import logging
import os
import signal
import subprocess
import sys

import pytest

from protocol.net.address import HostPort
from tests.typed_raft.objects.classes import Bank
from tests.typed_raft.objects.waiting import has_ended, wait_until
from typed_raft import Node, NodeError
from typed_raft.admin.membership import request_change
from typed_raft.admin.node_client import Access
from typed_raft.launcher.ports import reserved_ports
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


def test_second_embedded_node_names_reloaders_if_its_directory_or_its_port_is_in_use(tmp_path, address):
    with Node(tmp_path / "data", address=address) as node:
        node.connect()
        for name, cause in (("data", "already running"), ("other", "address in use")):
            with pytest.raises(NodeError, match=f"{cause}.* A reloader"), Node(tmp_path / name, address=address):
                pass


def test_embedded_node_is_restarted_although_other_code_has_collected_its_exit_code(tmp_path, address):
    with Node(tmp_path, address=address) as node:
        store = node.connect(failover_timeout_s=90)
        store.incr("n")
        handler = signal.signal(signal.SIGCHLD, signal.SIG_IGN)
        try:
            os.kill(old := node.pid, signal.SIGKILL)
            wait_until(lambda: node.pid != old)
        finally:
            signal.signal(signal.SIGCHLD, handler)
        assert node.pid is not None
        assert store.incr("n") == 2


def test_embedded_node_that_an_operator_stops_is_not_restarted(tmp_path, address):
    with Node(tmp_path, address=address) as node:
        node.connect()
        os.kill(old := node.pid, signal.SIGTERM)
        wait_until(lambda: node.pid != old)
        assert node.pid is None


def test_embedded_node_that_is_removed_from_its_cluster_is_not_restarted(tmp_path, address):
    with Node(tmp_path / "first", address=address) as first, reserved_ports(1) as (port,):
        first.connect()
        with Node(tmp_path / "second", address=f"127.0.0.1:{port}", join=address, learner=True) as second:
            second.connect().get("key")
            old = second.pid
            assert request_change("remove", "0002", HostPort.parse(address), Access()) is None
            wait_until(lambda: second.pid != old)
            assert second.pid is None


def test_embedded_node_is_restarted_although_the_first_attempt_to_start_a_process_fails(
    tmp_path, address, monkeypatch, caplog
):
    def refuse_once(*_, **__):
        monkeypatch.undo()
        raise OSError(errno.ENOMEM, "Cannot allocate memory")

    with Node(tmp_path, address=address) as node:
        node.connect()
        monkeypatch.setattr(subprocess, "Popen", refuse_once)
        os.kill(old := node.pid, signal.SIGKILL)
        wait_until(lambda: node.pid != old)
        assert node.pid is not None
    assert "Cannot allocate memory; trying again" in caplog.text


def test_embedded_node_starts_where_popen_calls_fork_as_that_of_gevent_does(tmp_path, address):
    ending = """
if __name__ == "__main__":
    import functools, subprocess
    signal.alarm(60)
    subprocess.Popen = functools.partial(subprocess.Popen, preexec_fn=os.getpid)  # runs the hooks of os.fork
    with typed_raft.Node("data", address=os.environ["ADDRESS"]) as node:
        print(node.connect().ping())
"""
    assert run_program(tmp_path, address, "app.py", ending=ending).stdout == "True\n"


def test_embedded_node_starts_where_sys_executable_is_a_web_server(tmp_path, address, monkeypatch):
    monkeypatch.setattr(sys, "executable", "/usr/bin/uwsgi")
    with Node(tmp_path, address=address) as node:
        assert node.connect().ping()


def test_embedded_node_names_the_remedy_if_python_cannot_be_found(tmp_path, address, monkeypatch):
    monkeypatch.setattr(sys, "executable", str(tmp_path / "python"))
    with pytest.raises(NodeError, match=r"Set sys\.executable"), Node(tmp_path, address=address):
        pass


def test_embedded_node_gives_an_asyncio_client_with_its_password_and_tls(tmp_path, address):
    async def use():
        async with Node(tmp_path, address=address, objects=[Bank], secure=True) as node:
            bank = Bank.open(await node.connect_async(), "main")
            await bank.deposit.aio("ann", 10)
            return await bank.balance.aio("ann"), node.pid

    balance, pid = asyncio.run(use())
    assert balance == 10
    assert has_ended(pid)


def test_cancelled_start_of_an_embedded_node_ends_its_process(tmp_path, address):
    async def cancel():
        node = Node(tmp_path, address=address)
        start = asyncio.create_task(node.__aenter__())  # the test's subject
        await asyncio.sleep(0)
        pid = node.pid
        start.cancel()
        await asyncio.wait([start])
        return pid

    assert has_ended(asyncio.run(cancel()))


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
    # Since 3.12, Python warns of every fork in a process with threads.
    ran = run_program(tmp_path, address, "-W", "ignore:This process:DeprecationWarning", *arguments)
    assert (ran.returncode, ran.stderr) == (-signal.SIGKILL, "")
    count, pid = map(int, ran.stdout.split())
    assert count == 2
    wait_until(lambda: has_ended(pid))


def test_embedded_node_refuses_a_main_module_that_cannot_be_imported_and_names_the_remedy(tmp_path, address):
    assert "put the start under 'if __name__" in run_program(tmp_path, address, "app.py", ending="main()").stderr
    assert "at the top level of a .py file" in run_program(tmp_path, address, "-c", PROGRAM + "main()").stderr
