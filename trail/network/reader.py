"""Reading the network's own trail: its events in order, as many as can be read."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Final, NamedTuple

import msgspec

from trail.network.events import FILE, FORMAT, Event, RunBegan

_decode: Final = msgspec.json.Decoder(Event).decode


class CaptureError(Exception):
    """There is nothing to be read; the text says why in one sentence."""


class Line(NamedTuple):
    """An event, and the line that it stands in."""

    number: int
    event: Event


def lines_of(directory: Path) -> Iterator[Line]:
    """The events of the run whose trails are in `directory`; raises CaptureError, or OSError.

    A last line that is cut off is left out: the simulator was killed. Any other that is no event ends in CaptureError.
    """
    path = directory / FILE
    with path.open("rb") as file:
        for number, line in enumerate(file, 1):
            try:
                event = _decode(line)
            except (msgspec.DecodeError, ValueError, RecursionError) as error:
                if not line.endswith(b"\n"):
                    return
                raise CaptureError(f"{path}:{number}: this line is no event of a network: {error}.") from None
            if number == 1:
                _check(path, event)
            yield Line(number, event)


def _check(path: Path, event: Event) -> None:
    if not isinstance(event, RunBegan):
        raise CaptureError(f"{path}: the file does not begin with what is played.")
    if event.format > FORMAT:
        raise CaptureError(f"{path}: the network's trail is of format {event.format}; this program reads {FORMAT}.")
