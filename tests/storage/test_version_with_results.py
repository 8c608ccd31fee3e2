"""The directory of `node.py` keeps its version until it holds something that older releases cannot read."""

from contextlib import closing

import pytest

from actors.snapshots.records import writes_record
from messages.entry import Entry, Write
from storage import SqliteStorage
from storage.directory.view import open_view
from storage.schema import VERSION, VERSION_WITH_RESULTS


@pytest.mark.parametrize("is_installed", [False, True])
@pytest.mark.parametrize(
    ("operation", "result", "version"), [("put", (), VERSION), ("cas", (False,), VERSION_WITH_RESULTS)]
)
def test_only_a_cas_in_the_log_or_a_snapshot_raises_the_version(operation, result, version, is_installed, tmp_path):
    with closing(SqliteStorage.open(tmp_path, me="0001", cluster=())) as storage:
        storage.save_hard_state(1, None)
        if is_installed:
            storage.install_snapshot(1, 1, (writes_record([(1, "0015", "m", *result)]),))
        else:
            storage.append(
                (Entry(term=1, write=Write(client="0015", MID="m", key="k", value="", operation=operation)),)
            )
        storage.sync()
    with open_view(tmp_path / "0001") as view:
        assert (view.version, view.state.last_index, view.losses) == (version, 1, [])
