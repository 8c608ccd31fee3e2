"""The protocol by which the archiver reads the committed log, after a `BackupRequest` with `log`.

Each message is a frame of MessagePack. The archiver sends a `LogRequest`, and the node replies with any number of
`LogRows` and one `LogEnd`. An `ArchiveAge` tells the cluster which entries it need no longer keep.
"""

import socket
from io import Reader
from typing import Final, Literal, TypeAlias

import msgspec

from protocol.archiving.archiver_table import Count, KnownArchiver, Stored
from protocol.archiving.coverage import Coverage
from protocol.net.errors import ClusterError
from protocol.net.sockets import LENGTH_BYTES, SLICE_BYTES, frame

REQUEST_BYTES_MAX: Final = 4096
REPLY_BYTES_MAX: Final = 2**30


class Position(msgspec.Struct, frozen=True, kw_only=True):
    """A log entry's index and term, and its time if it has one. The time tells apart histories with equal terms."""

    index: Count
    term: Count
    unix_ms: int | None = None


class LogRequest(msgspec.Struct, frozen=True, kw_only=True, tag="log"):
    """Request for the committed entries after `after`. Without it, only the latest position is requested."""

    after: Position | None


class ArchiverRequest(msgspec.Struct, frozen=True, kw_only=True, tag="archivers"):
    """Request for an `ArchiverList`, after forgetting the archive's age and the archivers with the IDs `forget`."""

    forget: tuple[str, ...] | None = None


class ArchiverList(msgspec.Struct, frozen=True, kw_only=True, tag="archivers"):
    """The known archivers, and the first stored and the last applied entry of the node."""

    archivers: tuple[KnownArchiver, ...]
    first_index: Count
    last_index: Count


class ArchiveAge(msgspec.Struct, frozen=True, kw_only=True, tag="age"):
    """Notice that the archive has all writes up to `age_ms` milliseconds ago. It has no reply."""

    age_ms: Count
    stored: Stored | None = None
    """The entry after which the nodes keep their logs for this archive."""
    coverage: Coverage | None = None


class LogRows(msgspec.Struct, frozen=True, kw_only=True, tag="rows"):
    """Consecutive entries as the node stores them: each with its index, term, content and checksum."""

    rows: list[tuple[int, int, bytes | None, int]]


class LogEnd(msgspec.Struct, frozen=True, kw_only=True, tag="end"):
    """The end of a reply. `latest` covers everything that the node's clients had seen when the request arrived.

    `sent` means that the rows reach `latest`, or the maximum size of a reply. `compacted` means that the node no longer
    has the next entry, and `diverged` that its log never had the requested position.
    """

    status: Literal["sent", "compacted", "diverged"]
    latest: Position


class LogRefusal(msgspec.Struct, frozen=True, kw_only=True, tag="refusal"):
    """The last message before the node closes the connection."""

    reason: str


Request: TypeAlias = LogRequest | ArchiveAge | ArchiverRequest
Reply: TypeAlias = LogRows | LogEnd | LogRefusal | ArchiverList

_requests: Final[msgspec.msgpack.Decoder[Request]] = msgspec.msgpack.Decoder(Request)
_replies: Final[msgspec.msgpack.Decoder[Reply]] = msgspec.msgpack.Decoder(Reply)


def send(stream: socket.socket, message: Request | Reply) -> None:
    """Send a message. The socket's timeout applies to each slice. Raises OSError."""
    data = memoryview(frame(msgspec.msgpack.encode(message)))
    for start in range(0, len(data), SLICE_BYTES):
        stream.sendall(data[start : start + SLICE_BYTES])


def read_request(source: Reader[bytes]) -> Request:
    """Read the archiver's next message. Raises ClusterError or OSError."""
    return _read(source, _requests, REQUEST_BYTES_MAX)


def read_reply(source: Reader[bytes]) -> Reply:
    """Read the node's next message. Raises ClusterError or OSError."""
    return _read(source, _replies, REPLY_BYTES_MAX)


def _read[T](source: Reader[bytes], decoder: msgspec.msgpack.Decoder[T], bytes_max: int) -> T:
    length = int.from_bytes(_exactly(source, LENGTH_BYTES), "big")
    if length > bytes_max:
        raise ClusterError(f"a message of {length} bytes is too long")
    try:
        return decoder.decode(_exactly(source, length))
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise ClusterError(f"malformed message: {error}") from None


def _exactly(source: Reader[bytes], size: int) -> bytes:
    data = source.read(size)
    if len(data) < size:
        raise ConnectionError("connection closed")
    return data
