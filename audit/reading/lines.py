"""Line-by-line decoding of a trail file, with verification of the checksum chain."""

from collections.abc import Callable
from typing import Final, NamedTuple
from zlib import crc32

import msgspec

from audit.reading.problems import Problem, damage
from audit.reading.records import Event, Fields, Record
from trail.format import CHECKSUM

_CHECKSUM_BYTES: Final = len(CHECKSUM % 0)
_DAMAGED_LINES_SHOWN: Final = 20

_decode: Final[Callable[[bytes], Record]] = msgspec.json.Decoder(Record).decode
_decode_fields: Final[Callable[[bytes], Fields]] = msgspec.json.Decoder(Fields).decode
_NOT_FIELDS: Final = ({"record", "crc"} | set(Event.__struct_fields__)) - {"fields"}


class LineState(NamedTuple):
    """The decoder's state after `number` lines, from which decoding can resume.

    The next line's checksum is chained from `checksum` (None if unknown) or, after a damaged line, from `second_guess`.
    """

    number: int = 0
    checksum: int | None = 0
    second_guess: int | None = None


class LineDecoder:
    """Decoder for the lines of one trail file, fed in order; `problems` lists the damaged lines.

    Checksums are chained. So that one modified line does not invalidate all later ones, the next line may chain from
    either the checksum written in the bad line or the checksum computed for it.
    """

    def __init__(self, file: str, state: LineState = LineState()) -> None:  # noqa: B008 (it cannot change)
        self.number = state.number
        """Number of the last line decoded, starting at 1."""
        self.unreadable = 0
        """Number of lines that could not be decoded as a record."""
        self.last_is_damaged = False
        """True if the last line had a wrong checksum or could not be decoded."""
        self.file: Final = file
        self._damaged: list[Problem] = []
        self._damaged_more = 0
        self._checksum = state.checksum
        self._second_guess = state.second_guess

    @property
    def problems(self) -> tuple[Problem, ...]:
        """The damaged lines; beyond the first 20, only their count."""
        if not self._damaged_more:
            return tuple(self._damaged)
        return (*self._damaged, damage(self.file, f"{self._damaged_more} more lines of this file are damaged."))

    @property
    def state(self) -> LineState:
        """The state from which a new decoder can resume at the next line."""
        return LineState(self.number, self._checksum, self._second_guess)

    @property
    def checksum(self) -> str | None:
        """The checksum of the last line in hexadecimal, or None if it is unknown."""
        return None if self._checksum is None else f"{self._checksum:08x}"

    def take(self, line: bytes) -> Record | None:
        """Decode the next line, given without its newline. Return its record, or None if it is not a record."""
        self.number += 1
        if self._checksum is None:
            return self._take_doubtful(line)
        checksum = crc32(line[:-_CHECKSUM_BYTES], self._checksum)
        if not line.endswith(CHECKSUM % checksum):
            return self._take_doubtful(line)
        self._checksum = checksum
        self.last_is_damaged = False
        return self._record(line)

    def is_whole(self, line: bytes) -> bool:
        """Return True if the file's last line, which lacks a newline, has a valid checksum and so is complete."""
        return self._checksum is not None and line.endswith(CHECKSUM % crc32(line[:-_CHECKSUM_BYTES], self._checksum))

    def _take_doubtful(self, line: bytes) -> Record | None:
        """Decode a line whose checksum differs from the expected one, and report it if it is damaged.

        Each checksum is chained from the previous line's. If that line was damaged, its recomputed checksum is tried
        too.
        """
        body, expected, second = line[:-_CHECKSUM_BYTES], self._checksum, self._second_guess
        written = _written_checksum(line)
        fits = written is not None and (expected is None or (second is not None and crc32(body, second) == written))
        self._second_guess = None if fits or expected is None else crc32(body, expected)
        self._checksum = written
        self.last_is_damaged = not fits
        record = self._record(line)
        if record is not None and not fits:
            self._note(_checksum_sentence(written))
        return record

    def _record(self, line: bytes) -> Record | None:
        try:
            if not line.isascii():
                line.decode()  # validate UTF-8 now, because the message itself is decoded lazily
            record = _decode(line)
            if type(record) is Event:
                return _with_fields(record, line)
            if self.last_is_damaged:
                _decode_fields(line)  # the damage may be in a lazily decoded field
        except (msgspec.MsgspecError, ValueError, RecursionError) as error:
            self.unreadable += 1
            self.last_is_damaged = True
            self._note(f"invalid record: {_in_a_sentence(error)}.")
            return None
        return record

    def _note(self, sentence: str) -> None:
        if len(self._damaged) < _DAMAGED_LINES_SHOWN:
            self._damaged.append(damage(f"{self.file}:{self.number}", sentence))
        else:
            self._damaged_more += 1


def is_damaged_beginning(line: bytes) -> bool:
    """Return True if `line`, the first of a file, ends with a well-formed but wrong checksum."""
    written = _written_checksum(line)
    return written is not None and crc32(line[:-_CHECKSUM_BYTES]) != written


def _written_checksum(line: bytes) -> int | None:
    """Return the checksum written at the end of `line`, or None if it is missing or malformed."""
    digits = line[-10:-2]
    try:
        written = int(digits, 16)
    except ValueError:
        return None
    return written if line.endswith(CHECKSUM % written) else None


def _checksum_sentence(written: int | None) -> str:
    if written is None:
        return "missing checksum: this line cannot be verified."
    return "checksum mismatch: this line was changed, or lines before it are missing."


def _in_a_sentence(error: Exception) -> str:
    """Format a decoder error for use in a sentence: no full stop, and lower case unless it starts with an acronym."""
    text = str(error).rstrip(".")
    return text if text[1:2].isupper() else text[:1].lower() + text[1:]


def _with_fields(event: Event, line: bytes) -> Event:
    """Return the event with `fields` set to the keys of its line that are not common to all events."""
    fields = _decode_fields(line)
    for name in _NOT_FIELDS:
        fields.pop(name, None)
    return Event(
        at=event.at,
        clock=event.clock,
        node=event.node,
        event=event.event,
        level=event.level,
        actor=event.actor,
        fields=fields,
    )
