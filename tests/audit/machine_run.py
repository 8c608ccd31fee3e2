"""A recorded run of a user's machine with a bug, whose source a test may edit."""

import sys
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import pytest

from actors.machines.machine import machine_from
from simulator.play.session import Session
from simulator.virtual.stepped.cluster import SteppedCluster
from tests.simulator.play.sessions import output

NAME = "türen:Doors"
SOURCE = """\
from dataclasses import dataclass, field

@dataclass
class Doors:
    owners: dict[str, str] = field(default_factory=dict)
    released: int = 0

@dataclass(frozen=True)
class Acquire:
    door: str
    owner: str

    def apply(self, doors: Doors) -> str:
        if self.door in doors.owners:
            raise ValueError(f"{doors.owners[self.door]} has it")
        doors.owners[self.door] = self.owner
        return self.owner

@dataclass(frozen=True)
class Release:
    door: str

    def apply(self, doors: Doors) -> None:
        doors.released += 1
        del doors.owners[self.door]

@dataclass(frozen=True)
class Holder:
    door: str

    def query(self, doors: Doors) -> str:
        return doors.owners[self.door]
"""
CRASH_LINE = SOURCE.splitlines().index("        del doors.owners[self.door]") + 1
SCRIPT = (
    "send Acquire door=Tür owner=Zoë",
    "send Acquire door=Tür owner=Bob",
    "wait",
    "kill leader",
    "timeout 3 &",  # so that the query is redirected
    "send Holder door=Tür",
    "send Release door=Gate",
)
"""The last request crashes, which ends a virtual run."""


@contextmanager
def machine_with(source: str, folder: Path):
    """Make `RAFT_MACHINE` name the machine in `source`."""
    folder.mkdir()
    (folder / "türen.py").write_text(source, "utf-8")
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(folder)
        patch.setenv("RAFT_MACHINE", NAME)
        try:
            yield machine_from({"RAFT_MACHINE": NAME})
        finally:
            del sys.modules["türen"]


@dataclass(frozen=True)
class MachineRun:
    trail: str
    source: Path


def record(folder: Path) -> MachineRun:
    """Record `SCRIPT` on five nodes."""
    with machine_with(SOURCE, folder / "app") as machine:
        session = Session(SteppedCluster(5, 1, machine=machine))
        output(session, *SCRIPT)
        session.replay(folder / "trail").finish()
    return MachineRun(str(folder / "trail"), folder / "app" / "türen.py")
