"""Records from the network's trail that supplement the replicas' own trails with facts that only the network knows."""

from __future__ import annotations

from collections.abc import Iterator

from audit.reading.network.carried import common_fields, event, number_in
from audit.reading.network.run_events import answer_event, incorrect_event, run_events
from audit.reading.records import Record
from trail.network import events
from trail.network.events import Event


class SupplementConverter:
    """Builds trail records for events that only the simulator observes, such as a killed process or an incorrect reply.

    Each record gets the highest logical clock seen in any message so far (Lamport 1978). As the simulator sees every
    message, the record sorts after everything that was sent before it.
    """

    def __init__(self) -> None:
        self._clock = 0

    def clock(self) -> int:
        """Return the logical clock for the next record."""
        return self._clock

    def convert(self, seen: Event) -> Iterator[Record]:
        """Yield the records that represent one network event."""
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
