"""Point-in-time recovery: rebuilds the state at a time or log index from a base backup and the log after it."""

from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Final, Protocol

from server.backup.format import BackupError
from typed_raft.archive.catalog import open_catalog
from typed_raft.archive.files import Base, Segment, base_rows
from typed_raft.archive.locations import Location
from typed_raft.archive.quarantines import suspicion
from typed_raft.archive.state import RecoveredState
from typed_raft.archive.store import UnavailableError
from typed_raft.archive.targets import find_state
from typed_raft.archive.timeline import entries_between
from typed_raft.archive.times import AtTime, Target, time_text

_PROGRESS_EVERY: Final = 1000


class Progress(Protocol):
    """A display of the progress of a recovery."""

    def show(self, title: str, done: int, total: int | None) -> None:
        """Show that `done` of `total` items are done in the step `title`."""

    def counting[T](self, title: str, items: Iterable[T]) -> Iterable[T]:
        """Yield `items`, and show their number."""


def recover_state(
    location: Location,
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
    catalog = open_catalog(location)
    chain, index = find_state(catalog, target)
    for problem in catalog.problems:
        warn(problem.text)
    state = _load(chain.bases_for(index), catalog.headers.quarantined, warn, scratch, progress)
    state.segments = chain.segments
    last_ms = _replay(state, chain.segments, index, progress)
    if isinstance(target, AtTime):
        state.moment = f", as of {target}"
    elif target is None and (times := chain.times) is not None:
        state.moment = f", as of {time_text(times[1])}"
    elif last_ms is not None:
        state.moment = f", whose last write is from {time_text(last_ms)}"
    return state


def _load(
    bases: list[Base],
    quarantined: frozenset[str],
    warn: Callable[[str], object],
    scratch: Path | None,
    progress: Progress | None,
) -> RecoveredState:
    """Load the first of these base backups that is intact, and not from a quarantined node."""

    def load(base: Base) -> RecoveredState:
        if reason := suspicion(base, quarantined):
            raise BackupError(reason)
        rows = base_rows(base.path)
        counted = rows if progress is None else progress.counting("Reading records", rows)
        return RecoveredState(base.head, counted, base.path, scratch)

    for base in bases[:-1]:
        try:
            return load(base)
        except UnavailableError:
            raise
        except BackupError as error:
            warn(f"{error} Using an earlier base backup.")
    return load(bases[-1])


def _replay(state: RecoveredState, segments: list[Segment], last: int, progress: Progress | None) -> int | None:
    """Apply the entries up to the index `last`, and return the time of the last write among them, if it has one."""
    last_ms, total = None, last - state.index
    for done, (entry, path) in enumerate(entries_between(segments, state.index, last)):
        if progress is not None and done % _PROGRESS_EVERY == 0:
            progress.show("Replaying entries", done, total)
        state.apply(entry, path)
        if entry.changes:
            last_ms = entry.latest_ms if entry.has_time else None
    return last_ms
