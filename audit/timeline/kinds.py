"""The known values of `--kind` and `--actor`, used to reject misspelled patterns.

`docs/trail.md` describes each event and its fields.
"""

from collections.abc import Collection, Iterable
from typing import Final, get_args

from audit.decoding.contents import CALLS
from audit.decoding.messages import TAKEN
from audit.reading.files import ReadError
from audit.reading.network.carried import ACTOR, STREAMS, Carried, network_content
from audit.reading.records import Opened, Record
from audit.timeline.filter import Filter, actor_of, matches_pattern, own_kinds_of
from messages.codec import type_of
from messages.recorded_names import recorded_name
from messages.wire import Inbound, Outbound
from util.arguments import closest

EVENTS: Final = frozenset(
    {
        "append.goes_along",
        "append.rejected",
        "append.rejection_ignored",
        "campaign.declined",
        "client.closed",
        "clock.agreed",
        "clock.differs",
        "clock.stepped",
        "clock.uncertain",
        "command.failed",
        "data.differs",
        "datagram.rejected",
        "datagram.unsent",
        "change.ruled",
        "door.shut",
        "entry.committed",
        "follower.demoted",
        "follower.lost_entries",
        "peer.restarted",
        "follower.replaced",
        "health.changed",
        "hello.sent_earlier",
        "introduction.answered",
        "introduction.done",
        "introduction.refused",
        "leader.disconnected",
        "leader.stepped_down",
        "leadership.kept",
        "leadership.not_held",
        "leadership.transferred",
        "library.evicted",
        "link.down",
        "link.full",
        "link.refused",
        "link.up",
        "log.conflicted",
        "log.truncated",
        "machine.failed",
        "master.named",
        "members.replaced",
        "message.impossible",
        "message.outdated",
        "node.failed",
        "node.resumed",
        "node.started",
        "node.stopped",
        "node.stuck",
        "pre_vote.answered",
        "proposal.outdated",
        "report.outdated",
        "request.answered",
        "request.held",
        "request.repeated",
        "mid.reused",
        "role.changed",
        "snapshot.held_back",
        "snapshot.installed",
        "snapshot.not_needed",
        "snapshot.outrun",
        "snapshot.refused",
        "snapshot.resent",
        "snapshot.saved",
        "snapshot.sent",
        "socket.has_little_room",
        "state.reached",
        "state.replaced",
        "state.restored",
        "storage.damaged",
        "storage.full",
        "storage.has_room",
        "takeover.asked",
        "term.advanced",
        "terms.skipped",
        "trail.failed",
        "trail.shed",
        "trail.unwritable",
        "transfer.begun",
        "transfer.offered",
        "vote.granted",
        "vote.refused",
        "write.repeated",
    }
)
"""Names of all events that a replica can write."""

NETWORK_EVENTS: Final = frozenset(
    {
        "answer.incorrect",
        "answer.repeated",
        "datagram.incorrect",
        "datagram.missed",
        "process.ended",
        "requests.began",
        "run.began",
        "run.noted",
    }
)
"""Names of the events that come only from the simulator's network trail."""

_RECORDS: Final = frozenset({"opened", "event", "took", "did"})

KINDS: Final = frozenset(
    {
        *_RECORDS,
        *EVENTS,
        *NETWORK_EVENTS,
        *TAKEN,
        *map(recorded_name, TAKEN),
        *(name for call in CALLS for name in call),
        *map(type_of, get_args(Inbound | Outbound)),
    }
)
"""Values that `--kind` always accepts, even if the trail contains no such record."""

ACTORS: Final = frozenset(
    {"node", "socket_reader", "consensus", "log_store", "state_machine", "election_timer", "replicator"}
)
"""Names of the actors that every replica has; `replicator` stands for all `replicator/PEER`."""


def check_patterns(asked: Filter, records: Iterable[Record]) -> None:
    """Raise ReadError if a `--kind` or `--actor` pattern matches no known name.

    Names that occur in `records` also count, because other code may have written them. Without records, the peers are
    unknown, so `replicator/PEER` patterns are not checked.
    """
    if not (asked.kinds or asked.actors):
        return
    kinds, actors, peers = {*KINDS, "prints", *STREAMS.values()}, {*ACTORS, *STREAMS.values()}, set[str]()
    for record in records:
        kinds.update(own_kinds_of(record))
        seen = network_content(record)
        if isinstance(seen, Carried):
            kinds.add(seen.type)
        actors.add(actor_of(record))
        if isinstance(record, Opened):
            peers.update(f"replicator/{peer}" for peer in record.peers)
    named = asked.actors if peers else (name for name in asked.actors if "/" not in name)
    own = actors - ACTORS | {"node"} if ACTOR in actors else actors  # another program has none of our actors
    listed = ", ".join(sorted({name.partition("/")[0] for name in own}))
    _check("actor", named, actors | peers, f"there are {listed}.")
    _check("kind", asked.kinds, kinds, "'timeline --help' explains the kinds.")


def _check(what: str, asked: Iterable[str], known: Collection[str], otherwise: str) -> None:
    for pattern in asked:
        if not any(matches_pattern(name, pattern) for name in known):
            near = closest(pattern, known)
            hint = f"did you mean {near}?" if near else otherwise
            raise ReadError(f"There is no {what} {pattern!r}; {hint}")
