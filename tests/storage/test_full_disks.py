"""A storage with a journal on real full disks: writes wait, a start works, and no acknowledged write is lost."""

from contextlib import closing
from pathlib import Path

import pytest

from actors.ports import DiskFullError
from messages.versions import JOURNALS
from tests.actors.samples import put
from tests.end_to_end.disks import disk, give_back, take
from tests.sizes import sampled
from tests.storage.contract import joined
from tests.storage.places import found_in, opened


@pytest.mark.processes
@pytest.mark.parametrize("kind", sampled(["btrfs", "xfs", "ext4"], every=2))
def test_full_disk_delays_writes_to_the_journal_and_loses_none(kind: str, tmp_path: Path) -> None:
    entries = []

    def append(count: int) -> None:
        for _ in range(count):
            entry = put(1, str(len(entries)), value="v" * 3000)
            storage.append((entry,))
            storage.sync()
            entries.append(entry)

    with disk(kind, tmp_path) as place:
        storage = opened(place, version=JOURNALS)
        try:
            append(10)
            take(place / "ballast")
            with pytest.raises(DiskFullError):
                append(20_000)
            assert storage._place.journal.rows or kind == "btrfs"
        finally:
            storage._place.close()  # as if killed
        with closing(opened(place, version=JOURNALS)) as storage:
            found = joined(storage.restored()).entries
            assert list(found[: len(entries)]) == entries
            entries = list(found)
            give_back(place / "ballast")
            append(10)
            assert storage._place.journal.rows
        assert list(found_in(place, JOURNALS).entries) == entries
