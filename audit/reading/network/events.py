"""Fault-tolerant reader of the events in the network's trail."""

from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Final

import msgspec

from audit.reading.problems import Problem, damage, note
from trail.network.events import FILE, FORMAT, Event, RunBegan
from trail.network.reader import Line

_SHOWN: Final = 20
"""Maximum number of damaged lines that are reported individually."""

_decode: Final = msgspec.json.Decoder(Event).decode


def ignore(_problem: Problem, /) -> None:
    """Discard a problem. This is the default for later passes, because the first pass has already reported it."""


def events_of(directory: Path, complain: Callable[[Problem], None] = ignore) -> Iterator[Line]:
    """Yield all readable events, and pass problems to `complain`. Raises OSError.

    Unlike `trail.network.reader`, which rejects a damaged file, this continues after a damaged line.
    """
    damaged = 0
    with (directory / FILE).open("rb") as file:
        for number, line in enumerate(file, 1):
            try:
                event = _decode(line)
            except msgspec.MsgspecError, ValueError, RecursionError:
                if line.endswith(b"\n"):
                    damaged += 1
                if damaged <= _SHOWN:
                    complain(_unreadable(f"{FILE}:{number}", is_whole=line.endswith(b"\n")))
                continue
            if number == 1 and isinstance(event, RunBegan) and event.format > FORMAT:
                complain(damage(FILE, f"unsupported network trail format {event.format}; this version reads {FORMAT}."))
                return
            if number == 1 and not isinstance(event, RunBegan):
                complain(damage(f"{FILE}:1", "the beginning of the file is missing: no run header found."))
            yield Line(number, event)
    if damaged > _SHOWN:
        complain(damage(FILE, f"{damaged - _SHOWN} more lines of this file are damaged."))


def _unreadable(place: str, *, is_whole: bool) -> Problem:
    if is_whole:
        return damage(place, "invalid network event.")
    return note(place, "the last line is incomplete: the simulator was killed while writing it.")
