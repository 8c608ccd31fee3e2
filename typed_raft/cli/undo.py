"""The parts of `typed-raft import` that only an archive or a backup has: its states, and taking an import back."""

import argparse
import os
import re
import shlex
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, suppress
from typing import Final

from messages.snapshot import Change
from server.backup.format import BackupError
from typed_raft.archive.catalog import open_catalog
from typed_raft.archive.files import ArchivedEntry, Segment
from typed_raft.archive.locations import is_archive
from typed_raft.archive.timeline import entries_between
from typed_raft.archive.times import AtIndex, AtTime
from typed_raft.cli.export import open_stored
from typed_raft.cli.progress import ProgressBar
from typed_raft.import_export.errors import RefusedError
from typed_raft.import_export.later_writes import WrittenKeys, ephemeral_keys
from typed_raft.import_export.object_keys import ObjectKeys
from typed_raft.import_export.reverting import PastUndo
from typed_raft.import_export.scope import Scope
from typed_raft.import_export.stored_input import StoredInput
from typed_raft.import_export.target import Target
from util.program_name import command, quoted

NOT_UNDONE: Final = (
    "Not undone: users, the settings of CONFIG SET, cached scripts, and libraries that were added later."
)

RECENT_MS: Final = 3_600_000
"""The end of the log in which the renewals of ephemeral keys are looked for."""

ARCHIVE_WAIT_S: Final = 10
"""Maximum seconds for which `--revert` waits for the archiver to store the last of its entries."""


def parse_entries(text: str) -> range:
    """Parse the value of `--revert`."""
    found = re.fullmatch(r"([0-9]{1,18})-([0-9]{1,18})", text.strip())
    if found is None or not 0 < int(found[1]) <= int(found[2]):
        raise argparse.ArgumentTypeError(f"{text!r} is not a range of log entries, like 90500-90620")
    return range(int(found[1]), int(found[2]) + 1)


def open_stored_input(
    parsed: argparse.Namespace, target: Target, files: ExitStack, say: Callable[[str], None]
) -> StoredInput:
    """Open the state that `--until` selects, or for `--revert` the one before the undo. Raises BackupError."""
    entries: range | None = parsed.revert
    if entries is None:
        source, segments = _open_state(parsed.source, parsed.until, files)
    else:
        _wait_for_entry(parsed.source, entries[-1])
        source, segments = _open_state(parsed.source, AtIndex(entries[0] - 1), files)
        if target.cluster not in {"", source.cluster}:
            raise BackupError(f"{describe_other_cluster(source, target)}.")
        if not segments or segments[-1].head.end.index < entries[-1]:
            raise BackupError(f"The archive lacks entry {entries[-1]}. Check that its archiver runs, and try again.")
        source.written = _written_by_undo(parsed, target, source, segments)
    try:
        source.later_ephemeral = ephemeral_keys(_recent_changes(segments, source.last_index))
    except BackupError as error:
        say(f"Warning: keys that have become ephemeral since then are not recognized. {error}")
    return source


def describe_other_cluster(source: StoredInput, target: Target) -> str:
    """Return the start of a sentence about a source that is not from the target."""
    return f"{source.name} is from cluster {source.cluster[:8]}, not from this cluster, {target.cluster[:8]}"


def _open_state(location: str, until: AtIndex | AtTime | None, files: ExitStack) -> tuple[StoredInput, list[Segment]]:
    with ProgressBar() as progress:
        state = files.enter_context(open_stored(location, until, progress))
    return StoredInput(state.export, location, state.last_index, state.moment, state.cluster), state.segments


def _written_by_undo(
    parsed: argparse.Namespace, target: Target, before: StoredInput, segments: list[Segment]
) -> WrittenKeys:
    def entries() -> Iterator[ArchivedEntry]:
        return (entry for entry, _ in entries_between(segments, before.last_index, parsed.revert[-1]) if entry.changes)

    start_ms = next((entry.earliest_ms for entry in entries()), 0)
    with ExitStack() as files:
        source, _ = _open_state(parsed.source, parsed.until, files)
        if source.last_index > before.last_index:
            raise BackupError(f"The entries of --revert must follow the state of --until, entry {source.last_index}.")
        scope = Scope(parsed.match, parsed.db, source)
        undo = PastUndo(scope, before, ObjectKeys(target), start_ms, only_missing=parsed.only_missing)
        try:
            return undo.writes_among(change for entry in entries() for change in entry.changes)
        except RefusedError as error:
            raise BackupError(str(error)) from None


def _recent_changes(segments: list[Segment], after: int) -> Iterator[Change]:
    if segments:
        end = segments[-1].head
        first = next(each.head for each in segments if each.head.until_ms >= end.until_ms - RECENT_MS)
        for entry, _ in entries_between(segments, max(after, first.after.index), end.end.index):
            yield from entry.changes


def _wait_for_entry(location: str, index: int) -> None:
    end = time.monotonic() + ARCHIVE_WAIT_S
    while (latest := open_catalog(location, 0).latest) and latest.end.index < index and time.monotonic() < end:
        time.sleep(0.5)


class RevertHint:
    """The command that takes back the writes which follow the creation of this object. Raises RefusedError."""

    def __init__(self, parsed: argparse.Namespace, source: StoredInput, target: Target) -> None:
        self._parsed: Final = parsed
        self._target: Final = target
        self._until: Final = source.last_index
        is_own_archive = target.cluster in {"", source.cluster} and is_archive(parsed.source)
        self._can_revert: Final = is_own_archive and parsed.revert is None
        self._before: Final = target.last_index()

    def text(self, *, is_complete: bool) -> str:
        """Return the sentence with the command, now that the writes have ended.

        An incomplete undo gets no command, which would also reset the keys that only other clients have written.
        """
        if self._before is None:
            return "This user may not run CHANGES, so the command that undoes this import is unknown."
        parsed, after = self._parsed, None
        self._target.close()  # a reply may be outstanding
        with suppress(RefusedError):
            after = self._target.last_index(timeout_s=ARCHIVE_WAIT_S)
        if after is not None and after <= self._before:  # the next entry will be another client's
            return "None of its writes has been committed, so there is nothing to undo."
        if after is None or not (self._can_revert and is_complete):
            return f"If this cluster has an archive, the state before this import is --until {self._before}."
        options = {
            "match": None if parsed.match is None else os.fsdecode(parsed.match.encode("latin-1")),
            "db": parsed.db,
            "tls": parsed.tls,
            "user": None if parsed.user == "default" else parsed.user,
            "password-file": parsed.password_file,
        }
        given = [f"--{name}={shlex.quote(str(value))}" for name, value in options.items() if value is not None]
        given += ["--only-missing"] if parsed.only_missing else []
        undo = f"{command()} import {quoted(parsed.source)} {shlex.quote(parsed.address)} --until {self._until}"
        return " ".join(("To undo this import:", undo, *given, f"--revert {self._before + 1}-{after}"))
