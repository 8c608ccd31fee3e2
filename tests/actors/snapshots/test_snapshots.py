"""Under any sequence of events, each snapshot reader sees one image, and is waited for within limits."""

from collections.abc import Callable, Iterator
from typing import Final

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from actors.storage import MemoryStorage
from messages.snapshot import Change, Record
from tests.actors.snapshots.snapshots_model import PATIENCE, PEERS, SnapshotsModel, UnsortedStorage
from tests.sizes import sized

Step = Callable[[SnapshotsModel], None]


@pytest.fixture(autouse=True, scope="module")
def _short_limits() -> Iterator[None]:
    with pytest.MonkeyPatch.context() as patch:
        for name, value in PATIENCE.items():
            patch.setattr(f"actors.snapshots.readers.{name}", value)
        patch.setattr("actors.snapshots.store._PAGE", 3)
        yield


def saving(entries: int, changes: list[Change]) -> Step:
    return lambda library: library.save(entries, tuple(changes))


def installing(beyond: int, records: dict[str, str]) -> Step:
    return lambda library: library.install(beyond, (("t/0000000000000001", "1"), *records.items()))


def reading(peer: int, bytes_max: int, *, anew: bool) -> Step:
    def read(library: SnapshotsModel) -> None:
        if library.latest == 0:
            return
        (library.begin if anew else library.go_on)(PEERS[peer], bytes_max)

    return read


def reading_on(peer: int, entries: int) -> Step:
    return lambda library: library.read_entries(PEERS[peer], entries)


_NAMES: Final = st.sampled_from([f"v/{letter}" for letter in "abcdefgh"])
_CONTENTS: Final = st.sampled_from(["", "x", "yy", "z" * 30])
_BYTES: Final = st.sampled_from([1, 30, 60, 1000])
_READER: Final = st.integers(0, len(PEERS) - 1)
_CHANGES: Final = st.lists(st.tuples(_NAMES, st.none() | _CONTENTS), max_size=6)
STEPS: Final = st.lists(
    st.one_of(
        st.builds(saving, st.integers(1, 5), _CHANGES),
        st.builds(saving, st.integers(1, 5), _CHANGES),
        st.builds(reading, _READER, _BYTES, anew=st.just(True)),
        st.builds(reading, _READER, _BYTES, anew=st.just(False)),
        st.builds(reading, _READER, _BYTES, anew=st.just(False)),
        st.builds(reading_on, _READER, st.integers(0, 6)),
        st.just(SnapshotsModel.save_late),
        st.builds(installing, st.integers(1, 5), st.dictionaries(_NAMES, _CONTENTS, min_size=1)),
    ),
    max_size=60,
)


@given(steps=STEPS, margin=st.sampled_from([0, 1, 4, 1000]), kind=st.sampled_from([MemoryStorage, UnsortedStorage]))
@settings(max_examples=sized(150), deadline=None)
def test_snapshot_readers_see_one_consistent_image_and_delay_updates_within_bounds(
    steps: list[Step], margin: int, kind: type[MemoryStorage]
) -> None:
    """Deferred updates are saved in steps, and the log is compacted to the margin, never beyond the snapshot."""
    library = SnapshotsModel(margin, kind())
    for step in steps:
        step(library)
        library.check()


def test_snapshot_transfer_completes_while_new_snapshots_are_taken() -> None:
    """This shows that transfers do complete in the model."""
    library = SnapshotsModel(4, MemoryStorage())
    records: list[Record] = [(f"v/{number}", "x") for number in range(9)]
    library.save(3, tuple(records))
    for number in range(40):
        library.begin(PEERS[0], 1) if number % 10 == 0 else library.go_on(PEERS[0], 1)
        library.save(1, (("v/0", str(number)),))
        library.check()
    assert library.finished == 4
