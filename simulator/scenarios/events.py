"""The timed events that a configuration can contain: faults, membership changes and captions.

The first five are part of the simulator protocol; the others are extensions. Other simulators reject unknown types in
`events`, so a portable file lists the extensions in `extra_events`, which they ignore.
"""

from typing import Literal, TypeAlias, get_args

import msgspec

Corruption: TypeAlias = Literal["flip", "truncate", "rewrite"]
CORRUPTIONS: tuple[Corruption, ...] = get_args(Corruption)


class Event(msgspec.Struct, frozen=True, kw_only=True, tag_field="type"):
    """Base class of events; `time` is in seconds from the first request."""

    time: float


class OwnEvent(Event, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """Base class of this simulator's extension events, which reject unknown parameters."""


class VirtualEvent(OwnEvent, frozen=True, kw_only=True):
    """Base class of events that work only in virtual time, because they cannot be injected into real processes."""


class KillLeader(Event, frozen=True, kw_only=True, tag="kill_leader"):
    """Kill the leader permanently; if no leader is known, wait for one."""


class KillNonLeader(Event, frozen=True, kw_only=True, tag="kill_non_leader"):
    """Kill a random follower permanently."""


class PartEasy(Event, frozen=True, kw_only=True, tag="part_easy"):
    """Cut off a random minority that does not include the leader."""


class PartHard(Event, frozen=True, kw_only=True, tag="part_hard"):
    """Cut off a random minority, which may include the leader.

    The simulator and its clients forget which replica was the leader.
    """


class PartEnd(Event, frozen=True, kw_only=True, tag="part_end"):
    """End all partitions, including those that still wait for a leader to be known."""


class PartLeader(OwnEvent, frozen=True, kw_only=True, tag="part_leader"):
    """Like `part_hard`, but the given replica is in the minority."""

    replica: str = "leader"
    """The replica to exclude from the majority."""


class PartOneway(OwnEvent, frozen=True, kw_only=True, tag="part_oneway"):
    """Let a replica only send to, or only receive from, the other replicas."""

    replica: str = "leader"
    direction: Literal["send_only", "receive_only"] = "send_only"


class PartStar(OwnEvent, frozen=True, kw_only=True, tag="part_star"):
    """Cut all links except those of `replica`, so that no two other replicas can communicate directly.

    This replaces an earlier `part_star`.
    """

    replica: str = "random"


class CutLink(OwnEvent, frozen=True, kw_only=True, tag="cut_link"):
    """Drop the messages from `a` to `b` and, if `both`, those from `b` to `a`.

    Links that were cut earlier stay cut.
    """

    a: str = "leader"
    b: str = "follower"
    both: bool = True


class ResetConnections(VirtualEvent, frozen=True, kw_only=True, tag="reset_connections"):
    """Reset the connections from a replica to `peers` random others. It keeps running, and reconnects at once.

    The peers notice a closed connection only with `RAFT_FAST_FAILOVER=1`. The same holds when a replica is killed,
    which closes its connections to all peers that it can reach.
    """

    replica: str = "leader"
    peers: int = 1


class Drops(OwnEvent, frozen=True, kw_only=True, tag="drops"):
    """Drop the fraction `rate` of the messages between replicas from now on."""

    rate: float
    only: str = ""
    """The message type to affect, as the replicas name it; empty for all types."""


class Duplicate(OwnEvent, frozen=True, kw_only=True, tag="duplicate"):
    """Deliver the fraction `rate` of the messages twice, the second time up to `max_ms` later."""

    rate: float = 0.2
    max_ms: float = 20.0
    only: str = ""
    """The message type to affect, as the replicas name it; empty for all types."""


class Delay(OwnEvent, frozen=True, kw_only=True, tag="delay"):
    """Delay the fraction `rate` of the messages by a random time from `min_ms` to `max_ms`, uniform unless `tail`."""

    rate: float = 1.0
    min_ms: float = 1.0
    max_ms: float = 20.0
    tail: bool = False
    """If true, delays are heavy-tailed: half of them lie in the lowest sixtieth of the range."""
    only: str = ""
    """The message type to affect, as the replicas name it; empty for all types."""


class Reorder(OwnEvent, frozen=True, kw_only=True, tag="reorder"):
    """Deliver the fraction `rate` of the messages out of order.

    Such a message is held back until the next message on the same link has overtaken it, but for at most `max_ms`.
    """

    rate: float = 0.2
    max_ms: float = 50.0


class Corrupt(OwnEvent, frozen=True, kw_only=True, tag="corrupt"):
    """Corrupt the fraction `rate` of the messages, each by one of the methods in `kinds`.

    The kinds are `flip` (one bit), `truncate`, and `rewrite` (up to 8 bytes). The result is often still valid JSON, so
    replicas need checksums to notice.
    """

    rate: float = 0.05
    kinds: tuple[Corruption, ...] = CORRUPTIONS


class Hostile(OwnEvent, frozen=True, kw_only=True, tag="hostile"):
    """Send every replica `per_second` malformed datagrams a second, with forged senders.

    They have bad encodings, missing fields, wrong types, huge integers or deep nesting. The forged sender is a
    replica's ID, or one of the unknown IDs `BAD0` to `BAD7`. Replying to them is not an error.
    """

    per_second: float = 100.0


class Pause(OwnEvent, frozen=True, kw_only=True, tag="pause"):
    """Suspend a replica's process with SIGSTOP; its socket keeps buffering datagrams.

    A stopped clock can make lease reads return stale data.
    """

    replica: str = "leader"
    stops_clock: bool = False
    """If true, the replica's monotonic clock stops too, as in a paused VM; only in virtual time."""


class Resume(OwnEvent, frozen=True, kw_only=True, tag="resume"):
    """Resume paused replicas with SIGCONT: `replica` is `all` or an ID."""

    replica: str = "all"


class Restart(OwnEvent, frozen=True, kw_only=True, tag="restart"):
    """Kill a replica's process, and restart it under the same ID `after_s` seconds later.

    In a `durable` scenario, the replica is killed with SIGKILL, as by a power cut, and keeps its disk. Otherwise it
    forgets its term, vote and log. Raft does not tolerate that, so even a correct replica can then fail the run. The
    restarted replica must send a new hello before the run ends.
    """

    replica: str = "leader"
    after_s: float = 1.0


class RestartAll(OwnEvent, frozen=True, kw_only=True, tag="restart_all"):
    """Kill all replicas at once, and restart them in random order, the last `after_s` seconds later."""

    after_s: float = 1.0


class Wipe(OwnEvent, frozen=True, kw_only=True, tag="wipe"):
    """Kill a durable replica, and restart it `after_s` seconds later with an empty disk.

    The replica has forgotten its votes, so a correct cluster does not let it vote again.
    """

    replica: str = "leader"
    after_s: float = 1.0


class DiskFull(VirtualEvent, frozen=True, kw_only=True, tag="disk_full"):
    """Make a replica's disk full until the next `heal` event."""

    replica: str = "leader"


class DiskError(VirtualEvent, frozen=True, kw_only=True, tag="disk_error"):
    """Make a replica's disk return I/O errors from now on; the replica exits and is not restarted."""

    replica: str = "leader"


class DiskHang(VirtualEvent, frozen=True, kw_only=True, tag="disk_hang"):
    """Make a replica's disk hang: syncs block until the next `heal` event."""

    replica: str = "leader"


DiskRow: TypeAlias = Literal["any", "state", "entry", "record"]


class DiskFlip(VirtualEvent, frozen=True, kw_only=True, tag="disk_flip"):
    """Flip one bit of the durable data on a replica's disk.

    If the replica later reads the corrupt row, it stops and is not restarted. It may also never read that row.
    """

    replica: str = "leader"
    row: DiskRow = "any"
    """The kind of row to corrupt: the term and vote (`state`), a log `entry`, or a snapshot `record`.

    If the disk has no row of that kind, any row is taken.
    """


class DiskMisdirect(VirtualEvent, frozen=True, kw_only=True, tag="disk_misdirect"):
    """Overwrite one durable row of a replica's disk with another (a misdirected write).

    A read of that row stops the replica.
    """

    replica: str = "leader"
    row: DiskRow = "any"
    """The kind of row to overwrite, as for `disk_flip`."""


class Flood(OwnEvent, frozen=True, kw_only=True, tag="flood"):
    """Make the clients send `requests` additional requests at once."""

    requests: int = 200


UnseatWay: TypeAlias = Literal["split", "hard", "oneway", "pause"]


class Unseat(OwnEvent, frozen=True, kw_only=True, tag="unseat"):
    """Temporarily isolate or pause the leader, and then each successor within `after_ms` of its election.

    Bugs are most likely just after an election, and an event with a fixed time cannot hit that moment.
    """

    way: UnseatWay = "split"
    """The fault to use: that of `part_leader`, `part_hard`, `part_oneway` (either direction) or `pause`."""
    after_ms: float = 10.0
    lasts_ms: float = 1000.0
    """Maximum milliseconds for which each leader is isolated or paused.

    Afterwards, all partitions heal and all replicas resume.
    """
    times: int = 10
    """Maximum number of leaders to depose; 0 cancels an earlier `unseat` event."""
    flood: int = 0
    """Number of additional requests that are sent while each leader is isolated or paused, and shortly afterwards.

    Most of them go to that leader.
    """
    stops_clock: bool = False
    """If true and `way` is `pause`, the leader's monotonic clock stops too."""


SlowActor: TypeAlias = Literal[
    "any", "consensus", "election_timer", "log_store", "replicator", "socket_reader", "state_machine"
]


class Slow(VirtualEvent, frozen=True, kw_only=True, tag="slow"):
    """Delay an actor by up to `max_ms` before it handles a message, for the fraction `rate` of all messages."""

    rate: float = 0.05
    max_ms: float = 100.0
    actor: SlowActor = "any"
    """The kind of actor to delay; a slow log store models a slow disk."""


class LateTimers(VirtualEvent, frozen=True, kw_only=True, tag="late_timers"):
    """Fire timers up to `max_ms` late, which can also change their order."""

    max_ms: float = 100.0


class Buffers(VirtualEvent, frozen=True, kw_only=True, tag="buffers"):
    """Limit each socket to `datagrams` queued datagrams from peers, and drop the excess; 0 removes the limit."""

    datagrams: int = 4


class StoreHang(VirtualEvent, frozen=True, kw_only=True, tag="store_hang"):
    """Block a server node's `Store` actor in a handler for `lasts_ms`, without using the CPU; needs `redis`."""

    replica: str = "leader"
    lasts_ms: float = 10_000.0


class HandOver(VirtualEvent, frozen=True, kw_only=True, tag="hand_over"):
    """Make a replica transfer its leadership, as in a graceful shutdown, but keep it running."""

    replica: str = "leader"


MemberChange: TypeAlias = Literal["join", "learn", "promote", "remove", "replace", "move", "transfer", "upgrade"]


class ChangeMembers(VirtualEvent, frozen=True, kw_only=True, tag="change_members"):
    """Request a membership `change`, retrying until it is done or refused; needs fewer `founders` than replicas.

    With `join` or `learn`, the next unused replica is added as a voter or a learner. `promote` makes a learner a voter.
    `remove` removes a member, which keeps running; `replace` kills one and adds the next unused replica. `move` changes
    a member's address, and `transfer` makes it the leader.

    `upgrade` enables the features of a new release. In a run with this change, the replicas start with an older
    release. A restart installs the new release on a replica, but some of the joining replicas need two restarts.
    """

    change: MemberChange = "join"
    replica: str = "follower"
    """The member that the change applies to; the joining replica is chosen automatically."""


class Heal(OwnEvent, frozen=True, kw_only=True, tag="heal"):
    """End all partitions and all other network and machine faults, including the configured message loss.

    Paused replicas stay paused.
    """


class Caption(OwnEvent, frozen=True, kw_only=True, tag="caption"):
    """Show `text`, a line of up to 200 characters, to the person who watches the run."""

    text: str


DiskFault: TypeAlias = DiskFull | DiskError | DiskHang | DiskFlip | DiskMisdirect
"""Any event that injects a disk fault."""

AnyEvent: TypeAlias = (
    KillLeader
    | KillNonLeader
    | PartEasy
    | PartHard
    | PartEnd
    | PartLeader
    | PartOneway
    | PartStar
    | CutLink
    | ResetConnections
    | Drops
    | Duplicate
    | Delay
    | Reorder
    | Corrupt
    | Hostile
    | Pause
    | Resume
    | Restart
    | RestartAll
    | Wipe
    | DiskFull
    | DiskError
    | DiskHang
    | DiskFlip
    | DiskMisdirect
    | Flood
    | Unseat
    | Slow
    | LateTimers
    | Buffers
    | StoreHang
    | HandOver
    | ChangeMembers
    | Heal
    | Caption
)

CONTRACT_EVENTS = (KillLeader, KillNonLeader, PartEasy, PartHard, PartEnd)
EVENT_TYPES: tuple[str, ...] = tuple(str(event.__struct_config__.tag) for event in get_args(AnyEvent))


def type_of(event: AnyEvent) -> str:
    """Return the event's type as it is spelled in configuration files."""
    return str(event.__struct_config__.tag)


def needs_leader(event: AnyEvent) -> bool:
    """Return True if the event must wait until the simulator knows the leader."""
    match event:
        case KillLeader() | KillNonLeader() | PartEasy():
            return True
        case (
            PartLeader()
            | PartOneway()
            | Pause()
            | PartStar()
            | Restart()
            | HandOver()
            | StoreHang()
            | ResetConnections()
        ):
            return event.replica in {"leader", "follower"}
        case ChangeMembers():
            return event.change not in {"join", "learn", "promote"} and event.replica in {"leader", "follower"}
        case Wipe() | DiskFull() | DiskError() | DiskHang() | DiskFlip() | DiskMisdirect():
            return event.replica in {"leader", "follower"}
        case CutLink():
            return not {"leader", "follower"}.isdisjoint({event.a, event.b})
        case _:
            return False
