"""The cursor with which a client resumes the change feed, and its limits."""

import re
from typing import Final

from messages.ids import Term
from messages.kvstore.store import Cursor
from protocol.scan_cursor import SCAN_POSITIONS

FROM_NOW_ON: Final = "$"

CURSOR_BLOCK_MS_MAX: Final = 2_000
"""Maximum time that `CHANGES` with a cursor blocks, in milliseconds. The empty reply after it advances the cursor, and
shows the client that the node is up to date.
"""

RANGES_MAX: Final = 8
"""Maximum number of ranges of keys that a cursor lists as not yet sent to the client (`Cursor.pending`)."""

CLUSTER_DIGITS: Final = 8
"""Length of the part of the cluster ID that a cursor holds; `typed-raft status` prints the same part."""

_SCAN_POSITION: Final = "[0-9a-f]{1,9}"

_CURSOR: Final = re.compile(
    rf"(?P<index>[0-9]{{1,15}})-(?P<term>[0-9]{{1,19}})-(?P<cluster>[0-9a-f]{{{CLUSTER_DIGITS}}})"
    rf"(?:-(?P<member>{_SCAN_POSITION})(?P<pending>(?:-{_SCAN_POSITION}\.{_SCAN_POSITION}){{1,{RANGES_MAX}}}))?"
)


def parse_cursor(text: str) -> tuple[int, Cursor] | None:
    """Parse the output of `format_cursor` into the log index and the cursor; return None for any other text."""
    found = _CURSOR.fullmatch(text)
    if found is None:
        return None
    ranges = (each.split(".") for each in (found["pending"] or "").split("-")[1:])
    pending = tuple((int(start, 16), int(end, 16)) for start, end in ranges)
    member = int(found["member"] or "0", 16)
    if (
        member >= SCAN_POSITIONS
        or int(found["term"]) >= 2**63
        or not all(start < end <= SCAN_POSITIONS for start, end in pending)
    ):
        return None
    cursor = Cursor(cluster=found["cluster"], term=Term(int(found["term"])), pending=pending, member=member)
    return int(found["index"]), cursor


def format_cursor(index: int, cursor: Cursor) -> str:
    """Format a cursor such as `1479-3-9f2c01ab`: index, term and cluster, followed by any pending ranges."""
    text = f"{index}-{cursor.term}-{cursor.cluster}"
    if not cursor.pending:
        return text
    return f"{text}-{cursor.member:x}" + "".join(f"-{start:x}.{end:x}" for start, end in cursor.pending)
