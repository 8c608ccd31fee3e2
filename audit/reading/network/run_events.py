"""Record builders for the network events that are shown whether or not the replicas wrote their own trails."""

from collections.abc import Iterator
from typing import Final, Protocol

import msgspec

from audit.reading.network.carried import NETWORK, STREAMS, common_fields, event, text_in
from audit.reading.network.printed import PrintedLine
from audit.reading.records import Did, Record
from audit.reading.records import Event as EventRecord
from trail.network import events
from trail.network.events import Event

_SHOWN: Final = 500
"""Maximum number of characters kept of an invalid datagram."""


class Clock(Protocol):
    """A source of logical clock values, which place records in causal order."""

    def clock(self) -> int:
        """Return the logical clock for the record being built."""


def run_events(seen: Event, clock: Clock) -> Iterator[EventRecord]:
    """Yield a record if the event concerns the whole run: its start, the start of requests, or a note."""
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
    """Build the warning event for a reply that the client found to be duplicate or incorrect."""
    mid, node = text_in(common_fields(seen.message).MID), seen.replica
    name = "answer.repeated" if seen.verdict == "duplicate" else "answer.incorrect"
    return event(seen.at, clock, node, name, is_bad=True, mid=mid, verdict=seen.verdict)


def incorrect_event(seen: events.DatagramIncorrect, clock: int) -> EventRecord:
    """Build the warning event for an invalid datagram, which the network cannot deliver."""
    shown = bytes(seen.message).decode(errors="replace")[:_SHOWN]
    return event(seen.at, clock, seen.src, "datagram.incorrect", is_bad=True, why=seen.why, message=shown)


def printed_record(line: PrintedLine, at: float, clock: int) -> Record:
    """Build the record of a printed line, modelled like any other output as a call on a port."""
    stream = STREAMS[line.stream]
    text = msgspec.Raw(msgspec.json.encode({"text": line.text}))
    return Did(at=at, clock=clock, node=line.node, actor=stream, n=0, port=stream, call="prints", value=text)
