"""Detection of followers that lost acknowledged log entries, from their leaders' `follower.lost_entries` events."""

from dataclasses import dataclass
from typing import Final

from audit.reading.records import Event


@dataclass(frozen=True, slots=True, kw_only=True)
class Loss:
    """A report by `leader`, `at` seconds after the run began, that `node` lacks entries that it had acknowledged."""

    node: str
    leader: str
    at: float
    match_index: int
    """The highest log index that the follower had acknowledged."""


class Losses:
    """Collector of the `follower.lost_entries` events of a run."""

    def __init__(self) -> None:
        self.found: Final[list[Loss]] = []

    def observe(self, name: str, event: Event, at: float) -> None:
        """Record a loss if `event`, from the trail `name`, is `follower.lost_entries`."""
        if event.event == "follower.lost_entries":
            node, match_index = str(event.fields.get("peer")), event.fields.get("match_index")
            self.found.append(
                Loss(node=node, leader=name, at=at, match_index=match_index if isinstance(match_index, int) else 0)
            )
