"""A request whose MID belongs to a different one never gets `ok`, and a copy always does (Raft §8)."""

from random import Random

import pytest

from actors.consensus.clients import recent_mids
from actors.settings import Settings
from actors.snapshots.records import term_record, writes_record
from messages.entry import Entry
from messages.snapshot import Chunk
from messages.state_machine import AnswerWrites, LoadChunk, Read
from messages.wire import Fail, PutOk
from tests.actors.consensus.builders import B, accepted, get, put
from tests.actors.consensus.driver import leader
from tests.actors.samples import ME
from tests.actors.state_machine_stage import Machine
from tests.sizes import sized


@pytest.mark.parametrize("seed", range(sized(20)))
def test_put_gets_ok_exactly_if_it_equals_the_first_with_its_mid_also_after_snapshots(seed):
    random, settings = Random(seed), Settings(snapshot_entries=3)
    machine, first, records, saved_at = Machine(settings), {}, {}, 0
    for index in range(1, 80):
        request = put(random.choice([*"123456789", "é" * 40]), random.choice("aé"))
        machine.apply(index, Entry(term=1, write=request.to_write()))
        machine.actor.on_receive(AnswerWrites(requests=(request,), indexes=(index,), leader=ME))
        (reply,) = machine.wire.take()
        assert reply.type == ("ok" if first.setdefault(request.MID, request) == request else "fail")
        for saved in machine.log_store.take():
            records.update(saved.changes)
            saved_at = index
        if saved_at == index and random.random() < 0.5:
            machine, kept = Machine(settings), tuple(each for each in records.items() if each[1] is not None)
            chunk = Chunk(last_included_index=index, last_included_term=1, offset=0, records=kept, done=True)
            machine.actor.on_receive(LoadChunk(chunk=chunk))


@pytest.mark.parametrize("seed", range(sized(20)))
def test_mid_is_new_exactly_if_its_whole_window_is_known_to_lack_it(seed, monkeypatch):
    monkeypatch.setattr(recent_mids, "REMEMBERED", 4)
    random, recent, seen = Random(seed), recent_mids.RecentMids(), {}
    for index in range(1, 200):
        if random.random() < 0.05:  # only in a snapshot
            continue
        seen[index] = mid = random.choice("abcdef")
        is_new = all(seen.get(each, mid) != mid for each in range(max(index - 4, 1), index))
        assert recent.note(index, (Entry(term=1, write=put(mid).to_write()),)) == ({index} if is_new else set())


@pytest.mark.parametrize("pending", [put("1", "old"), get("1")])
def test_pending_request_fails_if_a_different_put_could_take_its_reply(pending):
    replica = leader(3)
    replica.asked(pending, put("1", "new"))
    replica.hears(accepted(B, term=1, match=len(replica.log_terms), at=replica.now))
    assert [type(each) for each in replica.wire.take() if isinstance(each, PutOk | Fail)] == [Fail]
    assert not any(isinstance(each, Read | AnswerWrites) for each in replica.state_machine.told)


@pytest.mark.parametrize(("value", "reply"), [("old", "ok"), ("new", "fail")])
def test_put_that_a_snapshot_knows_without_a_checksum_gets_ok_only_if_its_value_is_stored(value, reply):
    machine, request = Machine(), put("1", value)
    records = (term_record(1, 1), ("v/key", "old"), writes_record([(1, request.src, "1")]))
    chunk = Chunk(last_included_index=1, last_included_term=1, offset=0, records=records, done=True)
    machine.actor.on_receive(LoadChunk(chunk=chunk))
    machine.apply(2, Entry(term=1, write=request.to_write()))
    machine.actor.on_receive(AnswerWrites(requests=(request,), indexes=(2,), leader=ME))
    assert [each.type for each in machine.wire.take()] == [reply]
