"""The trail's file names, line checksum and storage names, shared by the writer and the reader.

The record fields are in `trail/records.py`; `docs/trail.md` documents the format.

The last field of each line, `crc`, is the CRC-32 of the bytes before `,"crc":`, in eight hexadecimal digits. It
continues from the previous line's checksum, or from 0. A part's field `before` holds the last checksum of the previous
part.
"""

import re
from dataclasses import dataclass
from typing import Final

FORMAT: Final = 1
"""The format version that is written, and the newest that can be read. All earlier versions stay readable."""

CHECKSUM: Final = b',"crc":"%08x"}'
"""The suffix of every line: the CRC-32 of the line up to this suffix, seeded with the previous line's checksum."""

MEMORY: Final = "memory"
"""The name of the in-memory storage that needs no `sync` calls."""

SYNCED_MEMORY: Final = "synced-memory"
DISK: Final = "disk"
"""The name of the on-disk storage, whose synced data survives a restart."""

VIRTUAL: Final = "virtual"
"""The `version` of a trail that was written in virtual time."""

FAILED: Final = "trail.failed"
"""The last event of a trail whose writer has failed."""

FAILED_SUFFIX: Final = ".failed"
"""The ending of an empty file, such as `0001.jsonl.failed`, that stands for that event if no part can take it."""

LOCK: Final = ".lock"
"""The ending of the hidden files through which the replicas of `node.py` find their run's directory."""

_NUMBER: Final = r"[2-9]|[1-9][0-9]+"
_NAME: Final = re.compile(
    rf"(?P<node>[0-9A-F]{{4}})(?:\.(?P<incarnation>{_NUMBER}))?(?:\.part(?P<part>{_NUMBER}))?\.jsonl"
)


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class TrailFile:
    """The identity of a trail file: one part of one incarnation (process) of a replica. Sorts in writing order."""

    node: str
    incarnation: int
    part: int

    @property
    def name(self) -> str:
        """The file name, such as `0001.jsonl` or `0001.2.part3.jsonl`."""
        incarnation = f".{self.incarnation}" if self.incarnation > 1 else ""
        part = f".part{self.part}" if self.part > 1 else ""
        return f"{self.node}{incarnation}{part}.jsonl"


def trail_file(name: str) -> TrailFile | None:
    """Parse the name of a trail file; return None for any other name."""
    match = _NAME.fullmatch(name)
    if match is None:
        return None
    incarnation, part = match["incarnation"] or "1", match["part"] or "1"
    return TrailFile(node=match["node"], incarnation=int(incarnation), part=int(part))
