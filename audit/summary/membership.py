"""History of cluster membership changes, derived from the leaders' named events."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Final

from audit.reading.members import Members
from audit.reading.records import Event


@dataclass(frozen=True, slots=True, kw_only=True)
class Membership:
    """The voters and (non-voting) learners of the cluster from time `at` on, in seconds since the run began."""

    at: float
    voters: tuple[str, ...]
    learners: tuple[str, ...]


class Memberships:
    """Collector of successive distinct memberships. It stays empty if the log contains no membership entries."""

    def __init__(self) -> None:
        self.found: Final[list[Membership]] = []
        self._members: Final = Members()
        self._are_told = False

    def observe(self, name: str, event: Event, at: float) -> None:
        """Process the next event of the trail `name`, and record the membership if it changed."""
        self._members.look(name, event)
        self._are_told = self._are_told or event.event == "members.replaced"
        if self._are_told and event.event in {"members.replaced", "role.changed"}:
            view = self._members.believed
            voters = tuple(sorted(set(view.members) - view.voteless))
            found = Membership(at=at, voters=voters, learners=tuple(sorted(view.voteless.intersection(view.members))))
            if view.members and (not self.found or _who(self.found[-1]) != _who(found)):
                self.found.append(found)


def _who(membership: Membership) -> tuple[tuple[str, ...], tuple[str, ...]]:
    return membership.voters, membership.learners


def lines_of(memberships: Iterable[Membership]) -> Iterator[str]:
    """Yield one line for the initial membership and one for each change."""
    before: Membership | None = None
    for each in memberships:
        if before is None:
            said = [*_told(each.voters, "vote", "votes"), *_told(each.learners, "are learners", "is a learner")]
        else:
            old, new = {*before.voters, *before.learners}, {*each.voters, *each.learners}
            said = [
                *_told(set(each.learners) - old, "join", "joins"),
                *_told(set(each.learners) & set(before.voters), "stop voting", "stops voting"),
                *_told(set(each.voters) - set(before.voters), "vote", "votes"),
                *_told(old - new, "leave", "leaves"),
            ]
        yield f"{each.at:9.3f} s  {', '.join(said)}"
        before = each


def _told(names: Iterable[str], several: str, one: str) -> Iterator[str]:
    """Yield the names with the singular or plural verb (`0001 and 0002 vote`), or nothing if there are no names."""
    listed = sorted(names)
    if listed:
        yield f"{' and '.join(listed)} {one if len(listed) == 1 else several}"
