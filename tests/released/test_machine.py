"""The directory of a replica that ran a user's machine opens with that machine's code, on every version of Python."""

import json
import sys
from contextlib import closing
from pathlib import Path

import pytest

from actors.machine_state import MachineState
from actors.machines.machine import machine_from
from actors.snapshots.records import Image
from messages.consensus import RestoredChunk
from storage import SqliteStorage
from tests.end_to_end.launch import GENEROUS_S
from tests.end_to_end.small_hub import SmallHub
from tests.released.archives import unpack
from typed_raft.command import main

ARCHIVE = Path(__file__).parent / "machine_103.tar.xz"


def test_snapshot_and_log_of_a_machine_give_its_state(tmp_path, monkeypatch) -> None:
    unpack(ARCHIVE, tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setenv("RAFT_MACHINE", "released_bank:Bank")
    machine = machine_from({"RAFT_MACHINE": "released_bank:Bank"})
    (data,) = (tmp_path / "data").iterdir()
    others = tuple({"0000", "0001", "0002"} - {data.name})
    with closing(SqliteStorage.open(data.parent, me=data.name, cluster=others)) as storage:
        parts = list(storage.restored())
    chunks = [each.chunk for each in parts if isinstance(each, RestoredChunk)]
    image = Image(record for each in chunks for record in each.records)
    state = MachineState(machine.cls, chunks[-1].last_included_index, image)
    entries = parts[-1].entries[state.last_applied + 1 - parts[-1].first :]
    assert entries
    assert all(map(state.apply, entries))
    assert {name: each.größe for name, each in state.value.accounts.items()} == {"ann": 30, "żona": 25}
    assert main(["audit", "verify", str(tmp_path / "trail")]) in {0, 3}
    del sys.modules["released_bank"]


@pytest.mark.parametrize("name", ["machine_values_1.tar.xz", "machine_times_1.tar.xz"])
def test_exact_snapshot_and_tagged_commands_give_their_state(name, tmp_path, monkeypatch) -> None:
    unpack(ARCHIVE.with_name(name), tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    machine = machine_from({"RAFT_MACHINE": "released_book:Book"})
    stored, state = json.loads((tmp_path / "stored.json").read_bytes()), machine.new_state()
    commands = sys.modules.pop("released_book").COMMANDS
    for each in commands:
        each.apply(state)
    assert machine.digest == stored["digest"]
    assert repr(machine.load(stored["snapshot"])) == repr(state)
    assert repr([machine.decode(*each) for each in stored["commands"]]) == repr(commands)


@pytest.mark.processes
@pytest.mark.parametrize(
    ("release", "kind"),
    [
        *(("2_1_0", kind) for kind in ("rounding", "default", "optimized", "package")),
        *(("2_2_0", kind) for kind in ("rounding", "package")),
    ],
)
def test_data_runs_as_it_was_written(release, kind, tmp_path) -> None:
    unpack(ARCHIVE.with_name(f"machines_{release}.tar.xz"), tmp_path)
    stored = json.loads((tmp_path / kind / "stored.json").read_bytes())
    with SmallHub(tmp_path / kind, ("0000", "0001"), stored["environment"] | {"RAFT_DATA": "data"}) as hub:
        fees = hub.insist("query", "fees", within_s=GENEROUS_S, name="Fees", arguments="{}")
        paid = hub.insist("command", "pay", within_s=GENEROUS_S, name="Pay", arguments='{"cents": 5}')
    assert json.loads(fees["value"])["result"] == stored["fees"]
    assert json.loads(paid["result"])["result"] == stored["fees"][-1]


def test_store_refuses_to_restore_the_data_of_a_machine(tmp_path, capsys) -> None:
    unpack(ARCHIVE, tmp_path)
    assert main(["restore", "--from", str(tmp_path / "data"), str(tmp_path / "new")]) != 0
    assert "holds the data of a user's state machine" in capsys.readouterr().err


def test_crash_in_a_stored_trail_is_named(tmp_path, capsys) -> None:
    unpack(ARCHIVE.with_name("crash_2_2_0.tar.xz"), tmp_path)
    assert main(["audit", "summary", str(tmp_path / "run")]) == 1
    assert "released_doors.py:25: KeyError('Gate'), on 0000" in capsys.readouterr().out
