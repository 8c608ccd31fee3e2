"""The recipe for huey in examples/frameworks, with the real library if it is installed."""

from contextlib import suppress
from datetime import datetime
from itertools import count

import hiredis
import pytest

from tests.campaigns.support.recipes import HUEY_CONFIG
from tests.kvstore.commands.batches import Store

pytest.importorskip("huey")

PAST = datetime.fromisoformat("2020-01-01")


def configured(clock=lambda: 0):
    """Return the recipe's `huey`, connected to a keyspace in this process."""
    names, store, reader = {}, Store(), hiredis.Reader()
    exec(HUEY_CONFIG, names)

    def execute(*words, **_):
        texts = (word.decode("latin-1") if isinstance(word, bytes) else str(word) for word in words)
        reader.feed(store.ask(*texts).encode("latin-1"))
        return reader.gets()

    names["monotonic"], names["huey"].storage.conn.execute_command = clock, execute
    return names["huey"]


def schedule(huey, jobs):
    for number in range(jobs):
        huey.storage.add_to_schedule(b"unreadable %d" % number, PAST)


@pytest.mark.parametrize("last", range(8))
@pytest.mark.parametrize("dies", [True, False])
def test_scheduler_that_dies_or_is_overtaken_after_any_command_loses_and_repeats_no_job(last, dies):
    schedule(huey := configured(), 6)
    execute, numbers = huey.storage.conn.execute_command, count()

    def interrupted(*words, **_):
        reply = execute(*words)
        if next(numbers) == last:
            huey.read_schedule()
            if dies:
                raise SystemExit
        return reply

    huey.storage.conn.execute_command = interrupted
    with suppress(SystemExit):
        huey.read_schedule()
    assert huey.storage.enqueued_items() == [b"unreadable %d" % number for number in range(6)]


def test_relative_expiry_counts_from_the_move():
    huey = configured()
    task = huey.task(expires=3600)(lambda: "done").s(eta=PAST)
    task.expires_resolved = PAST
    huey.add_schedule(task)
    huey.read_schedule()
    assert huey.execute(huey.pending()[0]) == "done"


def test_scheduler_returns_to_its_periodic_tasks_during_a_backlog():
    schedule(huey := configured(count().__next__), 100)
    huey.read_schedule()
    assert 0 < huey.pending_count() < 100
