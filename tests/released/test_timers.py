"""Timers that were stored by the first release with timers run, and can be cancelled, in every later release."""

import json
import tarfile
from pathlib import Path

from tests.typed_raft.objects.agenda import Agenda
from tests.typed_raft.objects.in_process import START_MS, ClockedStore


def test_stored_timers_are_listed_retried_cancelled_and_run():
    with tarfile.open(Path(__file__).with_name("timers_1.tar.xz")) as archive:
        records = [tuple(each) for each in json.load(archive.extractfile("records.json"))]
    store = ClockedStore(Agenda, records=records, now_ms=START_MS + 3_602_000)
    agenda = Agenda.open(store, "main")
    timers = [*agenda.list_timers(failed=True), *agenda.list_timers()]
    assert [(each.arguments["number"], each.attempts) for each in timers] == [(1, 10), (2, 2), (3, 0), (4, 0)]
    assert (timers[0].error, agenda.retry(1), agenda.cancel(4)) == ("LookupError: 1", True, True)
    store.advance(60)
    assert (agenda.numbers(), agenda.list_timers()) == ([1, 2, 3], [])
