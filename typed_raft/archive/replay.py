"""Point-in-time recovery: rebuilds the state at a time or log index from a base backup and the log after it."""

from collections.abc import Callable, Iterable
from itertools import islice
from pathlib import Path
from typing import Protocol, TypeVar

from server.backup.format import BackupError
from typed_raft.archive.catalog import Base, Catalog, Range, Segment, open_catalog
from typed_raft.archive.files import ArchivedEntry, base_rows, read_entries
from typed_raft.archive.state import RecoveredState
from typed_raft.archive.times import AtIndex, AtTime, Target, time_text

_T = TypeVar("_T")


class Progress(Protocol):
    """A display of the progress of a recovery."""

    def show(self, title: str, done: int, total: int | None) -> None:
        """Show that `done` of `total` items are done in the step `title`."""

    def counting(self, title: str, items: Iterable[_T]) -> Iterable[_T]:
        """Yield `items`, and show their number."""


def recover_state(
    directory: Path,
    target: Target | None,
    warn: Callable[[str], object],
    *,
    scratch: Path | None = None,
    progress: Progress | None = None,
) -> RecoveredState:
    """Rebuild the state at `target`, or the newest one. Raises BackupError unless the result is exactly that state.

    `warn` receives the problems of the archive that do not affect the result. The state is kept in a temporary file
    in `scratch`, or else under `$TMPDIR`.
    """
    catalog = open_catalog(directory)
    ranges = catalog.ranges()
    wanted = target or _newest(catalog, ranges)
    within = next((each for each in ranges if each.bases_for(wanted)), None)
    if within is None:
        advice = _nearest(ranges, wanted) + _unix_time_hint(wanted)
        raise _refusal(catalog, f"{directory} does not have the state at {wanted}.{advice}")
    for problem in catalog.problems:
        warn(problem.text)
    state = _load(within.bases_for(wanted), warn, scratch, progress)
    last_ms = _replay(state, within.segments, wanted, progress)
    if isinstance(wanted, AtTime):
        state.moment = f", as of {wanted}"
    elif target is None and within.times is not None:
        state.moment = f", as of {time_text(within.times[1])}"
    elif last_ms is not None:
        state.moment = f", whose last write is from {time_text(last_ms)}"
    return state


def _newest(catalog: Catalog, ranges: list[Range]) -> AtIndex:
    """Return the newest state, unless the archive shows that there was a later one which it cannot restore."""
    if not ranges:
        raise _refusal(catalog, f"{catalog.directory} has no complete base backup.")
    newest = ranges[-1]
    has_later_log = catalog.latest is not None and catalog.latest.end.index > newest.last_index
    if has_later_log or any(problem.number > newest.number for problem in catalog.problems):
        cause = "" if catalog.problems else ": no base backup has been completed since the last gap"
        time = "" if newest.times is None else f", as of {time_text(newest.times[1])}"
        raise _refusal(
            catalog,
            f"{catalog.directory} does not have the newest state{cause}. The latest possible is "
            f"--until {newest.last_index}{time}.",
        )
    return AtIndex(newest.last_index)


def _refusal(catalog: Catalog, text: str) -> BackupError:
    return BackupError("\n".join((*(problem.text for problem in catalog.problems), text)))


def _nearest(ranges: list[Range], target: Target) -> str:
    """Return a sentence with the possible targets before and after one that is in no range."""
    if isinstance(target, AtIndex):
        wanted, ends = target.index, [end for each in ranges for end in (each.first_index, each.last_index)]
    else:
        wanted, ends = target.unix_ms, [end for each in ranges for end in each.times or ()]
    before = max((end for end in ends if end < wanted), default=None)
    after = min((end for end in ends if end > wanted), default=None)
    show: Callable[[int], str] = str if isinstance(target, AtIndex) else time_text
    nearest = [f"--until {show(end)}" for end in (before, after) if end is not None]
    if len(nearest) > 1:
        return f" That is in a gap; the nearest possible are {' and '.join(nearest)}."
    if nearest:
        return f" The {'latest' if after is None else 'earliest'} possible is {nearest[0]}."
    return f" The latest possible is --until {ranges[-1].last_index}." if ranges else " It has no complete base backup."


def _unix_time_hint(target: Target) -> str:
    """Return a sentence for an index that has as many digits as a Unix time in seconds or milliseconds."""
    if isinstance(target, AtIndex) and len(str(target.index)) in {10, 13}:
        return f" If you meant a Unix time, use --until @{target.index}."
    return ""


def _load(
    bases: list[Base], warn: Callable[[str], object], scratch: Path | None, progress: Progress | None
) -> RecoveredState:
    """Load the first of these base backups that is intact."""

    def load(base: Base) -> RecoveredState:
        rows = base_rows(base.path)
        counted = rows if progress is None else progress.counting("Reading records", rows)
        return RecoveredState(base.head, counted, base.path, scratch)

    for base in bases[:-1]:
        try:
            return load(base)
        except BackupError as error:
            warn(f"{error} Using an earlier base backup.")
    return load(bases[-1])


def _replay(state: RecoveredState, segments: list[Segment], target: Target, progress: Progress | None) -> int | None:
    """Apply the entries up to `target`, and return the time of the last write among them, if it has one."""
    last_ms, first = None, state.index
    total = _last_index(segments, target) - first if segments else 0
    for path, head in segments:
        if head.end.index > state.index and not _has_reached(state, target):
            if progress is not None:
                progress.show("Replaying entries", state.index - first, total)
            try:
                entries = read_entries(path, head)
            except BackupError as error:
                raise BackupError(f"{error} The latest state before it is --until {state.index}.") from None
            for entry in islice(entries, state.index - head.after.index, None):
                if _has_reached(state, target) or (isinstance(target, AtTime) and _is_later(entry, target, state)):
                    return last_ms
                state.apply(entry, path)
                if entry.changes:
                    last_ms = entry.latest_ms if entry.has_time else None
        if isinstance(target, AtTime) and target.unix_ms <= head.until_ms and head.end.index >= state.index:
            break
    return last_ms


def _last_index(segments: list[Segment], target: Target) -> int:
    """Estimate the index of the last entry to apply, for the progress display."""
    if isinstance(target, AtIndex):
        return target.index
    return next((head for _, head in segments if target.unix_ms <= head.until_ms), segments[-1].head).end.index


def _has_reached(state: RecoveredState, target: Target) -> bool:
    return isinstance(target, AtIndex) and state.index >= target.index


def _is_later(entry: ArchivedEntry, target: AtTime, state: RecoveredState) -> bool:
    """Return True if the next entry is a write after `target`. Raises BackupError if that is unknown."""
    if not entry.changes or entry.latest_ms <= target.unix_ms:
        return False
    if entry.earliest_ms < target.unix_ms:
        raise BackupError(
            f"The state at {target} is unknown: entry {state.index + 1} has no time, and was written between "
            f"{time_text(entry.earliest_ms)} and {time_text(entry.latest_ms)}. The state before it is "
            f"--until {state.index}."
        )
    return True
