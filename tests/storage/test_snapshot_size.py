"""The size of the snapshot in SQLite equals that in memory, on which a replay depends."""

from contextlib import closing
from pathlib import Path
from tempfile import TemporaryDirectory

from hypothesis import given, settings
from hypothesis import strategies as st

from actors.storage import MemoryStorage
from messages.ids import Term
from tests.actors.samples import index, puts
from tests.sizes import sized
from tests.storage.places import IN_MEMORY, opened

contents = st.none() | st.sampled_from(["", "x", "é€", "x" * 5000, "\xff" * 5000])
changes = st.dictionaries(st.sampled_from(["a", "b", "é"]), contents)


@given(st.lists(st.tuples(st.sampled_from(["save", "save", "install"]), changes, st.booleans()), max_size=8))
@settings(max_examples=sized(150), deadline=None)
def test_snapshot_size_follows_changes_installations_and_restarts(steps) -> None:
    model = MemoryStorage()
    with TemporaryDirectory(dir=IN_MEMORY) as directory:
        with closing(opened(Path(directory))) as storage:
            storage.save_hard_state(Term(1), None)
            for last, (kind, changed, syncs) in enumerate(steps, start=1):
                for each in model, storage:
                    if kind == "save":
                        each.append(puts(1, 1, first=last))
                        each.save_snapshot(index(last), tuple(changed.items()), index(last))
                    else:
                        records = tuple(item for item in changed.items() if item[1] is not None)
                        each.install_snapshot(index(last), Term(1), records)
                if syncs or last == len(steps):
                    storage.sync()
                    assert storage.snapshot_size() == model.snapshot_size()
        with closing(opened(Path(directory))) as storage:
            list(storage.restored(2))
            assert storage.snapshot_size() == model.snapshot_size()
