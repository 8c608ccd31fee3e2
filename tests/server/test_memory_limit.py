"""The default memory limit follows the lowest limit of the process's cgroup and its ancestors."""

from pathlib import Path

import pytest

from server import resources

V1 = "memory.limit_in_bytes"


@pytest.mark.parametrize(
    ("own", "limits", "expected"),
    [
        ("0::/", {"memory.max": "1000000000"}, 360_000_000),
        ("0::/", {"memory.max": "max"}, None),
        ("0::/", {"memory.max": "64000000"}, 10_000_000),
        ("", {}, None),
        ("", {f"memory/{V1}": "500000000"}, 160_000_000),
        ("4:memory:/", {f"memory/{V1}": "9223372036854771712"}, None),
        ("0::/a.slice/b.service", {"a.slice/b.service/memory.max": "200000000"}, 40_000_000),
        ("0::/a/b", {"a/b/memory.max": "300000000", "a/memory.max": "200000000"}, 40_000_000),
        ("0::/a/b", {"a/other/memory.max": "200000000"}, None),
        ("5:cpu:/c\n4:blkio,memory:/a/b\n0::/c", {f"memory/a/{V1}": "200000000"}, 40_000_000),
        ("4:memory:/docker/not-mounted", {f"memory/{V1}": "200000000"}, 40_000_000),
    ],
)
def test_memory_limit_is_the_cgroup_limit_if_there_is_one(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, own: str, limits: dict[str, str], expected: int | None
) -> None:
    monkeypatch.setattr(resources, "_OWN_CGROUPS", tmp_path / "own")
    monkeypatch.setattr(resources, "_CGROUPS", tmp_path)
    machine = resources.memory_limit()
    (tmp_path / "own").write_text(own + "\n")
    for name, text in limits.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text + "\n")
    assert resources.memory_limit() == (machine if expected is None else expected)
