"""What only the network knows of a run whose replicas left trails of their own."""

from __future__ import annotations

from collections.abc import Iterator

from audit.reading.network.carried import common_fields, event, number_in
from audit.reading.network.run_events import answer_event, incorrect_event, run_events
from audit.reading.records import Record
from capture import events
from capture.events import Event


class SupplementConverter:
    """Makes records of events that no replica writes down.

    The network hears all messages, so its logical clock is the highest that it has heard (Lamport 1978): what it tells
    stands behind all that was sent before.
    """

    def __init__(self) -> None:
        self._clock = 0

    def clock(self) -> int:
        """The logical time of the next record."""
        return self._clock

    def convert(self, seen: Event) -> Iterator[Record]:
        """What is to be said of an event."""
        match seen:
            case events.DatagramSent():
                self._clock = max(self._clock, number_in(common_fields(seen.message).clock) or 0)
            case events.RequestAnswered() if seen.verdict:
                yield answer_event(seen, self._clock)
            case events.ReplicaEnded(at=at, replica=node, how=how, code=code) if how != "ended":
                yield event(at, self._clock, node, "process.ended", is_bad=how == "died", how=how, code=code)
            case events.DatagramIncorrect():
                yield incorrect_event(seen, self._clock)
            case _:
                yield from run_events(seen, self)
