"""Branch coverage of a campaign: which of the actors' audit events occurred, and which never did."""

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Final

from simulator.explore.campaign.coverage_source import ANYTHING, Branch

_PROTOCOL: Final = "needs a validly sealed message that violates the protocol"

UNREACHABLE: Final[Mapping[str, str]] = {
    "library.evicted": "needs more than 16 MiB in the variables of function libraries",
    "command.failed": "needs a bug in a command, which would be a finding",
    "datagram.rejected: oversize": "no socket delivers such a large datagram",
    "datagram.unsent": "logged only by real ports, which virtual time replaces",
    "machine.failed": "needs a bug in a user's machine, which would be a finding",
    "message.impossible: another one leads": _PROTOCOL,
    "message.impossible: it needs version * of the data, and * is known": _PROTOCOL,
    "message.impossible: it replaces what is committed": "needs older copies of disks, whose events are not counted",
    "message.impossible: its records say nothing that could be": _PROTOCOL,
    "message.impossible: term *": _PROTOCOL,
    "mid.reused": "no simulated client reuses a MID",
    "peer.restarted": "needs a replica that restarts without a disk",
    "request.answered: a different request had the same MID": "no simulated client reuses a MID",
    "request.answered: its result is forgotten": "no scenario commits 10,000 entries while a write is pending",
    "request.answered: the entry does not fit into a datagram": "no simulated client writes such a large value",
    "request.answered: whether it was applied before is forgotten": "no simulated client sends `since`",
    "snapshot.refused: checksum": "needs a replica that mixes chunks of two snapshots",
}
"""Audit events that correct actors emit in no scenario, each with the reason.

Some may occur in `random-amnesia` scenarios, where replicas restart without their term, vote and log.
"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Exercised:
    """A branch that was taken, with the number of times.

    `event` is the audit event that marks it, and `count` that number.
    """

    event: str
    count: int


@dataclass(frozen=True, slots=True, kw_only=True)
class Unexercised:
    """A branch that was never taken. `remark` gives the reason if it is known to be unreachable.

    `event` is the audit event that marks it, and `place` is where the source records that.
    """

    event: str
    place: str
    remark: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class Coverage:
    """All branches, split into taken and never taken. `unknown` lists events that were not found in the source.

    `exercised` has the former, and `never` the latter.
    """

    exercised: tuple[Exercised, ...]
    never: tuple[Unexercised, ...]
    unknown: tuple[Exercised, ...]


def coverage(events: Mapping[str, int], branches: Iterable[Branch]) -> Coverage:
    """Match a campaign's event counts against the branches found in the source."""
    exercised: list[Exercised] = []
    never: list[Unexercised] = []
    known: dict[str, None] = {}
    for branch in branches:
        taken = [event for event in events if _is_of(event, branch)]
        known |= dict.fromkeys(taken)
        if taken:
            exercised.append(Exercised(event=branch.event, count=sum(events[event] for event in taken)))
        else:
            remark = UNREACHABLE.get(branch.event, "")
            never.append(Unexercised(event=branch.event, place=branch.place, remark=remark))
    unknown = tuple(Exercised(event=event, count=events[event]) for event in sorted(events) if event not in known)
    return Coverage(exercised=tuple(exercised), never=tuple(never), unknown=unknown)


def _is_of(event: str, branch: Branch) -> bool:
    if ANYTHING not in branch.event:
        return event == branch.event
    pattern = ".*".join(re.escape(part) for part in branch.event.split(ANYTHING))
    return re.fullmatch(pattern, event, re.DOTALL) is not None
