"""The hub, when a process has already exited by the time that the run terminates it."""

import os
import socket
from collections.abc import Callable, Mapping, Sequence
from typing import ClassVar

import pytest

from simulator.cli.job import NullDisplay
from simulator.network.actions import Exit
from simulator.network.cluster import State
from simulator.real.hub import Hub
from simulator.real.interruption import Interruption
from simulator.real.processes import Output
from simulator.run.run import Run
from simulator.scenarios.config import Config
from simulator.scenarios.events import AnyEvent, KillLeader, Restart
from simulator.scenarios.ids import NodeId
from tests.simulator.stage import LEADER, datagram


def silence() -> Output:
    """An output stream that stays empty."""
    readable, writable = os.pipe()
    os.close(writable)
    return Output(os.fdopen(readable, "rb", buffering=0))


class FakeProcess:
    """A fake process that sends hello; the first 0000 dies while an event waits, and claims leadership last."""

    started: ClassVar[list[NodeId]]
    run: ClassVar[Run]

    def __init__(self, name: NodeId, command: Sequence[str], environment: Mapping[str, str]) -> None:
        self._dies = name == LEADER and name not in self.started
        self.started.append(name)
        self._name = name
        self._net = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self._net.connect(("localhost", int(command[0])))
        self._net.send(datagram(name, "FFFF", "hello"))
        self._exit: Exit | None = None
        self.stdout, self.stderr = silence(), silence()

    def poll(self) -> Exit | None:
        if self._exit is None and self._dies and any("waits" in each.text for each in self.run.journal.entries):
            self._net.send(datagram(self._name, "0001", "append", leader=self._name))
            self._exit = Exit(code=1)
        return self._exit

    def terminate(self, while_waiting: Callable[[], None], grace_s: float) -> Exit:
        self._exit = self._exit or Exit(code=0, took_ms=0.0)
        return self._exit

    def kill(self) -> Exit:
        return self.terminate(self.drain, 0.0)

    def drain(self) -> None:
        """Read no output."""

    def cpu_s(self) -> float | None:
        return None

    def waited_s(self) -> float | None:
        return None

    def close(self) -> None:
        for output in (self.stdout, self.stderr):
            output.stream.close()
        self._net.close()


class NoGuard:
    """A guard that starts no process."""

    def __init__(self, names: object) -> None:
        self.environment: dict[str, str] = {}

    def watch(self, groups: object) -> None:
        """Watch nothing."""

    def close(self) -> None:
        """Kill nothing."""


def played(event: AnyEvent, monkeypatch: pytest.MonkeyPatch) -> Run:
    """Run with `event` waiting for a leader, which only a process that has already exited claims to be."""
    config = Config(lifetime=0.4, replicas=3, requests=1, start_wait=0.3, end_wait=0.0, extra_events=(event,))
    run = Run(config, 1)
    monkeypatch.setattr("simulator.real.hub.Process", FakeProcess)
    monkeypatch.setattr("simulator.real.hub.Guard", NoGuard)
    FakeProcess.started, FakeProcess.run = [], run
    with Interruption() as interruption, Hub(run, (), {}, NullDisplay(), interruption) as hub:
        hub.run_to_end()
    return run


def test_simulator_restart_of_an_already_exited_process_starts_a_live_one(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    run = played(Restart(time=0.0, after_s=0.0), monkeypatch)
    replica = run.cluster.replicas[LEADER]
    assert FakeProcess.started == ["0000", "0001", "0002", "0000"]
    assert (replica.incarnation, replica.state, run.violations.deaths) == (2, State.ENDED, [])
    assert replica.exit == Exit(code=0, took_ms=0.0)


def test_simulator_kill_of_an_already_exited_process_records_one_exit(monkeypatch: pytest.MonkeyPatch) -> None:
    run = played(KillLeader(time=0.0), monkeypatch)
    replica = run.cluster.replicas[LEADER]
    assert (replica.incarnation, replica.state, replica.exit) == (1, State.KILLED, Exit(code=1))
