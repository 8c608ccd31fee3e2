"""The messages of the control actors. They are not in `messages/`, because they hold the server's own records."""

from dataclasses import dataclass, field
from typing import TypeAlias

from actors.consensus.status import RaftStatus
from messages.ids import Instant, LogIndex, NodeId, Term
from messages.kvstore.integrity import DigestComputed
from messages.leadership import LeadershipReported
from messages.members import Configuration
from messages.message import Message
from protocol.archiving.archiver_table import ArchiverTable, Stored
from protocol.archiving.coverage import Coverage
from protocol.health.cluster import ClusterHealth
from protocol.health.report import Integrity, Link, NodeReport, Traffic, Usage
from protocol.net.hello import PeerInfo
from server.failover_master import Observation
from server.monitoring.health import NodeHealth


@dataclass(frozen=True, slots=True, kw_only=True)
class ControlOptions(Message):
    """The facts with which the control actors start. A full trail has them in its header."""

    started_at: Instant
    directory: str = ""
    console_url: str = ""
    leader_priority: int = 0
    shared: tuple[tuple[str, str], ...] = ()
    """This node's values of the options that should be equal on all nodes."""
    last_index: LogIndex = LogIndex(0)  # noqa: RUF009  # an integer
    differing: tuple[str, ...] = ()
    outvoted: tuple[str, ...] = ()
    diverged: tuple[str, ...] = ()
    """This, `differing` and `outvoted` are the stored `Markers`."""
    archivers: ArchiverTable = ArchiverTable()  # noqa: RUF009  # immutable


# --- health ----------------------------------------------------------------------------------------------------------


@dataclass(frozen=True, slots=True, kw_only=True)
class StoreSample(Message):
    """The store's progress. `loaded_index` is the last entry of the latest snapshot that it has loaded."""

    last_term: Term
    last_applied: LogIndex
    loaded_index: LogIndex
    staged_bytes: int
    is_comparing: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class PeersSample(Message):
    """The members, and the network's view of them."""

    configuration: Configuration
    """The configuration in effect, committed or not."""
    addresses: dict[NodeId, str]
    met: dict[NodeId, PeerInfo]
    """The handshakes of this node and of its connected peers."""
    linked: tuple[NodeId, ...]
    """The peers to which this node has a link, whether that is up or down."""
    silent: tuple[NodeId, ...]
    links: dict[NodeId, dict[NodeId, Link]]
    """Each member's links, as far as this node's reachability reports show them."""
    received_bytes: int
    connection_faults: dict[NodeId, str] = field(default_factory=dict)
    without_secret: tuple[NodeId, ...] = ()
    """The nodes in `met` that may not have saved the cluster's secret yet."""


@dataclass(frozen=True, slots=True, kw_only=True)
class MachineSample(Message):
    """The state of a node's files and resources. Its fields are described in `NodeSample` and `NodeReport`."""

    durable: LogIndex
    is_disk_full: bool
    disk_waiting_since: Instant | None
    storage_loss: str
    sync_s: float
    files: Integrity
    """The results of scrubs and repairs."""
    usage: Usage
    latencies: tuple[int, ...]
    classes: dict[str, str]
    other_clusters: dict[str, str]
    disk_error: str = ""
    unix_s: float = 0.0
    appended_bytes: int = 0


@dataclass(frozen=True, slots=True, kw_only=True)
class Sampled(Message):
    """The state of a node at one instant. It is periodic if `is_round`, and otherwise taken for a query."""

    at: Instant
    is_round: bool
    is_stopping: bool
    raft: RaftStatus
    store: StoreSample
    peers: PeersSample
    machine: MachineSample
    traffic: Traffic
    password_refusal: str


@dataclass(frozen=True, slots=True, kw_only=True)
class ReportReceived(Message):
    """A peer's health report."""

    report: NodeReport
    at: Instant


@dataclass(frozen=True, slots=True, kw_only=True)
class ElectionEnded(Message):
    """The outcome of an election or a leadership transfer on this node."""

    outcome: LeadershipReported
    at: Instant


@dataclass(frozen=True, slots=True, kw_only=True)
class ComparisonChanged(Message):
    """The fields of this node's report that describe the comparison of the replicas' data."""

    integrity: Integrity


@dataclass(frozen=True, slots=True, kw_only=True)
class ArchiversChanged(Message):
    """The table of archivers, and what they have reported to this node."""

    table: ArchiverTable
    archived_at: Instant | None = None
    """The instant up to which an archive has all writes."""
    coverages: tuple[tuple[str, Coverage, Instant], ...] = ()
    """The ID, the latest coverage and the time of that report, for each known archiver."""


HealthMessage: TypeAlias = Sampled | ReportReceived | ElectionEnded | ComparisonChanged | ArchiversChanged

# --- integrity -------------------------------------------------------------------------------------------------------


@dataclass(frozen=True, slots=True, kw_only=True)
class Assessed(Message):
    """The verdicts on this node and on the cluster. `requests` counts the client requests at all members so far."""

    at: Instant
    node: NodeHealth
    cluster: ClusterHealth
    store: StoreSample
    requests: int
    priority_transfers_failed: int


@dataclass(frozen=True, slots=True, kw_only=True)
class RequestComparison(Message):
    """A request for a comparison that begins after this log entry. A node's start sends the first one."""

    after: LogIndex
    is_awaited: bool = False
    """True if an operator waits for the result."""


DataIntegrityMessage: TypeAlias = Assessed | DigestComputed | RequestComparison

# --- the named master ------------------------------------------------------------------------------------------------


@dataclass(frozen=True, slots=True, kw_only=True)
class ReachabilityObserved(Message):
    """This node's view of its peers. `closes_all` asks to close all client connections, at the end of a shutdown."""

    seen: Observation
    at: Instant
    is_stopping: bool = False
    closes_all: bool = False


# --- passwords -------------------------------------------------------------------------------------------------------


@dataclass(frozen=True, slots=True, kw_only=True)
class UsersSample(Message):
    """The gateway's copy of the users. Each hash follows `PASSWORD_MARK`."""

    are_known: bool
    confirmed_at: Instant | None
    agreed: str
    differing: tuple[str, ...]
    """The voters whose files the cluster has recorded with another password."""
    default_rules: str


@dataclass(frozen=True, slots=True, kw_only=True)
class PasswordFilesRead(Message):
    """The hash of the password file, or the `error` of reading it, and the hash that `reset-password` asks for.

    Each hash follows `PASSWORD_MARK`, and is empty without a file. The first message has the password of the start.
    """

    own: str
    error: str
    reset: str
    users: UsersSample
    at: Instant
    is_padded: bool = False
    """True if the password begins or ends with whitespace."""


# --- archivers -------------------------------------------------------------------------------------------------------


@dataclass(frozen=True, slots=True, kw_only=True)
class ArchiverReported(Message):
    """An archiver's progress. Its archive has all writes up to the instant `archived_at`."""

    stored: Stored | None
    coverage: Coverage | None
    archived_at: Instant
    at: Instant
    unix_s: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class ForgetArchivers(Message):
    """A request to forget these archivers, and the archive's age."""

    ids: tuple[str, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class MergeArchivers(Message):
    """A request to add what another node knows."""

    table: ArchiverTable


ArchiversMessage: TypeAlias = ArchiverReported | ForgetArchivers | MergeArchivers

ControlMessage: TypeAlias = (
    HealthMessage | DataIntegrityMessage | ReachabilityObserved | PasswordFilesRead | ArchiversMessage
)
