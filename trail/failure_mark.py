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
    """End a trail's last part with the event. If that is impossible, leave an empty file beside it.

    The last lines may be the evidence of a crash. So they make way for the event only if the disk is too full even for
    an empty file: otherwise, nothing would keep `verify` from clearing the trail.
    """
    reason = reason[:_REASON_LENGTH_MAX].encode(errors="backslashreplace").decode()
    if not (_write_event(part, reason) or mark_beside(part)):
        _write_event(part, reason, may_overwrite=True)


def mark_beside(part: Path) -> bool:
    """Leave the empty file that stands for the event, without touching the part itself. Return True on success."""
    try:
        part.with_name(part.name + FAILED_SUFFIX).touch(0o600)
    except OSError:
        return False
    return True


def _write_event(part: Path, reason: str, *, may_overwrite: bool = False) -> bool:
    """Write the event after the last whole line, or with `may_overwrite` after the last one that leaves it space."""
    with suppress(OSError, ValueError, msgspec.MsgspecError), part.open("r+b", buffering=0) as file:
        size = limit = os.fstat(file.fileno()).st_size
        while found := _last_line(file.fileno(), limit):
            end, last = found
            line = _line_after(last, reason)
            if not may_overwrite or end + len(line) <= size:
                file.seek(end)
                if os.write(file.fileno(), line) < len(line):
                    return False
                file.truncate(end + len(line))
                return True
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
