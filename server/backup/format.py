"""The backup file format: a format line, then blocks, each with a length and a checksum.

```
typed-raft backup 1\\n
<4 bytes: length> <4 bytes: CRC-32 of the block's number, in 8 bytes, and its content> <kind> <content>
```

The first block (`h`) is the `Head` as JSON, and the last (`e`) is the `End`. The blocks between them (`r`) hold
records: the lengths of name and content in 4 bytes each, then both in Latin-1. If the backup fails, an error block
(`!`) with the message as text replaces the end. All integers are big-endian.

The log segments of an archive have the same layout, with `log segment` for `backup`, and another header.
"""

import struct
import zlib
from collections.abc import Callable, Iterable, Iterator
from typing import Final, Protocol, TypeAlias

import msgspec

from util.latin1 import encodable
from util.typed_json import decode_json

FORMAT: Final = 1

BLOCK_BYTES: Final = 64 * 1024
"""Target block size in bytes: a block ends with the record that reaches it. Small blocks keep each encoding or decoding
step below a millisecond.
"""

BLOCK_BYTES_MAX: Final = 64 * 1024 * 1024
"""Maximum block length in bytes. No record comes close, so a larger length indicates corruption."""

_BLOCK: Final = struct.Struct(">II")
_LENGTHS: Final = struct.Struct(">II")


Row: TypeAlias = tuple[bytes, bytes]
"""A record's name and content, encoded as Latin-1 (one byte per character)."""


class BackupError(Exception):
    """A backup cannot be created or read; the message is one sentence for the user."""


class EmptyError(BackupError):
    """A file or a stream has no bytes."""


class NoSourceError(BackupError):
    """There is no backup, archive or replica at the given location."""


class Head(msgspec.Struct, frozen=True, kw_only=True):
    """Backup header: the source cluster and the last log entry included. `version` is the data format version."""

    release: str
    version: int
    cluster: str
    index: int
    term: int
    taken_at: str
    """Time of the backup, in UTC (ISO 8601)."""


class End(msgspec.Struct, frozen=True, kw_only=True):
    """Backup trailer: the total number of records, to detect missing ones."""

    records: int


class Readable(Protocol):
    """A binary input stream, such as a file or a socket's file object."""

    def read(self, size: int, /) -> bytes:
        """Read `size` bytes; fewer only at the end of the stream."""


def _magic(kind: str) -> bytes:
    return f"typed-raft {kind} ".encode()


MAGIC: Final = _magic("backup")


def encode_backup(head: Head, rows: Iterable[Row]) -> Iterator[bytes]:
    """Encode a backup in chunks. If `rows` raises BackupError, an error block replaces the trailer."""
    number = -1  # the format line is no block
    try:
        for piece in encode_blocks("backup", head, rows):
            yield piece
            number += 1
    except BackupError as error:
        yield _block(number, b"!" + encodable(str(error)).encode())


def encode_blocks(kind: str, head: msgspec.Struct, rows: Iterable[Row]) -> Iterator[bytes]:
    """Encode a file of this kind in chunks: the format line, then one block each."""
    yield _magic(kind) + b"%d\n" % FORMAT
    yield _block(0, b"h" + msgspec.json.encode(head))
    number, records, size = 1, 0, 0
    parts: list[bytes] = [b"r"]
    for name, content in rows:
        parts += (_LENGTHS.pack(len(name), len(content)), name, content)
        records += 1
        size += len(name) + len(content) + _LENGTHS.size
        if size >= BLOCK_BYTES:
            yield _block(number, b"".join(parts))
            number, size, parts = number + 1, 0, [b"r"]
    if size:
        yield _block(number, b"".join(parts))
        number += 1
    yield _block(number, b"e" + msgspec.json.encode(End(records=records)))


def encode_error(error: BackupError) -> Iterator[bytes]:
    """Encode a backup that failed before its header: the format line and one error block."""
    yield MAGIC + b"%d\n" % FORMAT
    yield _block(0, b"!" + encodable(str(error)).encode())


def error_in(piece: bytes) -> str:
    """Return the message if this chunk of an encoded backup is an error block; otherwise nothing."""
    return piece[_BLOCK.size + 1 :].decode() if piece.startswith(b"!", _BLOCK.size) else ""


def is_source_damaged(message: str) -> bool:
    """Return True if the message of a failed backup, ours or SQLite's, blames the content of the node's files."""
    return any(each in message for each in (" is damaged: ", "malformed", "is not a database"))


def _block(number: int, content: bytes) -> bytes:
    return _BLOCK.pack(len(content), _checksum(number, content)) + content


def _checksum(number: int, content: bytes) -> int:
    return zlib.crc32(content, zlib.crc32(number.to_bytes(8, "big")))


class BlockReader[T]:
    """Reads and verifies a file sequentially. Any defect raises BackupError, with `name` in the message.

    If `keep` is given, it receives the raw bytes of each block, including its framing, once the checksum is verified.
    """

    def __init__(
        self, kind: str, head: type[T], file: Readable, name: str, keep: Callable[[bytes], object] | None = None
    ) -> None:
        self._file: Final = file
        self._name: Final = name
        self._keep: Final = keep
        self._number = 0
        self.bytes = 0
        """Number of bytes read and verified so far."""
        self._begin(kind)
        block, content = self._next()
        if block == b"!":
            raise BackupError(content.decode("utf-8", "replace"))
        if block != b"h":
            raise self._damage()
        self.head: Final[T] = self._decoded(content, head)

    def _begin(self, kind: str) -> None:
        magic = _magic(kind)
        begin = self._file.read(len(magic))
        if not begin:
            raise EmptyError(f"{self._name} is not a typed-raft {kind}: it is empty.")
        if begin != magic:
            raise BackupError(f"{self._name} is not a typed-raft {kind}.")
        line = begin
        while not line.endswith(b"\n") and len(line) < len(magic) + 10:
            line += self._file.read(1) or b"\n"
        if line[len(magic) :] != b"%d\n" % FORMAT:
            said = line[len(magic) :].strip().decode("ascii", "replace")
            raise BackupError(
                f"{self._name} has format {said!r}, but this release reads only format {FORMAT}; use a newer release."
            )
        self._took(line)

    def _took(self, data: bytes) -> None:
        self.bytes += len(data)
        if self._keep is not None:
            self._keep(data)

    def rows(self) -> Iterator[Row]:
        """Yield all records. The backup is known to be complete only when the iteration ends without an error."""
        found = 0
        while True:
            kind, content = self._next()
            if kind == b"r":
                for row in self._split(content):
                    found += 1
                    yield row
            elif kind == b"e":
                if self._decoded(content, End).records != found or self._file.read(1):
                    raise self._damage()
                return
            elif kind == b"!":
                raise BackupError(content.decode("utf-8", "replace"))
            else:
                raise self._damage()

    def _split(self, content: bytes) -> Iterator[Row]:
        begin, size = 0, len(content)
        while begin < size:
            if size - begin < _LENGTHS.size:
                raise self._damage()
            name, text = _LENGTHS.unpack_from(content, begin)
            begin += _LENGTHS.size
            middle, end = begin + name, begin + name + text
            if end > size or not name:
                raise self._damage()
            yield content[begin:middle], content[middle:end]
            begin = end

    def _next(self) -> tuple[bytes, bytes]:
        """Read and verify the next block, and return its kind and content."""
        head = self._file.read(_BLOCK.size)
        if len(head) < _BLOCK.size:
            raise self._cut()
        length, checksum = _BLOCK.unpack(head)
        if not 0 < length <= BLOCK_BYTES_MAX:
            raise self._damage()
        content = self._file.read(length)
        if len(content) < length:
            raise self._cut()
        if _checksum(self._number, content) != checksum:
            raise self._damage()
        self._number += 1
        self._took(head)
        self._took(content)
        return content[:1], content[1:]

    def _cut(self) -> BackupError:
        return BackupError(f"{self._name} is truncated after {self.bytes} valid bytes.")

    def _damage(self) -> BackupError:
        return BackupError(f"{self._name} is damaged after byte {self.bytes}: checksum mismatch.")

    def _decoded[S](self, content: bytes, kind: type[S]) -> S:
        try:
            return decode_json(content, kind)
        except msgspec.DecodeError, UnicodeDecodeError:
            raise self._damage() from None


class BackupReader(BlockReader[Head]):
    """Reads and verifies a backup."""

    def __init__(self, file: Readable, name: str, keep: Callable[[bytes], object] | None = None) -> None:
        super().__init__("backup", Head, file, name, keep)
