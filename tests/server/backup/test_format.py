"""Every defect of a backup file is detected and named."""

import io

import pytest

from server.backup.format import (
    BLOCK_BYTES,
    FORMAT,
    MAGIC,
    BackupError,
    BackupReader,
    Head,
    encode_backup,
    encode_error,
)

HEAD = Head(release="1", version=5, cluster="c", index=7, term=2, taken_at="2026-01-01T00:00:00+00:00")
ROWS = [(b"a", b""), (b"b", bytes(range(256))), (b"c" * 300, b"x")]


def read(data: bytes) -> list[tuple[bytes, bytes]]:
    reader = BackupReader(io.BytesIO(data), "monday")
    assert reader.head == HEAD
    return list(reader.rows())


def test_backup_round_trip_over_many_blocks() -> None:
    rows = [(b"%d" % number, b"y" * (BLOCK_BYTES // 3)) for number in range(10)]
    pieces = list(encode_backup(HEAD, rows))
    assert len(pieces) > 5
    assert read(b"".join(pieces)) == rows
    assert read(b"".join(encode_backup(HEAD, ROWS))) == ROWS
    assert read(b"".join(encode_backup(HEAD, ()))) == []


def test_any_changed_or_missing_byte_of_a_backup_is_detected() -> None:
    data = b"".join(encode_backup(HEAD, ROWS))
    for place in range(len(data)):
        with pytest.raises(BackupError, match="monday "):
            read(data[:place])
        with pytest.raises(BackupError, match="monday "):
            read(data[:place] + bytes([data[place] ^ 1]) + data[place + 1 :])
    with pytest.raises(BackupError, match="is damaged after byte"):
        read(data + b"\n")


def test_reordered_backup_blocks_are_detected() -> None:
    magic, head, *blocks, end = encode_backup(HEAD, [(b"%d" % number, b"y" * BLOCK_BYTES) for number in range(3)])
    assert len(blocks) == 3
    for wrong in ((blocks[1], blocks[0], blocks[2]), (blocks[0], blocks[2]), (blocks[0], *blocks)):
        with pytest.raises(BackupError, match="is damaged"):
            read(b"".join((magic, head, *wrong, end)))


@pytest.mark.parametrize(
    ("data", "sentence"),
    [
        (b"", "monday is not a typed-raft backup: it is empty."),
        (b"REDIS0011", "monday is not a typed-raft backup."),
        (
            MAGIC + b"%d\n" % (FORMAT + 1),
            "monday has format '2', but this release reads only format 1; use a newer release.",
        ),
        (b"".join(encode_backup(HEAD, ROWS))[:60], "monday is truncated after 20 valid bytes."),
        (b"".join(encode_error(BackupError("The disk is full."))), "The disk is full."),
    ],
)
def test_invalid_backup_is_reported_with_its_cause(data, sentence) -> None:
    with pytest.raises(BackupError) as error:
        read(data)
    assert str(error.value) == sentence


def test_error_while_writing_a_backup_reaches_its_reader() -> None:
    def rows():
        yield from ROWS
        raise BackupError("The disk is broken.")

    with pytest.raises(BackupError, match=r"^The disk is broken\.$"):
        read(b"".join(encode_backup(HEAD, rows())))
