"""A backup as bytes: a line that says what it is, then blocks, each with its length and a checksum.

```
typed-raft backup 1\\n
<4 bytes: length> <4 bytes: CRC-32 of the block's number, in 8 bytes, and its content> <kind> <content>
```

The first block (`h`) is the `Head`, as JSON, the last one (`e`) the `End`. Those between (`r`) hold records: for each,
the lengths of its name and its content in 4 bytes, and then both, a byte for each character. Instead of the end there
may be the reason why there is none (`!`), as text. All numbers have their highest byte first.
"""

import struct
import zlib
from collections.abc import Callable, Iterable, Iterator
from typing import Final, Protocol, TypeAlias, TypeVar

import msgspec

MAGIC: Final = b"typed-raft backup "
FORMAT: Final = 1

BLOCK_BYTES: Final = 64 * 1024
"""A block ends behind the record with which it has so many: whoever makes or reads one keeps a processor from others
for a fraction of a millisecond."""

BLOCK_BYTES_MAX: Final = 64 * 1024 * 1024
"""No record is nearly as long: whoever announces more is damaged."""

_BLOCK: Final = struct.Struct(">II")
_LENGTHS: Final = struct.Struct(">II")

T = TypeVar("T")

Row: TypeAlias = tuple[bytes, bytes]
"""Name and content of a record, a byte for each character."""


class BackupError(Exception):
    """A backup cannot be made, or be used; one sentence says why."""


class Head(msgspec.Struct, frozen=True, kw_only=True):
    """Of which cluster it is, and up to which entry of its log. `version` is that of the data directory."""

    release: str
    version: int
    cluster: str
    index: int
    term: int
    taken_at: str
    """In UTC."""


class End(msgspec.Struct, frozen=True, kw_only=True):
    """How many records there were."""

    records: int


class Readable(Protocol):
    """A file, or what comes from a socket."""

    def read(self, size: int, /) -> bytes:
        """So many bytes, and fewer only at the end."""


def encode_backup(head: Head, rows: Iterable[Row]) -> Iterator[bytes]:
    """All of a backup, piece by piece; where `rows` raises BackupError, that is said in the place of the end."""
    yield MAGIC + b"%d\n" % FORMAT
    yield _block(0, b"h" + msgspec.json.encode(head))
    number, records, size = 1, 0, 0
    parts: list[bytes] = [b"r"]
    try:
        for name, content in rows:
            parts += (_LENGTHS.pack(len(name), len(content)), name, content)
            records += 1
            size += len(name) + len(content) + _LENGTHS.size
            if size >= BLOCK_BYTES:
                yield _block(number, b"".join(parts))
                number, size, parts = number + 1, 0, [b"r"]
    except BackupError as error:
        yield _block(number, b"!" + str(error).encode())
        return
    if size:
        yield _block(number, b"".join(parts))
        number += 1
    yield _block(number, b"e" + msgspec.json.encode(End(records=records)))


def encode_error(error: BackupError) -> Iterator[bytes]:
    """A backup that never began, and why."""
    yield MAGIC + b"%d\n" % FORMAT
    yield _block(0, b"!" + str(error).encode())


def _block(number: int, content: bytes) -> bytes:
    return _BLOCK.pack(len(content), _checksum(number, content)) + content


def _checksum(number: int, content: bytes) -> int:
    return zlib.crc32(content, zlib.crc32(number.to_bytes(8, "big")))


class BackupReader:
    """Reads a backup from its beginning; whatever is wrong with it raises BackupError, which names `name`.

    Each block is given to `keep`, if there is one, with all that surrounds it, once it is known to be whole.
    """

    def __init__(self, file: Readable, name: str, keep: Callable[[bytes], object] | None = None) -> None:
        self._file: Final = file
        self._name: Final = name
        self._keep: Final = keep
        self._number = 0
        self.bytes = 0
        """So many were read."""
        self._begin()
        kind, content = self._next()
        if kind == b"!":
            raise BackupError(content.decode("utf-8", "replace"))
        if kind != b"h":
            raise self._damage()
        self.head: Final = self._decoded(content, Head)

    def _begin(self) -> None:
        begin = self._file.read(len(MAGIC))
        if begin != MAGIC:
            raise BackupError(f"{self._name} is no backup of Typed Raft{'' if begin else ': it is empty'}.")
        line = begin
        while not line.endswith(b"\n") and len(line) < len(MAGIC) + 10:
            line += self._file.read(1) or b"\n"
        if line[len(MAGIC) :] != b"%d\n" % FORMAT:
            said = line[len(MAGIC) :].strip().decode("ascii", "replace")
            raise BackupError(
                f"{self._name} has format {said!r}, and this program knows only format {FORMAT}: use a newer one."
            )
        self._took(line)

    def _took(self, data: bytes) -> None:
        self.bytes += len(data)
        if self._keep is not None:
            self._keep(data)

    def rows(self) -> Iterator[Row]:
        """All records; behind the last one it is certain that none is missing."""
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
        """Kind and content of the next block."""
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
        return BackupError(f"{self._name} is not whole: it ends in the middle, behind {self.bytes} good bytes.")

    def _damage(self) -> BackupError:
        return BackupError(f"{self._name} is damaged behind byte {self.bytes}: a checksum does not fit.")

    def _decoded(self, content: bytes, kind: type[T]) -> T:
        try:
            return msgspec.json.decode(content, type=kind)
        except (msgspec.DecodeError, UnicodeDecodeError):
            raise self._damage() from None
