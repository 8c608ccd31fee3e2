"""The health report that each node sends to its peers, so that any node can describe the whole cluster.

Raft's safety depends on no report. Later releases may add fields and states: unknown fields are ignored.
"""

from enum import StrEnum
from typing import Annotated, Final, TypeAlias

import msgspec

from messages.ids import WireNodeId
from protocol.archiving.archiver_table import ArchiverTable
from protocol.archiving.coverage import ReportedCoverage
from protocol.objects import pause_key

RAFT: Final = "raft"
"""The section of INFO that `typed-raft status` reads."""

REPORT_INTERVAL_S: Final = 0.25

DIVERGED_REPORTS_S: Final = 1.0
"""Seconds for which a diverged node keeps reporting before it exits, at the default `--election-timeout`. It has often
just started, so its links may not be up at first. It awaits no reply.
"""

COUNT_MAX: Final = 2**62
"""The largest number in a report. Every release refuses a report with a larger one."""

Count: TypeAlias = Annotated[int, msgspec.Meta(ge=0, le=COUNT_MAX)]


class State(StrEnum):
    """The health of one member. Only a `HEALTHY` voter counts towards the failure tolerance."""

    HEALTHY = "healthy"
    """The node has stored and applied everything that the leader had committed 0.6 s ago."""
    CATCHING_UP = "catching_up"
    """The node has not become healthy yet, or has fallen 2 s behind the leader."""
    NO_LEADER = "no_leader"
    """The node is running, but knows no leader."""
    DISK_FULL = "disk_full"
    """The node is running, but its disk has no space for writes."""
    DISK_STALLED = "disk_stalled"
    """The node is running, but a sync of its disk (`fsync`) hangs."""
    DISK_FAILED = "disk_failed"
    """The test write that an idle node makes every few seconds has failed. `/readyz` shows the error."""
    STORAGE_LOST = "storage_lost"
    """The node's directory, or a data file in it, was deleted, moved or overwritten. It stores no more writes."""
    STORAGE_DAMAGED = "storage_damaged"
    """The node is repairing its data files, or cannot load its TLS files. It keeps serving, but do not stop it now: it
    would not start again.
    """
    QUARANTINED = "quarantined"
    """The node's data differs from that of the majority, so it has stopped."""
    DIVERGED = "diverged"
    """The node has committed writes that the cluster has lost, so it has stopped. It may have their only copy."""
    STOPPING = "stopping"
    """The node is shutting down."""
    UNREACHABLE = "unreachable"
    """The queried node has had no connection to this node for about 0.5 s, no message from it for 1 s, or no health
    report from it for 3 s. A longer `--election-timeout` extends these times.
    """


class TimerStall(msgspec.Struct, frozen=True, kw_only=True):
    """A class whose timers do not run in one database."""

    db: Count
    """The number of the database."""
    class_name: str
    """The replicated class."""
    cause: str
    """`paused`, `no_class`, `no_worker` or `late`."""
    paused_class: str = ""
    """The class that is paused: this one, or one that its timers call."""

    def describe(self, leader: str) -> str:
        """Return the cause and the remedy."""
        subject = f"Timers of {self.class_name}" + (f" in database {self.db}" if self.db else "")
        match self.cause:
            case "paused" if self.paused_class != self.class_name:
                return f"{subject} wait, because they call the paused class {self.paused_class}."
            case "paused":
                return (
                    f"{subject} are paused, as during an import or undo, and call_on is refused. If none is running, "
                    f"complete the interrupted one, or delete the key {pause_key(self.class_name)}."
                )
            case "no_class":
                return f"{subject} do not run, because node {leader} lacks the class. Add it to --objects on all nodes."
            case "no_worker":
                return (
                    f"{subject} do not run, because node {leader} has no worker process. If that lasts, fix the error "
                    "in its log, and restart it."
                )
            case _:
                return f"{subject} are late, because they are too many or too slow. Find the method with INFO metrics."


class Usage(msgspec.Struct, frozen=True, kw_only=True):
    """A node's resources and their limits."""

    keys: Count = 0
    """Number of keys."""
    clients: Count = 0
    """Number of client connections."""
    uptime_s: Count = 0
    """Seconds since the node started."""
    memory_bytes: Count = 0
    """The size of the data in memory."""
    memory_max_bytes: Count = 0
    """The limit for `memory_bytes`; 0 if there is none."""
    disk_data_bytes: Count = 0
    """The size of the data files."""
    disk_free_bytes: Count = 0
    """The free space on their file system."""
    disk_reserved_bytes: Count = 0
    """The space that the file system reserves for root, if the node can use it. `disk_free_bytes` does not include it.
    """
    disk_total_bytes: Count = 0
    """The size of that file system."""
    disk_usage_error: str = ""
    """The reason why the figures for the disk are outdated, if they are."""
    certificate_left_s: Annotated[int, msgspec.Meta(ge=-(2**62), le=2**62)] | None = None
    """Seconds until the node's certificate or one of its issuers expires; None without TLS."""
    certificate_is_due: bool = False
    """True if the certificate should have been renewed by now."""
    failed_timers: Count = 0
    """Number of timers of replicated objects that have failed for good."""
    refused_timers: dict[str, Count] = {}
    """On the leader, the number of pending timers that its code will refuse, by class."""
    stalled_timers: tuple[TimerStall, ...] = ()
    """On the leader, up to ten classes whose timers do not run."""
    suspended_methods: dict[str, Count] = {}
    """The methods whose calls the node refuses, as `Class.method`, each with the seconds that are left."""
    aborted_scripts: tuple[str, ...] = ()
    """Descriptions of up to three scripts that the node has recently aborted more than once."""
    reached_client_limit: Count = 0
    """The node's limit of client connections while it refuses new clients; otherwise 0."""


class Link(msgspec.Struct, frozen=True, kw_only=True):
    """A node's link to one peer. `state` is a `LinkState`, and `round_trip_ms` is None if it is unknown."""

    state: str
    round_trip_ms: Count | None = None


class CatchUp(msgspec.Struct, frozen=True, kw_only=True):
    """An estimate of what a node still has to receive."""

    bytes_left: Count
    """The amount that it lacks."""
    seconds_left: Count | None = None
    """The time that it will take; None unless it is gaining on the leader."""
    is_outrun: bool = False
    """True if the leader's log grows faster than the node receives data."""


class Traffic(msgspec.Struct, frozen=True, kw_only=True):
    """A node's client requests since its process started. `requests` includes the `failed` ones.

    `latencies` has the counts of `Histogram`'s buckets. It leaves out failed requests.
    """

    requests: Count = 0
    failed: Count = 0
    latencies: tuple[Count, ...] = ()


class ElectionEvent(msgspec.Struct, frozen=True, kw_only=True):
    """The outcome of an election or a leadership transfer, as the candidate or leader `node` has described it."""

    node: WireNodeId
    """The ID of the candidate or leader."""
    number: Count = 0
    """The event's sequence number on that node. The count begins again when the node restarts."""
    age_ms: Count = 0
    """The time since the event."""
    term: Count
    """The Raft term of the event."""
    outcome: str
    """`elected`, `not_elected`, `withdrew`, `stepped_down`, `transferred`, `not_transferred` or `postponed`."""
    cause: str = ""
    """A `Cause`; empty if it is unknown."""
    text: str
    """A description for people."""


class Integrity(msgspec.Struct, frozen=True, kw_only=True):
    """The results of a node's two integrity checks. A *scrub* verifies the node's files. A *comparison* checks that its
    data equals that of the other nodes.
    """

    is_scrubbing: bool = False
    """True while the node verifies its files."""
    scrub_age_s: Count = 0
    """Seconds since the files were last verified or rebuilt."""
    damage: str = ""
    """A description of the damage that the node has found in its files and not yet repaired, if any."""
    failure: str = ""
    """The reason why the latest scrub or repair did not finish, if it did not."""
    repaired: str = ""
    """A description of the damage that the node has repaired, if no scrub has passed since."""
    repairs: Count = 0
    """Number of repairs."""
    damaged_copy: str = ""
    """The folder in which the node set its damaged files aside before it rejoined as a new member, until you delete it.
    """
    wants_digest: bool = False
    """True if the node asks the leader for a comparison."""
    digest_index: Count = 0
    """The log index of the latest comparison."""
    digest: str = ""
    """The checksum of the node's data in the comparison that ended with the log entry `digest_index`; empty if it has
    none.
    """
    is_quarantined: bool = False
    """True if the node's data differs from that of a majority of the voters, so that the node is quarantined."""
    is_disputed: bool = False
    """True if the node's data differs from that of the members `differs_from`, and no majority has decided."""
    differs_from: tuple[WireNodeId, ...] = ()
    """The members from which the data differs, while no majority has decided."""
    is_unconfirmed: bool = False
    """Always False. It remains for scripts that read it in `status --json`."""
    quarantined_peers: tuple[WireNodeId, ...] = ()
    """The other nodes that are known to be quarantined, including unreachable and removed ones."""
    tls_fault: str = ""
    """The reason why the TLS files cannot be loaded, if any."""
    scrub_percent: Count | None = None
    """The progress of the scrub while it runs."""
    digest_percent: Count | None = None
    """The progress of the comparison while it runs."""
    is_awaited: bool = False
    """True if an operator has requested the comparison (see `wants_digest`), as with `typed-raft scrub`."""
    is_diverged: bool = False
    """True if the node is stopping because it has committed writes that the cluster has lost."""
    diverged_peers: tuple[WireNodeId, ...] = ()
    """The other nodes that are known to have stopped for that reason, including removed ones."""


class NodeReport(msgspec.Struct, frozen=True, kw_only=True):
    """A node's description of its own health. `process` is new for every start, as in the handshake.

    `archivers`, `elections` and `integrity` are None only in old trails.
    """

    node: WireNodeId
    process: str = ""
    release: str = ""
    console_url: str = ""
    state: str
    """A `State`, or a state that a later release has added."""
    term: Count = 0
    is_leader: bool = False
    awaits_majority: bool | msgspec.UnsetType = msgspec.UNSET
    """True on a leader that no majority has confirmed since it was paused. It may have been replaced."""
    lag: Count | msgspec.UnsetType = msgspec.UNSET
    """Number of entries that the leader has committed, and this node has not yet both stored and applied, if known."""
    lags: dict[WireNodeId, Count] = {}
    """On the leader, the number of its entries that each peer has not acknowledged, where that is known."""
    commit_index: Count = 0
    """The leader's commit index, as far as the node knows it."""
    sent_ms: Count = 0
    """The node's monotonic clock."""
    echoes_ms: dict[WireNodeId, Count] = {}
    """Each peer's latest `sent_ms`, plus the time for which the node has held it."""
    archive_age_s: Count | None = None
    """The archive's age in seconds, from an archiver's own reports to this node; None if there was none."""
    coverages: tuple[ReportedCoverage, ...] = ()
    """The periods that archivers can restore, as they have reported them to this node."""
    archivers: ArchiverTable | None = None
    """The archivers for which the node keeps its log."""
    classes: dict[str, str] = {}
    """The digest of the code of each class in `--objects`, by class name."""
    options: dict[str, str] = {}
    """The options that should be equal on all nodes, by name."""
    password_refusal: str = ""
    """If the cluster refuses the password in the node's file, the source of its own: `files` or `acl`."""
    other_clusters: dict[str, str] = {}
    """The IDs of other clusters that reply at addresses in the node's `--join` or `--cluster`, by address."""
    leader_priority: Count = 0
    slow_sync_ms: Count = 0
    """The duration of the disk's latest syncs if they are too slow for the election timeout; otherwise 0."""
    links: dict[WireNodeId, Link] = {}
    """The node's link to each peer."""
    catch_up: CatchUp | None = None
    appended_bytes: Count = 0
    """The total size of the entries that the process has appended to its log."""
    elections: tuple[ElectionEvent, ...] | None = None
    """The node's latest own events."""
    integrity: Integrity | None = None
    usage: Usage = Usage()
    traffic: Traffic = Traffic()


_decoder: Final = msgspec.json.Decoder(NodeReport)


def decode_report(payload: bytes) -> NodeReport | None:
    """Decode a peer's report; None if it is malformed."""
    try:
        return _decoder.decode(payload)
    except msgspec.DecodeError, UnicodeDecodeError, RecursionError:
        return None


class LinkState(StrEnum):
    """The route between two nodes. A link that works in one direction only is not direct."""

    DIRECT = "direct"
    RELAYED = "relayed"
    DOWN = "down"
