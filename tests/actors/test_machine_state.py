"""The state of a user's machine: its snapshots, and the data that it must not use."""

import pytest
from msgspec.structs import replace

from actors.key_values import KeyValues
from actors.machine_state import MachineState
from actors.machines.errors import MachineError
from actors.machines.machine import machine_of
from actors.snapshots.records import Image, piece_name
from messages.entry import Entry
from messages.wire import MachineCommand, MachineQuery
from tests.machines.faulty import Notes


def note(number, text="a"):
    arguments, code = f'{{"text":"{text}"}}', machine_of(Notes).digest
    request = MachineCommand(src="0015", dst="0000", MID=f"m{number}", name="Note", arguments=arguments, code=code)
    return Entry(term=1, write=request.to_write())


def saved(state, records):
    records.update(state.take_changes())
    return Image(each for each in reversed(records.items()) if each[1] is not None)


def test_snapshot_restores_the_state_and_the_results_also_after_it_has_shrunk() -> None:
    state, records = MachineState(Notes, 0, Image()), {}
    state.apply(note(1, "ż" * 9_000))
    assert MachineState(Notes, 1, saved(state, records)).value == Notes(["ż" * 9_000])
    state.value.texts.clear()
    state.apply(note(2))
    restored = MachineState(Notes, 2, saved(state, records))
    assert not restored.apply(note(2))
    assert (restored.value, restored.result_of(note(2).write)) == (Notes(["a"]), '{"result":1}')


def test_command_or_snapshot_of_other_code_is_not_used() -> None:
    state = MachineState(Notes, 0, Image())
    with pytest.raises(MachineError, match="entry 1 was made by the code with the digest other"):
        state.apply(Entry(term=1, write=replace(note(1).write, expected="other")))
    assert state.value == Notes()
    with pytest.raises(MachineError, match="the snapshot up to entry 1 was made by the code with the digest other"):
        MachineState(Notes, 1, Image((dict(state.take_changes()) | {piece_name(0): "other"}).items()))


def test_query_that_writes_stops_the_replica() -> None:
    query = MachineQuery(src="0015", dst="0000", MID="q", name="Ask", arguments='{"mistake":"write"}')
    with pytest.raises(MachineError, match="the query Ask has changed the state"):
        MachineState(Notes, 0, Image()).read(query)


def test_map_and_machine_refuse_each_others_data() -> None:
    state, values = MachineState(Notes, 0, Image()), KeyValues()
    for each in state, values:
        each.apply(Entry(term=1))
    with pytest.raises(MachineError, match="belongs to the key-value map"):
        MachineState(Notes, 1, saved(values, {}))
    with pytest.raises(MachineError, match="belongs to a user's machine"):
        KeyValues(1, saved(state, {}))
    with pytest.raises(MachineError, match="belongs to the key-value map"):
        state.apply(Entry(term=1, write=replace(note(1).write, operation="put")))
