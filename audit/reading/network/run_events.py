"""What the network tells of a run whether replicas left trails of their own or not, as named events."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final, Protocol

import msgspec

from audit.reading.network.carried import NETWORK, STREAMS, common_fields, event, text_in
from audit.reading.network.printed import PrintedLine
from audit.reading.records import Did, Record
from audit.reading.records import Event as EventRecord
from capture import events
from capture.events import Event

_SHOWN: Final = 500
"""Of a datagram that is no message, so many characters are kept."""


class Clock(Protocol):
    """Knows where a record stands in the order of cause and effect."""

    def clock(self) -> int:
        """The logical time of what is told now."""


def run_events(seen: Event, clock: Clock) -> Iterator[EventRecord]:
    """What concerns the run as a whole."""
    match seen:
        case events.RunBegan(at=at, scenario=scenario, program=program, seed=seed):
            yield event(at, clock.clock(), NETWORK, "run.began", scenario=scenario, program=program, seed=seed)
        case events.RequestsBegan(at=at):
            yield event(at, clock.clock(), NETWORK, "requests.began")
        case events.RunNoted(at=at, text=text):
            yield event(at, clock.clock(), NETWORK, "run.noted", text=text)
        case _:
            pass


def answer_event(seen: events.RequestAnswered, clock: int) -> EventRecord:
    """A client objects to an answer: it had been answered already, or the answer is wrong."""
    mid, node = text_in(common_fields(seen.message).MID), seen.replica
    name = "answer.repeated" if seen.verdict == "duplicate" else "answer.incorrect"
    return event(seen.at, clock, node, name, is_bad=True, mid=mid, verdict=seen.verdict)


def incorrect_event(seen: events.DatagramIncorrect, clock: int) -> EventRecord:
    """A replica sent what reaches nobody."""
    shown = bytes(seen.message).decode(errors="replace")[:_SHOWN]
    return event(seen.at, clock, seen.src, "datagram.incorrect", is_bad=True, why=seen.why, message=shown)


def printed_record(line: PrintedLine, at: float, clock: int) -> Record:
    """A line that a replica printed left it through a port, as all does that leaves."""
    stream = STREAMS[line.stream]
    text = msgspec.Raw(msgspec.json.encode({"text": line.text}))
    return Did(at=at, clock=clock, node=line.node, actor=stream, n=0, port=stream, call="prints", value=text)
