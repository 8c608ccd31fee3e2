"""Incremental reading of the network's trail and the replicas' captured output during a live run."""

from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import msgspec

from audit.reading.files import ReadError
from audit.reading.network.network_only import NetworkOnlyConverter
from audit.reading.network.printed import printed_line
from audit.reading.network.run_events import printed_record
from audit.reading.network.trail import network_in
from audit.reading.problems import Problem, damage
from audit.reading.records import Located
from trail.network.events import FILE, PRINTED, Event, RunJudged
from util.wording import reason_of

_decode: Final = msgspec.json.Decoder(Event).decode


class NetworkFollower:
    """Poller of the network's trail and the captured output, for replicas that write no trails of their own."""

    def __init__(self, directory: Path) -> None:
        self._directory: Final = directory
        self._converter: Final = NetworkOnlyConverter()
        self._offsets: Final[defaultdict[str, int]] = defaultdict(int)
        self._numbers: Final[defaultdict[str, int]] = defaultdict(int)
        self._problems: Final[list[Problem]] = []
        self._zero: float | None = None
        self._count = 0

    @property
    def problems(self) -> tuple[Problem, ...]:
        """The lines found so far that could not be decoded as events."""
        return tuple(self._problems)

    def poll(self) -> list[Located]:
        """Return the records written since the last call, in time order. Raises ReadError if the directory is gone."""
        if self._zero is None:
            network = network_in(self._directory, is_alone=True)
            self._zero = None if network is None else network.zero
        try:
            # Printed lines are timed relative to the first request, so they cannot be placed until its time is known.
            paths = () if self._zero is None else self._directory.iterdir()
            names = sorted(path.name for path in paths if path.name.endswith(PRINTED))
            news = [*self._events(), *(located for name in names for located in self._printed(name))]
        except OSError as error:
            raise ReadError(f"{self._directory} can no longer be read: {reason_of(error)}.") from None
        return [self._numbered(located) for located in sorted(news, key=lambda located: located.record.at)]

    def _numbered(self, located: Located) -> Located:
        """Assign the logical clock and position, known only once events and printed lines have been merged."""
        self._count += 1
        record = msgspec.structs.replace(located.record, clock=self._count)
        return Located(record=record, file=located.file, line=located.line, position=self._count)

    def _events(self) -> Iterator[Located]:
        for number, line in self._lines(FILE):
            try:
                seen = _decode(line)
            except msgspec.MsgspecError, ValueError, RecursionError:
                self._problems.append(damage(f"{FILE}:{number}", "invalid network event."))
                continue
            if not isinstance(seen, RunJudged):
                for record in self._converter.convert(seen):
                    yield Located(record=record, file=FILE, line=number, position=0)

    def _printed(self, name: str) -> Iterator[Located]:
        node = name.removesuffix(PRINTED)
        for number, text in self._lines(name):
            line = printed_line(node, number, text)
            if line is not None:
                record = printed_record(line, (self._zero or 0.0) + line.at_s, 0)
                yield Located(record=record, file=name, line=number, position=0)

    def _lines(self, name: str) -> Iterator[tuple[int, bytes]]:
        """Yield the new complete lines of the file `name`, with their line numbers."""
        with (self._directory / name).open("rb") as file:
            file.seek(self._offsets[name])
            *lines, _ = file.read().split(b"\n")
        for line in lines:
            self._offsets[name] += len(line) + 1
            self._numbers[name] += 1
            yield self._numbers[name], line
