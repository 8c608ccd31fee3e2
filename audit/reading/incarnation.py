"""Reader for the trail of one incarnation (one process) of a replica, which may be split into several part files."""

from collections.abc import Iterator, Sequence
from itertools import chain
from pathlib import Path
from typing import Final

import msgspec

from audit.reading.continuity import Continuity
from audit.reading.file_records import FileRecords
from audit.reading.files import TrailFile
from audit.reading.lines import LineDecoder, is_damaged_beginning
from audit.reading.problems import Problem, damage, note, writer_failure
from audit.reading.records import Event, Located, Opened
from audit.reading.trails import NodeTrail
from trail.format import FAILED, FORMAT
from util.wording import reason_of

_BUFFER_BYTES: Final = 2**20


class _Opening(msgspec.Struct, tag_field="record", tag="opened"):
    """The field of an `opened` record that exists in every format version."""

    format: int


class IncarnationReader:
    """Reader of the part files of one incarnation: `trail` returns the readable records, `problems` the faults found.

    With `keeps`, records stay in memory. Otherwise they are read from disk again on each access.
    """

    def __init__(self, directory: Path, files: tuple[TrailFile, ...], *, keeps: bool = True) -> None:
        self._directory: Final = directory
        self._files: Final = files
        self._kept: Final[list[Located]] = []
        self._stored: Final = None if keeps else FileRecords(directory)
        self._count = 0
        self._first_of_part: Located | None = None
        self._damaged: set[int] = set()
        self._continuity: Final = Continuity()
        self._problems: list[Problem] = []
        self._unreadable = 0
        self._is_interrupted = False
        self._cut_off = False
        self._ended_with: tuple[int, str] | None = None
        """The number of the last part read, and the checksum of its last line."""
        self._read_all()

    @property
    def problems(self) -> tuple[Problem, ...]:
        """The problems found, in file order."""
        return (*self._problems, *self._continuity.problems(unreadable=self._unreadable))

    def trail(self) -> NodeTrail | None:
        """Return the trail with all readable records, or None if there are none."""
        if not self._count:
            return None
        records: Sequence[Located] = self._kept if self._stored is None else self._stored
        first = records[0].record
        opened = first if isinstance(first, Opened) else None
        begins = opened is not None and opened.part == 1 and self._files[0].part == 1
        shed = self._continuity.shed
        return NodeTrail(
            node=self._files[0].node,
            incarnation=self._files[0].incarnation,
            opened=opened,
            records=records,
            damaged=frozenset(self._damaged),
            shed=shed,
            is_complete_from_start=begins,
            has_gaps=bool(shed or self._damaged or self._unreadable or self._is_interrupted)
            or self._continuity.has_gaps,
            cut_off=self._cut_off,
        )

    def _read_all(self) -> None:
        expected = 1
        for file in self._files:
            if file.part != expected:
                self._miss_parts(file, expected)
            self._read_part(file, is_last=file is self._files[-1])
            expected = file.part + 1
        if self._continuity.shed:
            sentence = f"the replica dropped {self._continuity.shed} records that it could not write fast enough."
            self._problems.append(note(self._files[0].name, sentence))

    def _miss_parts(self, file: TrailFile, expected: int) -> None:
        """Report the part files that are missing before `file`, from number `expected` on.

        A gap that begins at part 1 or 2 is only a note, not damage: trail rotation deletes the oldest parts after the
        first.
        """
        missing = f"part {expected}" if file.part == expected + 1 else f"parts {expected} to {file.part - 1}"
        verb = "is" if file.part == expected + 1 else "are"
        self._continuity.interrupt()
        if expected == 1:
            sentence = f"the beginning ({missing}) is missing, so the replica cannot be replayed."
            self._problems.append(note(file.name, sentence))
            return
        self._is_interrupted = True
        if expected == 2:
            sentence = f"{missing} before this file {verb} missing, probably deleted by trail rotation."
            self._problems.append(note(file.name, sentence))
        else:
            self._problems.append(damage(file.name, f"{missing} before this file {verb} missing."))

    def _read_part(self, file: TrailFile, *, is_last: bool) -> None:
        try:
            with (self._directory / file.name).open("rb", buffering=_BUFFER_BYTES) as opened:
                self._take_part(file, opened, is_last=is_last)
        except OSError as error:
            self._skip(damage(file.name, f"the file cannot be read: {reason_of(error)}."))

    def _skip(self, problem: Problem) -> None:
        """Report an unreadable part and mark the trail as having a gap."""
        self._problems.append(problem)
        self._continuity.interrupt()
        self._is_interrupted = True

    def _take_part(self, file: TrailFile, lines: Iterator[bytes], *, is_last: bool) -> None:
        first_line = next(lines, b"")
        refusal = _format_problem(first_line.removesuffix(b"\n"), file)
        if not first_line:
            self._problems.append(note(file.name, "the file is empty: its records were deleted, or never written."))
        elif refusal is not None:
            self._skip(refusal)
        else:
            self._take_lines(file, chain((first_line,), lines), is_last=is_last)

    def _take_lines(self, file: TrailFile, lines: Iterator[bytes], *, is_last: bool) -> None:
        reading = LineDecoder(file.name)
        before, self._first_of_part, offset = self._count, None, 0
        for line in lines:
            if line.endswith(b"\n") or reading.is_whole(line):
                self._take(reading, line.removesuffix(b"\n"), offset)
            else:
                self._problems += self._unfinished(f"{file.name}:{reading.number + 1}", is_last=is_last)
            offset += len(line)
        if self._count == before and reading.number:
            self._skip(damage(file.name, "not a trail file: it contains no valid record."))
            return
        self._problems += [*reading.problems, *self._opening_problems(file)]
        self._ended_with = None if reading.checksum is None else (file.part, reading.checksum)
        self._unreadable += reading.unreadable

    def _take(self, reading: LineDecoder, line: bytes, offset: int) -> None:
        state = None if self._stored is None else reading.state
        record = reading.take(line)
        if record is None:
            return
        located = Located(record=record, file=reading.file, line=reading.number, position=self._count)
        if self._stored is None or state is None:
            self._kept.append(located)
        else:
            self._stored.append(located, offset, state)
        self._count += 1
        self._first_of_part = self._first_of_part or located
        if reading.last_is_damaged:
            self._damaged.add(located.position)
        self._continuity.look(located, damaged=reading.last_is_damaged)
        if type(record) is Event and record.event == FAILED:
            self._problems.append(writer_failure(located.place, str(record.fields.get("reason"))))

    def _unfinished(self, place: str, *, is_last: bool) -> list[Problem]:
        """Report a last line without a newline: expected in the last part after a kill, damage in any other part."""
        self._cut_off = is_last
        if is_last:
            return [note(place, "the last line is incomplete: the replica was killed while writing it.")]
        self._is_interrupted = True
        return [damage(place, "the last line is incomplete, although another part follows.")]

    def _opening_problems(self, file: TrailFile) -> list[Problem]:
        """Check that the part starts with an `opened` record whose node, incarnation and part match the file name."""
        located = self._first_of_part
        if located is None:
            return []
        opened = located.record
        if not isinstance(opened, Opened):
            return [damage(file.name, "the file does not begin with a valid `opened` record.")]
        said = TrailFile(node=opened.node, incarnation=opened.incarnation, part=opened.part)
        if located.position in self._damaged:
            return []
        if said == file:
            return self._boundary_problems(located, opened)
        return [damage(located.place, f"the file was written as {said.name}: it has been renamed or copied.")]

    def _boundary_problems(self, located: Located, opened: Opened) -> list[Problem]:
        """Check that this part's `opened` record contains the checksum of the previous part's last line."""
        if self._ended_with is None or not opened.before:
            return []
        part, checksum = self._ended_with
        if part != opened.part - 1 or checksum == opened.before:
            return []
        self._is_interrupted = True
        return [damage(located.place, f"the end of part {part} is missing: this part continues from a different line.")]


def _format_problem(first_line: bytes, file: TrailFile) -> Problem | None:
    """Return a problem if the part has an unsupported format. A first line with a bad checksum is not trusted."""
    if is_damaged_beginning(first_line):
        return None
    try:
        version = msgspec.json.decode(first_line, type=_Opening).format
    except msgspec.MsgspecError, ValueError, RecursionError:
        return None
    if 1 <= version <= FORMAT:
        return None
    return damage(file.name, f"unsupported trail format {version}; this version reads format {FORMAT}.")
