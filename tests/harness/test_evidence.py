"""The files that `Evidence` saves."""

import tempfile
from pathlib import Path

import pytest

from tests.harness.evidence import Evidence


def test_only_logs_and_trails_are_saved(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    of_nodes = ("node1.log", "node1/trail/0001.jsonl")
    of_an_image = ("image/package/trail/format.py", "image/package/trail/network/events.py", "image/folder.log/file")
    for name in (*of_nodes, *of_an_image):
        (path := tmp_path / "run" / name).parent.mkdir(parents=True, exist_ok=True)
        path.touch()
    folder = Evidence().save(tmp_path / "run", "end", ())
    saved = {path.relative_to(folder).as_posix() for path in folder.rglob("*")}
    assert saved == {"times.txt", "node1.log", "trails", "trails/0001.jsonl"}
