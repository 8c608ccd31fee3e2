"""The kinds of problems. Each declares whether it blocks `status --wait`, and how it is logged."""

from collections.abc import Mapping
from enum import Enum, StrEnum, auto
from typing import Final, NamedTuple

from protocol.health.report import State
from util.log_message import Level


class Shortage(StrEnum):
    """A problem with a link, the archive, or a member's resources or code, that keeps no member from voting."""

    DISK_LOW = "disk_low"
    """The free space is less than twice the size of the data directory plus 1 GB."""
    DISK_UNMEASURED = "disk_unmeasured"
    """The node cannot measure its directory or the free space, so its figures for them are outdated."""
    SLOW_DISK = "slow_disk"
    """Each of the last three syncs took more than half of `--election-timeout`, not counting waits for a CPU."""
    MEMORY_LOW = "memory_low"
    """The data uses more than 80% of the memory limit."""
    MEMORY_FULL = "memory_full"
    """The data uses at least 99% of the memory limit."""
    CERTIFICATE_EXPIRING = "certificate_expiring"
    """The node's certificate, or that of an issuer, has less than a quarter of its lifetime and less than 30 days left.
    """
    CERTIFICATE_EXPIRED = "certificate_expired"
    """The node's certificate, or that of an issuer, has expired."""
    ARCHIVE_BEHIND = "archive_behind"
    """The continuous backup is more than 60 s behind. An `--interval` above 1 s raises this threshold by the
    difference.
    """
    BASE_BACKUPS_FAILED = "base_backups_failed"
    """The archiver's last three or more base backups have failed."""
    CLASSES_DIFFER = "classes_differ"
    """The node's replicated classes differ from the leader's."""
    PASSWORD_DIFFERS = "password_differs"  # noqa: S105  # no password
    """The cluster does not accept the password in the node's `--password-file`."""
    SETTINGS_DIFFER = "settings_differ"
    """The node differs from most others in `--memory`, `--election-timeout`, `--heartbeat`, `--reads`,
    `--fast-failover`, `--script-time-limit` or `--archive-log`.
    """
    BROKEN_LINK = "broken_link"
    """Two running nodes do not reach each other directly, in one direction or both."""
    SLOW_LINK = "slow_link"
    """For 2 s, every round trip between two nodes took more than half of `--election-timeout`."""
    TIMERS_FAILED = "timers_failed"
    """Timers of replicated objects have failed for good."""
    TIMERS_REFUSED = "timers_refused"
    """Some pending timers do not fit the leader's version of their class, and will fail when they are due. With 100,000
    timers, the leader needs minutes to find them.
    """
    TIMERS_STALLED = "timers_stalled"
    """The timers of a replicated class do not run. Either an import has paused the class, the leader lacks the class or
    its worker process, or the timers keep being over 5 s late.
    """
    METHOD_SUSPENDED = "method_suspended"
    """The node refuses calls of a replicated object's method for a while, because the method hung or kept crashing."""
    SCRIPT_ABORTED = "script_aborted"
    """A script is aborted repeatedly, because it exceeds a limit or its client times out."""
    CLIENT_LIMIT = "client_limit"
    """The node has reached its limit of connections."""
    REPAIRED_DAMAGE = "repaired_damage"
    """The node has repaired damage in its files, and no scrub (a check of all its files) has passed since."""
    DAMAGED_COPY = "damaged_copy"
    """The node found its files damaged, set them aside, and rejoined as a new member. Check the disk, and then delete
    those files.
    """
    SCRUB_FAILED = "scrub_failed"
    """The node cannot verify its files."""
    DATA_DIFFERS = "data_differs"
    """The node's data differs from another node's, and no majority of the voters has the same data, so it is not known
    which is right.
    """
    OTHER_CLUSTER = "other_cluster"
    """Another cluster replies at an address in the node's `--join`, `--cluster` or invitation."""
    UNPROVEN_LINKS = "unproven_links"
    """The cluster's data version is below 21, so only `--secure` keeps another process from posing as a node. The
    version rises by itself, and the problem's text says what it is waiting for.
    """


class Blocks(Enum):
    """The condition under which a problem keeps `status --wait` from ending."""

    ALWAYS = auto()
    AT_VOTER = auto()
    """Its node is a voter, a future voter, or the queried node."""
    BY_TOLERANCE = auto()
    """The failure tolerance is reduced."""
    NEVER = auto()
    """A node may stop despite the problem, or the remedy is a rolling restart."""


class ProblemKind(NamedTuple):
    """The declaration of one kind. `resolved` is logged at its end, with the node and the peer filled in."""

    blocks: Blocks
    level: Level
    resolved: str = "Node {} is healthy again."


KINDS: Final[Mapping[str, ProblemKind]] = {
    State.CATCHING_UP: ProblemKind(Blocks.AT_VOTER, "warning"),
    State.NO_LEADER: ProblemKind(Blocks.AT_VOTER, "warning"),
    State.DISK_FULL: ProblemKind(Blocks.AT_VOTER, "error"),
    State.DISK_STALLED: ProblemKind(Blocks.AT_VOTER, "error"),
    State.DISK_FAILED: ProblemKind(Blocks.AT_VOTER, "error"),
    State.STORAGE_LOST: ProblemKind(Blocks.AT_VOTER, "error"),
    State.STORAGE_DAMAGED: ProblemKind(Blocks.AT_VOTER, "error"),
    State.QUARANTINED: ProblemKind(Blocks.ALWAYS, "error"),
    State.DIVERGED: ProblemKind(Blocks.ALWAYS, "error"),
    State.STOPPING: ProblemKind(Blocks.AT_VOTER, "warning"),
    State.UNREACHABLE: ProblemKind(Blocks.AT_VOTER, "warning"),
    Shortage.DISK_LOW: ProblemKind(Blocks.BY_TOLERANCE, "warning", "Node {} has enough free disk space again."),
    Shortage.DISK_UNMEASURED: ProblemKind(Blocks.NEVER, "warning", "Node {} can measure its disk space again."),
    Shortage.SLOW_DISK: ProblemKind(Blocks.NEVER, "warning", "The disk of node {} is no longer slow."),
    Shortage.MEMORY_LOW: ProblemKind(Blocks.NEVER, "warning", "The data is well below the memory limit again."),
    Shortage.MEMORY_FULL: ProblemKind(Blocks.NEVER, "error", "The data is below the memory limit again."),
    Shortage.CERTIFICATE_EXPIRING: ProblemKind(Blocks.NEVER, "warning", "The certificate of node {} was renewed."),
    Shortage.CERTIFICATE_EXPIRED: ProblemKind(Blocks.AT_VOTER, "error", "The certificate of node {} was renewed."),
    Shortage.ARCHIVE_BEHIND: ProblemKind(Blocks.NEVER, "warning", "The archive is up to date again."),
    Shortage.BASE_BACKUPS_FAILED: ProblemKind(Blocks.NEVER, "warning", "Base backups no longer fail."),
    Shortage.CLASSES_DIFFER: ProblemKind(
        Blocks.NEVER, "warning", "Node {} has the same replicated classes as the leader."
    ),
    Shortage.PASSWORD_DIFFERS: ProblemKind(
        Blocks.NEVER, "warning", "The cluster accepts the password in the file of node {}."
    ),
    Shortage.SETTINGS_DIFFER: ProblemKind(
        Blocks.NEVER, "warning", "Node {} has the same settings as most other nodes."
    ),
    Shortage.BROKEN_LINK: ProblemKind(Blocks.BY_TOLERANCE, "warning", "The link between nodes {} and {} works again."),
    Shortage.SLOW_LINK: ProblemKind(Blocks.NEVER, "warning", "The link between nodes {} and {} is no longer slow."),
    Shortage.TIMERS_FAILED: ProblemKind(Blocks.NEVER, "warning", "No failed timers are left."),
    Shortage.TIMERS_REFUSED: ProblemKind(
        Blocks.NEVER, "warning", "No pending timers are left that the leader will refuse."
    ),
    Shortage.TIMERS_STALLED: ProblemKind(Blocks.NEVER, "warning", "The timers of all classes run again."),
    Shortage.METHOD_SUSPENDED: ProblemKind(Blocks.NEVER, "warning", "Node {} accepts calls of all methods again."),
    Shortage.SCRIPT_ABORTED: ProblemKind(Blocks.NEVER, "warning", "Node {} no longer aborts a script repeatedly."),
    Shortage.CLIENT_LIMIT: ProblemKind(Blocks.NEVER, "error", "Node {} accepts new clients again."),
    Shortage.REPAIRED_DAMAGE: ProblemKind(Blocks.NEVER, "warning", "A scrub of node {} has found no further damage."),
    Shortage.DAMAGED_COPY: ProblemKind(Blocks.NEVER, "warning", "The damaged files that node {} had kept are deleted."),
    Shortage.SCRUB_FAILED: ProblemKind(Blocks.NEVER, "warning", "The data files of node {} can be verified again."),
    Shortage.DATA_DIFFERS: ProblemKind(Blocks.ALWAYS, "error", "The data of node {} no longer awaits a decision."),
    Shortage.OTHER_CLUSTER: ProblemKind(
        Blocks.ALWAYS, "warning", "No other cluster replies at the addresses that node {} was given."
    ),
    Shortage.UNPROVEN_LINKS: ProblemKind(Blocks.NEVER, "warning", "Nodes now prove their membership on every link."),
}

if _undeclared := {*State, *Shortage} - {State.HEALTHY, *KINDS}:
    raise AssertionError(f"these kinds of problems are missing from KINDS: {_undeclared}")


def declaration_of(kind: str) -> ProblemKind:
    """Return a kind's declaration. A kind of a later release blocks only through its node's state or the tolerance."""
    return KINDS.get(kind, ProblemKind(Blocks.BY_TOLERANCE, "warning"))
