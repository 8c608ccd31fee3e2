"""The digest of the source says whether two replicas ran the same code."""

import shutil
from pathlib import Path

import pytest

from recording import source, source_digest
from tests.layout import ROOT


@pytest.fixture
def copy(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The source elsewhere, from which the digest is taken now."""
    for package in ("actors", "messages", "kvstore", "server", "protocol", "util", "audit"):
        shutil.copytree(ROOT / package, tmp_path / package, ignore=shutil.ignore_patterns("__pycache__"))
    monkeypatch.setattr(source, "ROOT", tmp_path)
    return tmp_path


def test_source_digest_does_not_depend_on_the_location_of_the_source(
    copy: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    of_copy = source_digest()
    monkeypatch.undo()
    assert of_copy == source_digest()
    assert len(of_copy) == 16
    assert set(of_copy) <= set("0123456789abcdef")


@pytest.mark.parametrize(
    "file", ["actors/log_store.py", "messages/codec.py", "kvstore/wiring.py", "server/wiring.py", "util/work.py"]
)
def test_source_digest_changes_with_one_byte_of_replayed_code(copy: Path, file: str) -> None:
    before = source_digest()
    path = copy / file
    path.write_bytes(path.read_bytes() + b"\n")
    assert source_digest() != before


def test_source_digest_changes_when_a_module_is_added_removed_or_renamed(copy: Path) -> None:
    digests = [source_digest()]
    new = copy / "actors" / "new.py"
    new.write_bytes(b"")
    digests.append(source_digest())
    new.rename(copy / "actors" / "newer.py")
    digests.append(source_digest())
    assert len(set(digests)) == 3


def test_source_digest_ignores_bytecode_and_code_that_replicas_do_not_run(copy: Path) -> None:
    before = source_digest()
    (copy / "audit" / "verify.py").write_bytes(b"")
    (copy / "actors" / "__pycache__").mkdir()
    (copy / "actors" / "__pycache__" / "actor.cpython-311.pyc").write_bytes(b"compiled")
    assert source_digest() == before
