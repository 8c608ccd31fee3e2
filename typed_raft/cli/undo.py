"""The parts of `typed-raft import` that only an archive or a backup has: its states, and taking an import back."""

import argparse
import json
import os
import re
import shlex
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, suppress
from typing import Final, NamedTuple

from messages.snapshot import Change
from server.backup.export import Export
from server.backup.format import BackupError
from typed_raft.archive.catalog import open_catalog
from typed_raft.archive.files import Segment
from typed_raft.archive.locations import is_archive
from typed_raft.archive.timeline import entries_between
from typed_raft.archive.times import AtIndex, AtTime
from typed_raft.cli.export import open_stored
from typed_raft.cli.progress import ProgressBar
from typed_raft.cli.restore import read_archive
from typed_raft.import_export.errors import RefusedError
from typed_raft.import_export.later_writes import ephemeral_keys
from typed_raft.import_export.overwritten import Overwritten
from typed_raft.import_export.receipts import Receipts, receipts_among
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


class Entries(NamedTuple):
    """The log entries of an undo. `last` is None if it was interrupted, as a write may then commit after its exit."""

    first: int
    last: int | None


def parse_entries(text: str) -> Entries:
    """Parse the value of `--revert`."""
    found = re.fullmatch(r"([0-9]{1,18})-([0-9]{0,18})", text.strip())
    if found is None or not 0 < int(found[1]) <= int(found[2] or found[1]):
        raise argparse.ArgumentTypeError(f"{text!r} is not a range of log entries, like 90500-90620")
    return Entries(int(found[1]), int(found[2]) if found[2] else None)


def open_stored_input(
    parsed: argparse.Namespace, target: Target, files: ExitStack, say: Callable[[str], None]
) -> StoredInput:
    """Open the state that `--until` selects, or for `--revert` the one before the undo. Raises BackupError."""
    if parsed.revert is None:
        source, segments = _open_state(parsed.source, parsed.until, files)
    else:
        try:
            source, segments = _open_reverted(parsed, target, files)
        except RefusedError as error:
            raise BackupError(str(error)) from None
    try:
        source.later_ephemeral = ephemeral_keys(_recent_changes(segments, source.last_index))
    except BackupError as error:
        say(f"Warning: keys that have become ephemeral since then are not recognized. {error}")
    return source


def _open_state(location: str, until: AtIndex | AtTime | None, files: ExitStack) -> tuple[StoredInput, list[Segment]]:
    with ProgressBar() as progress:
        state = files.enter_context(open_stored(location, until, progress))
    return StoredInput(state.export, location, state.last_index, state.moment, state.cluster), state.segments


def _open_reverted(parsed: argparse.Namespace, target: Target, files: ExitStack) -> tuple[StoredInput, list[Segment]]:
    """Open the data that the undo has overwritten. Raises BackupError or RefusedError."""
    first, last = parsed.revert.first, parsed.revert.last or target.last_index()
    if last is None:
        raise BackupError("This user may not run CHANGES, so --revert needs a last entry.")
    _wait_for_entry(parsed.source, last)
    with ProgressBar() as progress:
        state = read_archive(parsed.source, AtIndex(first - 1), progress)
    segments, origin = state.segments, (parsed.source, state.index, f"{state.index}{state.moment}", state.cluster)
    source = StoredInput(Export(files.enter_context(closing(state.records()))), *origin)
    if target.cluster not in {"", source.cluster}:
        raise BackupError(
            f"{source.name} is from cluster {source.cluster[:8]}, not from this cluster, {target.cluster[:8]}."
        )
    if not segments or segments[-1].head.end.index < last:
        raise BackupError(f"The archive lacks entry {last}. Check that its archiver runs, and try again.")
    entries = enumerate(entries_between(segments, first - 1, last), first)
    ends = {receipt.undo: index for index, (entry, _) in entries for _, receipt in receipts_among(entry.changes)}
    if (undo := _undo_id(parsed, first, parsed.until)) not in ends:
        raise BackupError(f"No undo with these options began at entry {first}; use the command that it has printed.")
    found, left = Overwritten(undo), Overwritten(undo)
    for entry, file in entries_between(segments, first - 1, ends[undo]):
        found.note(entry.changes, state.records)
        state.apply(entry, file)
        left.note(entry.changes, state.records)
    source = StoredInput(found.export(), *origin)
    source.written = found.written
    if not parsed.replace:
        source.after_undo = StoredInput(left.export(), *origin)
    return source, segments


def _undo_id(parsed: argparse.Namespace, first: int, until: AtIndex | AtTime) -> str:
    """Return the identity of an undo in its receipts."""
    index = until.index if isinstance(until, AtIndex) else None
    return json.dumps([first, index, parsed.match, parsed.db, parsed.only_missing])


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

    def __init__(
        self,
        parsed: argparse.Namespace,
        source: StoredInput,
        target: Target,
        receipts: Receipts,
        say: Callable[[str], None],
    ) -> None:
        self._parsed: Final = parsed
        self._target: Final = target
        self._until: Final = source.last_index
        is_own_archive = target.cluster in {"", source.cluster} and is_archive(parsed.source)
        self._before: Final = target.last_index()
        if is_own_archive and parsed.revert is None and self._before is not None:
            receipts.begin(_undo_id(parsed, self._before + 1, AtIndex(self._until)))
        self._can_revert: Final = receipts.are_on
        if self._can_revert:  # in case the process is killed
            say(self.text(is_complete=False))

    def text(self, *, is_complete: bool) -> str:
        """Return the sentence with the command. Unless the undo `is_complete`, the command has no last entry."""
        if self._before is None:
            return "This user may not run CHANGES, so the command that undoes this import is unknown."
        if not self._can_revert:
            return f"If this cluster has an archive, the state before this import is --until {self._before}."
        parsed, after = self._parsed, None
        if is_complete:
            with suppress(RefusedError):
                after = self._target.last_index(timeout_s=ARCHIVE_WAIT_S)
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
        return " ".join(("To undo this import:", undo, *given, f"--revert {self._before + 1}-{after or ''}"))
