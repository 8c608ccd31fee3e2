"""A part of Redis' append-only directory is not imported as if it were all the data."""

import pytest

from tests.kvstore.rdb.parsing import file_of
from typed_raft.import_export.errors import InputError
from typed_raft.import_export.input_file import InputFile

BASE = "appendonly.aof.2.base.rdb"
MANIFEST = f"file {BASE} seq 2 type b\nfile appendonly.aof.2.incr.aof seq 2 type i\n".encode()
WRITE = b"*2\r\n$3\r\nDEL\r\n$1\r\nk\r\n"


def keys_in(path) -> list[str]:
    with path.open("rb") as file:
        return [key.name for key in InputFile(file, str(path)).contents()]


def base_file(directory, manifest: bytes | None, incremental: bytes | None, aof_base: int = 1):
    rdb = file_of(b"\xfa\x09redis-ver\x057.2.4\xfa\x08aof-base\xc0%c\x00\x01k\x01v" % aof_base, b"REDIS0010")
    for name, data in {
        BASE: rdb,
        "appendonly.aof.manifest": manifest,
        "appendonly.aof.2.incr.aof": incremental,
    }.items():
        if data is not None:
            (directory / name).write_bytes(data)
    return directory / BASE


@pytest.mark.parametrize(
    ("manifest", "incremental"),
    [(MANIFEST, WRITE), (MANIFEST, None), (None, b""), (MANIFEST.replace(b"2.base", b"3.base"), b""), (b"\xff'", b"")],
    ids=["later writes", "missing file", "no manifest", "older base", "damaged manifest"],
)
def test_import_refuses_an_aof_base_file_that_may_lack_writes(tmp_path, manifest, incremental) -> None:
    with pytest.raises(InputError, match="only the base of an append-only directory"):
        keys_in(base_file(tmp_path, manifest, incremental))


def test_import_accepts_an_aof_base_file_without_later_writes(tmp_path) -> None:
    assert keys_in(base_file(tmp_path, MANIFEST, b"")) == ["k"]


def test_import_accepts_an_ordinary_rdb_snapshot_in_an_aof_directory(tmp_path) -> None:
    assert keys_in(base_file(tmp_path, MANIFEST, WRITE, aof_base=0)) == ["k"]


@pytest.mark.parametrize("data", [MANIFEST, WRITE, b"#TS:1700000000\r\n" + WRITE])
def test_import_refuses_other_aof_files_and_advises_loading_them_into_redis(tmp_path, data) -> None:
    (tmp_path / "file").write_bytes(data)
    with pytest.raises(InputError, match=r"append-only .* let Redis load it"):
        keys_in(tmp_path / "file")
