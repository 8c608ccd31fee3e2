"""After a power failure at any system call, with torn sectors, a directory with a journal has each acknowledged write.

Each directory goes through many failures, so that its journal collects stale and torn records.
"""

import shutil
from collections import Counter
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from random import Random

import pytest

from actors.ports import DiskFullError
from messages.entry import Entry
from messages.members import Configuration, Member
from messages.versions import JOURNALS
from storage import SqliteStorage
from storage.directory.integrity import faults
from tests.actors.samples import ME, PEERS
from tests.sizes import sized
from tests.storage.contract import NOTHING, Kept, Model, entries_of, joined
from tests.storage.places import copied, found_in
from tests.storage.power import Disk, PowerFailure
from tests.storage.writer import drawn_step, write

FAILURES = 50
RAISED = Configuration(members=(Member(node=ME),), next=2, version=JOURNALS)


def needed(kept: Kept) -> Kept:
    """Return the state without the entries that its snapshot includes, which may be deleted at any time."""
    first = kept.snapshot[0] + 1 if kept.snapshot else 1
    return replace(kept, first=first, entries=kept.entries[first - kept.first :])


def live(directory: Path, disk: Disk, random: Random, allowed: list[Kept]) -> None:
    """Write until the power fails. `allowed` then has the last acknowledged state, and those attempted since."""
    storage = SqliteStorage.open(directory, me=ME, cluster=PEERS, version=JOURNALS, connect=disk.connect)
    try:
        model = Model(joined(storage.restored()))
        allowed[:] = [model.kept()]  # a follower acknowledges what it has found
        while True:
            write(drawn_step(random, model), storage)
            if random.random() < 0.05:
                for each in (storage, model):
                    each.append((Entry(term=model.term, configuration=RAISED),))
            if random.random() < 0.1:
                random.choice((storage.empty_journal, storage.reclaim_space))()
            allowed.append(model.kept())
            with suppress(DiskFullError):
                storage.sync()
                del allowed[:-1]
            assert entries_of(storage) == entries_of(model)
            disk.step("after an acknowledgement")
    finally:
        storage._place.close()


@pytest.mark.parametrize("seed", range(sized(2000 // FAILURES)))
def test_no_acknowledged_write_is_lost_in_a_power_failure(seed: int, place: Path, monkeypatch) -> None:
    """With an odd seed, the directory begins without a journal, and is upgraded on the way."""
    random, seen, found = Random(seed), Counter(), NOTHING
    SqliteStorage.open(place / "0", me=ME, cluster=PEERS, version=JOURNALS - seed % 2).close()
    disk, allowed = Disk(random, monkeypatch, seen), []
    for number in range(FAILURES):
        directory, image = place / str(number), place / str(number + 1)
        allowed = allowed if disk.was_killed else [found]
        disk.power_on(directory / ME, image / ME, random.randrange(random.choice((15, 60))))
        with pytest.raises(PowerFailure):
            live(directory, disk, random, allowed)
        copied(image / ME, directory)
        found = found_in(directory, JOURNALS)
        assert found is not None, (number, *faults(image / ME))
        assert needed(found) in map(needed, allowed), number
        shutil.rmtree(directory)
    assert seen["in a record"]
