"""The state machine answers a cas from what it has applied, and a resent one with its first result (Raft §8)."""

from random import Random

import pytest

from actors.replication.batch import fitting
from actors.settings import Settings
from actors.snapshots.records import REMEMBERED
from messages.codec import entry_bytes
from messages.entry import Entry, Write, characters_in, no_op
from messages.snapshot import Chunk
from messages.state_machine import AnswerWrites, LoadChunk
from messages.wire import Cas
from tests.actors.samples import CLIENT, ME
from tests.actors.state_machine_stage import Machine
from tests.sizes import sized


def cas(mid, expected, value):
    return Cas(src=CLIENT, dst=ME, MID=mid, key="k", expected=expected, value=value)


def commit(machine, *requests, no_ops=0):
    first = machine.actor.last_applied + 1
    machine.apply(first, *(Entry(term=1, write=each.to_write()) for each in requests), *[no_op(1)] * no_ops)
    machine.wire.take()
    indexes = tuple(range(first, first + len(requests)))
    machine.actor.on_receive(AnswerWrites(requests=requests, indexes=indexes, leader=ME))
    return machine.wire.take()


@pytest.mark.parametrize("seed", range(sized(20)))
def test_results_match_a_model_across_resent_requests_and_snapshots(seed):
    random, settings = Random(seed), Settings(snapshot_entries=1)
    mids = [*range(20), *map(str, range(20)), "long" * 20]
    requests = [cas(mid, *random.choices(("", "a", "b"), k=2)) for mid in mids]
    machine, value, results, records = Machine(settings), "", {}, {}
    for _ in range(40):
        batch = random.sample(requests, 3)
        for each in batch:
            if each.MID not in results:
                results[each.MID] = value == each.expected
                value = each.value if results[each.MID] else value
        replies = commit(machine, *batch)
        assert [(each.MID, each.result) for each in replies] == [(each.MID, results[each.MID]) for each in batch]
        for saved in machine.log_store.take():
            records.update(saved.changes)
        if random.random() < 0.3:
            kept = tuple(each for each in records.items() if each[1] is not None)
            last, machine = machine.actor.last_applied, Machine(settings)
            chunk = Chunk(last_included_index=last, last_included_term=1, offset=0, records=kept, done=True)
            machine.actor.on_receive(LoadChunk(chunk=chunk))
        assert machine.read("k") == [value]


@pytest.mark.parametrize(("no_ops", "reply"), [(REMEMBERED, "ok"), (REMEMBERED + 1, "fail")])
def test_cas_fails_only_if_its_result_is_forgotten(no_ops, reply):
    assert [each.type for each in commit(Machine(), cas("m", "", "a"), no_ops=no_ops)] == [reply]


def test_size_of_an_entry_includes_a_field_that_a_new_operation_adds():
    class Longer(Write, frozen=True, kw_only=True):
        note: str

    entry = Entry(term=1, write=Longer(client=CLIENT, MID="m", key="k", value="", operation="new", note="x" * 30_000))
    assert len(fitting((entry,) * 5, 2 * entry_bytes(entry))) == 2
    assert characters_in([entry]) > 30_000


@pytest.mark.parametrize("seed", range(sized(10)))
def test_only_a_different_write_with_a_remembered_mid_is_reported(seed):
    random, machine, first, reused = Random(seed), Machine(), {}, []
    for _ in range(60):
        request = cas(random.choice([1, "1", 2, "long" * 20]), *random.choices("aé", k=2))
        if first.setdefault(request.MID, request) != request:
            reused.append(request.to_write().MID)
        commit(machine, request)
    commit(machine, no_ops=REMEMBERED)
    commit(machine, cas(1, "", "forgotten"))
    assert [each["mid"] for each in machine.audit.events("mid.reused")] == reused
