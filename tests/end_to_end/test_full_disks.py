"""Real replicas on real full disks: service resumes when space is freed, and nothing is lost."""

from collections.abc import Iterator
from pathlib import Path
from typing import Final

import pytest

from tests.end_to_end.disks import FREE_MB, disk, give_back, limited, take
from tests.end_to_end.small_hub import SmallHub
from tests.sizes import sampled

pytestmark = pytest.mark.root

IDS: Final = ("0000", "0001", "0002")
VALUE: Final = "v" * 20_000
GENEROUS_S: Final = 60.0
FULL_S: Final = 1.0
"""Time after which a request counts as refused, if the replicas have reported a full disk."""

PUTS_MAX: Final = 500


@pytest.fixture(params=sampled(["ext4", "btrfs", "xfs", "quota"], every=3))
def place(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Path]:
    """A directory with little space, limited by disk size or by a quota."""
    with disk("btrfs" if request.param == "quota" else request.param, tmp_path) as mounted:
        if request.param == "quota":
            yield limited(mounted, FREE_MB // 2)
        else:
            take(mounted / "first ballast", leave_mb=FREE_MB)
            yield mounted


@pytest.mark.processes
def test_full_disk_loses_no_write_and_service_resumes_with_free_space(place: Path, tmp_path: Path) -> None:
    """The disk fills while clients write, and a replica that is killed meanwhile restarts."""
    written: dict[str, str] = {}
    environment = {"RAFT_DATA": str(place / "data"), "RAFT_TRAIL_LEVEL": "events", "RAFT_PROFILE": "cluster"}

    def is_majority_full() -> bool:
        trails = [path.read_bytes() for path in tmp_path.glob("trail/000?.jsonl")]
        return sum(each.rfind(b'"storage.full"') > each.rfind(b'"storage.has_room"') for each in trails) >= 2

    def put(number: int, within_s: float) -> bool:
        key, value = f"k{number}", f"{number} {VALUE}"
        if hub.insist("put", f"p{number}", within_s=within_s, key=key, value=value) is None:
            return False
        written[key] = value
        return True

    with SmallHub(tmp_path, IDS, environment | {"RAFT_TRAIL": str(tmp_path / "trail")}) as hub:
        assert all(put(number, GENEROUS_S) for number in range(10))
        take(place / "ballast")
        assert any(not put(number, FULL_S) and is_majority_full() for number in range(10, PUTS_MAX))
        hub.restart("0001")
        assert not put(PUTS_MAX, FULL_S)
        assert [process.poll() for process in hub.processes.values()] == [None] * len(IDS)
        give_back(place / "ballast")
        assert all(put(number, GENEROUS_S) for number in range(PUTS_MAX + 1, PUTS_MAX + 10))
        hub.restart(*IDS)
        for key, value in written.items():
            answer = hub.insist("get", f"g{key}", within_s=GENEROUS_S, key=key)
            assert answer is not None
            assert answer["value"] == value
        assert [process.poll() for process in hub.processes.values()] == [None] * len(IDS)
