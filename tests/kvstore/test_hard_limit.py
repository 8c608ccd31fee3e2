"""Scripts may add data above the memory limit, but not beyond the hard limit, whatever they write."""

from dataclasses import replace
from functools import partial

import pytest

from actors.behaviour import CURRENT
from kvstore.keyspace import memory_limit
from messages.leadership import VersionEnabled
from messages.versions import NEWEST
from tests.kvstore.commands.batches import Store

LIMIT, HEADROOM = 1000, 200_000
WRITES = {
    "string": "'SET', name, ''",
    "set": "'SADD', 'seen', name",
    "sorted set": "'ZADD', 'seen', 0, name",
    "hash": "'HSET', 'seen', name, name",
    "hash with empty values": "'HSET', 'seen', name, ''",
    "list": "'RPUSH', 'seen', name",
    "list of empty elements": "'RPUSH', 'seen', ''",
    "stream": "'XADD', 'seen', '*', '', ''",
}


@pytest.fixture(autouse=True)
def small_headroom(monkeypatch) -> None:
    monkeypatch.setattr(memory_limit, "HEADROOM_BYTES_MIN", HEADROOM)


def work_off(write, per_job, **options):
    """Return a store in which a script has tried to take each of 100 jobs, and the first characters of its replies."""
    run = partial(store := Store(), usable=VersionEnabled(version=NEWEST), **options)
    run(("RPUSH", "jobs", *map(str, range(100))))
    script = f"""local job = redis.call('LPOP', 'jobs')
        for i = 1, {per_job} do local name = job .. '/' .. i redis.call({write}) end return 1"""
    return store, [run(("EVAL", script, "0"), memory_max=LIMIT)[0][:4] for _ in range(100)]


@pytest.mark.parametrize("kind", WRITES)
def test_script_stops_adding_data_at_the_hard_limit(kind) -> None:
    store, found = work_off(WRITES[kind], 50)
    assert (found[0], found[-1]) == (":1\r\n", "-OOM")
    assert 0.9 * HEADROOM < store.keyspace.bytes < 1.05 * HEADROOM


@pytest.mark.parametrize("kind", WRITES)
def test_worker_that_notes_each_job_drains_its_queue_above_the_ordinary_limit(kind) -> None:
    store, found = work_off(WRITES[kind], 1)
    assert (set(found), store.ask("EXISTS", "jobs")) == ({":1\r\n"}, ":0\r\n")


def test_replay_of_an_older_trail_does_not_count_the_members_of_sets() -> None:
    assert set(work_off(WRITES["set"], 50, behaviour=replace(CURRENT, counts_empty_records=False))[1]) == {":1\r\n"}


def test_script_may_move_members_between_large_sets_beyond_the_hard_limit() -> None:
    store = Store()
    store(*(("SADD", key, *(f"{key}{number}" for number in range(2000))) for key in "ab"))
    assert store.keyspace.bytes > LIMIT + HEADROOM
    script = "return redis.call('SADD', 'b', redis.call('SPOP', 'a'))"
    assert store(("EVAL", script, "0"), memory_max=LIMIT) == [":1\r\n"]
