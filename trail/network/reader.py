"""The reader of the network trail, which yields its events in order."""

from collections.abc import Iterator
from pathlib import Path
from typing import Final, NamedTuple

import msgspec

from trail.network.events import FILE, FORMAT, Event, RunBegan
from util.json_errors import json_error

_decode: Final = msgspec.json.Decoder(Event).decode


class CaptureError(Exception):
    """An unreadable network trail; the message names the cause."""


class Line(NamedTuple):
    """An event with its line number."""

    number: int
    event: Event


def lines_of(directory: Path) -> Iterator[Line]:
    """Yield the events of the run whose trails are in `directory`; raises CaptureError or OSError.

    A truncated last line is skipped, since the simulator may have been killed. Any other invalid line is an error.
    """
    path = directory / FILE
    with path.open("rb") as file:
        for number, line in enumerate(file, 1):
            try:
                event = _decode(line)
            except (msgspec.DecodeError, ValueError, RecursionError) as error:
                if not line.endswith(b"\n"):
                    return
                raise CaptureError(f"{path}:{number}: not a valid network event: {json_error(line, error)}.") from None
            if number == 1:
                _check(path, event)
            yield Line(number, event)


def _check(path: Path, event: Event) -> None:
    if not isinstance(event, RunBegan):
        raise CaptureError(f"{path}: the first line is not a run.began event.")
    if event.format > FORMAT:
        raise CaptureError(f"{path}: the network's trail is of format {event.format}; this program reads {FORMAT}.")
