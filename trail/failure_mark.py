"""The event `trail.failed`, which tells a trail whose writer has failed from that of a killed replica.

It is written without the writer's file and encoder, because either may be the cause.
"""

import mmap
import os
import zlib
from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec

from trail.format import CHECKSUM, FAILED, FAILED_SUFFIX

_REASON_LENGTH_MAX: Final = 200


class _Line(msgspec.Struct):
    at: float
    clock: int
    node: str
    crc: str


def mark_failure(part: Path, reason: str) -> None:
    """End a trail's last part with the event. If that is impossible, leave an empty file beside it."""
    reason = reason[:_REASON_LENGTH_MAX].encode(errors="backslashreplace").decode()
    with suppress(OSError, ValueError, msgspec.MsgspecError), part.open("r+b", buffering=0) as file:
        if _mark(file.fileno(), reason):
            return
    mark_beside(part)


def mark_beside(part: Path) -> None:
    """Leave the empty file that stands for the event, without touching the part itself."""
    with suppress(OSError):
        part.with_name(part.name + FAILED_SUFFIX).touch(0o600)


def _mark(descriptor: int, reason: str) -> bool:
    """Write the event after the last whole line. If the file cannot grow, overwrite its last lines."""
    size = limit = os.fstat(descriptor).st_size
    while found := _last_line(descriptor, limit):
        end, last = found
        line = _line_after(last, reason)
        with suppress(OSError):
            os.lseek(descriptor, end, os.SEEK_SET)
            if os.write(descriptor, line) == len(line):
                os.ftruncate(descriptor, end + len(line))
                return True
        if end + len(line) <= size:  # the cause is not a lack of space
            break
        limit = end - 1
    return False


def _last_line(descriptor: int, limit: int) -> tuple[int, _Line] | None:
    """Return the end and the fields of the last whole line in the first `limit` bytes, if there is one."""
    if not limit:
        return None
    with mmap.mmap(descriptor, limit, access=mmap.ACCESS_READ) as data:
        end = data.rfind(b"\n") + 1
        return (end, msgspec.json.decode(data[data.rfind(b"\n", 0, end - 1) + 1 : end], type=_Line)) if end else None


def _line_after(last: _Line, reason: str) -> bytes:
    """Encode the event. It repeats the clocks of `last`, because the trail says nothing about any later time."""
    stamp = {"record": "event", "at": last.at, "clock": last.clock, "node": last.node}
    content = msgspec.json.encode(stamp | {"event": FAILED, "level": "error", "actor": "node", "reason": reason})[:-1]
    return content + CHECKSUM % zlib.crc32(content, int(last.crc, 16)) + b"\n"
