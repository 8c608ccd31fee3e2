"""The event `machine.failed` names the user's line, and the reply does not."""

import json
from dataclasses import dataclass, field
from pathlib import Path
from statistics import mean

import pytest

from actors.machine_state import MachineState
from actors.machines.machine import machine_of
from actors.snapshots.records import Image
from messages.entry import Entry, Write
from messages.wire import MachineQuery


@dataclass
class Scores:
    points: list[int] = field(default_factory=list)


def highest(scores):
    return scores.points[-1]  # helper


@dataclass
class Spoil:
    how: str

    def apply(self, scores: Scores) -> int:  # result
        if self.how == "helper":
            return highest(scores)
        if self.how == "library":
            return mean([None])  # library
        if self.how == "late":
            scores.points.append(1)
            raise ValueError("too late")  # late
        if self.how == "refusal":
            raise ValueError("no")
        return "text"


@dataclass
class Highest:
    def query(self, scores: Scores) -> int:
        return highest(scores)


def crashes_of(how):
    crashes, code = [], machine_of(Scores).digest
    state = MachineState(Scores, 0, Image(), crashes.append)
    write = Write(client="C", MID="m", key="Spoil", value=json.dumps({"how": how}), operation="command", expected=code)
    state.apply(Entry(term=1, write=write))
    assert Path(__file__).stem not in state.result_of(write)
    return crashes


def source_at(crash):
    return Path(crash.file).read_text("utf-8").splitlines()[crash.line - 1]


@pytest.mark.parametrize("how", ["helper", "library", "late", "result"])
def test_crash_has_the_innermost_line_of_the_users_code(how):
    (crash,) = crashes_of(how)
    assert crash.request == f"Spoil how={how}"
    assert source_at(crash).endswith(f"# {how}")


def test_refusal_is_no_crash():
    assert crashes_of("refusal") == []


def test_crash_of_a_query_is_reported():
    crashes = []
    MachineState(Scores, 0, Image(), crashes.append).read(MachineQuery(src="C", dst="0000", MID="m", name="Highest"))
    assert [(each.request, source_at(each)[-8:]) for each in crashes] == [("Highest", "# helper")]
