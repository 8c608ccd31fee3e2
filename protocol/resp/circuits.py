"""The frames of a multiplexed connection, which carries many clients' connections as circuits.

Multiplexing extends the sessions of `client_failover/README.md`. Each circuit is a connection of its own, which
starts without a login. These commands need none either:

- `SESSION MULTIPLEX token`: frames follow the reply `+MULTIPLEXED`. The token is a secret of 16 to 64 characters.
- `SESSION TAKE token circuit`: the connection becomes that circuit's own socket, or is closed if there is no circuit.
- `SESSION LEADER`: replies 1 at the leader, and otherwise 0. A connection that begins with it only checks the node, so
  its requests are left out of the node's traffic.

A node accepts 30,000 circuits, of which 1,000 may be on connections without a login. After a login, a multiplexed
connection is exempt from one client's limit on unread replies, but not from that of all clients together.

A frame has a kind (1 byte), a circuit number (8 bytes), the length of its payload (4 bytes) and the payload. Numbers
are big-endian.

| Kind | Sender | Meaning |
|---|---|---|
| `O` | Proxy | Opens a circuit with a new number |
| `X` | Node | Refuses to open a circuit. The proxy must use an ordinary connection for that client |
| `D` | Both | Bytes of the circuit. The node closes a circuit that exceeds `DATA_BYTES_MAX` |
| `C` | Both | Closes the circuit |
| `M` | Node | The circuit has moved: all further bytes use its own socket |
| `R` | Proxy | The circuit returns from its socket, which the node closes. If the proxy does first, the circuit ends |
| `P` | Proxy | Asks for the log position of the subscribers, instead of `SESSION MESSAGES` on each circuit |
| `P` | Node | The position, a newline, and pairs of a circuit number and a signed count of 8 bytes each |

A position is valid for a circuit that has received exactly its count of bytes since it was opened, or last returned
from its own socket. The node sends a count only when it changes, starting from -1.

A circuit may move to its own socket, or back, only while it has no request in flight. With its own socket, it stays
open even if the multiplexed connection closes.
"""

import struct
from collections.abc import Iterable, Iterator
from typing import Final

ACCEPTED: Final = "+MULTIPLEXED\r\n"
"""The reply to `SESSION MULTIPLEX`, and to `SESSION TAKE`. It is the last reply of the connection's own."""

DATA_BYTES_MAX: Final = 16 * 1024
"""Maximum bytes that a client sends on a circuit before it waits for a reply. More need a socket of its own."""

OPEN, DATA, CLOSE, REFUSED, MOVED, RETURN, POSITION = b"ODCXMRP"
"""The kinds of frames."""

_HEADER: Final = struct.Struct("!BQI")
_COUNT: Final = struct.Struct("!Qq")


def frame(kind: int, circuit: int, payload: bytes = b"") -> bytes:
    """Encode a frame."""
    return _HEADER.pack(kind, circuit, len(payload)) + payload


def split_frame(start: bytes) -> tuple[int, int, bytes]:
    """Return the kind, the circuit and the start of the payload from the start of one frame."""
    kind, circuit, _ = _HEADER.unpack_from(start)
    return kind, circuit, start[_HEADER.size :]


def position_frame(position: str, counts: Iterable[tuple[int, int]]) -> bytes:
    """Encode a log position, and for some circuits the number of bytes that precede it."""
    return frame(POSITION, 0, f"{position}\n".encode() + b"".join(_COUNT.pack(*each) for each in counts))


def parse_position(payload: bytes) -> tuple[str, Iterator[tuple[int, int]]]:
    """Decode the payload of `position_frame`."""
    position, _, counts = payload.partition(b"\n")
    return position.decode(), _COUNT.iter_unpack(counts)


class FrameParser:
    """An incremental parser of frames whose payloads have at most `payload_max` bytes."""

    def __init__(self, payload_max: int) -> None:
        self._payload_max: Final = payload_max
        self._buffer: Final = bytearray()

    @property
    def is_within_frame(self) -> bool:
        """True if only a part of a frame has arrived."""
        return bool(self._buffer)

    def take_start(self) -> list[tuple[int, int, bytes]]:
        """Return what has arrived of an incomplete `DATA` frame, as a frame. The rest becomes the next frame."""
        buffer = self._buffer
        if len(buffer) <= _HEADER.size or buffer[0] != DATA:
            return []
        _, circuit, length = _HEADER.unpack_from(buffer)
        start = bytes(buffer[_HEADER.size :])
        buffer[:] = _HEADER.pack(DATA, circuit, length - len(start))
        return [(DATA, circuit, start)]

    def feed(self, data: bytes) -> list[tuple[int, int, bytes]]:
        """Return the kind, circuit and payload of each frame that is complete. Raises ValueError at a long payload."""
        buffer, frames, at = self._buffer, [], 0
        buffer += data
        while (start := at + _HEADER.size) <= len(buffer):
            kind, circuit, length = _HEADER.unpack_from(buffer, at)
            if length > self._payload_max:
                raise ValueError(f"a frame has {length} bytes")
            if start + length > len(buffer):
                break
            at = start + length
            frames.append((kind, circuit, bytes(buffer[start:at])))
        del buffer[:at]
        return frames
