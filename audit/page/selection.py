"""Selection of the records for a page, by time range and within the size that a browser can load."""

from itertools import chain
from typing import Final

import msgspec

from audit.reading.records import Event, Located, Opened
from audit.reading.times import times_of
from audit.reading.trails import Trails
from audit.reading.whole_run import whole_run

RECORDS_BYTES_MAX: Final = 500_000_000
"""Maximum total size of the records in bytes. The page holds them in one string, limited to 2^29 characters."""

_ROLES: Final = frozenset({"role.changed", "term.advanced", "state.restored", "members.replaced"})


class TooLargeError(Exception):
    """The selected records exceed `RECORDS_BYTES_MAX`."""


def select_records(
    trails: Trails, *, begin: float | None = None, end: float | None = None, events_only: bool = False
) -> list[Located]:
    """Return the records from `begin` to `end` (seconds since the run began) in causal order. Raises TooLargeError.

    The result also includes each trail's header and each replica's latest role, term and membership before `begin`.
    """
    since_start = times_of(trails).since_start
    before: dict[tuple[str, str, str], tuple[int, Located]] = {}
    found: list[tuple[int, Located]] = []
    size = 0
    for place, located in enumerate(whole_run(trails)):
        record, at = located.record, since_start(located.record)
        if begin is not None and at < begin and isinstance(record, Event) and record.event in _ROLES:
            before[record.node, located.file, record.event] = place, located
        is_in = (begin is None or begin <= at) and (end is None or at <= end)
        if isinstance(record, Opened) or (is_in and (not events_only or isinstance(record, Event))):
            found.append((place, located))
            size += len(msgspec.json.encode(record)) + 1
            if size > RECORDS_BYTES_MAX:
                raise TooLargeError
    return [located for _, located in sorted(chain(before.values(), found), key=lambda each: each[0])]
