"""The kinds of problems. Each declares whether it blocks `status --wait`, and how it is logged."""

from collections.abc import Mapping
from enum import Enum, StrEnum, auto
from typing import Final, NamedTuple

from server.monitoring.report import State
from util.log_message import Level


class Shortage(StrEnum):
    """A problem with a link, the archive, or a member's resources or code, that keeps no member from voting."""

    DISK_LOW = "disk_low"
    DISK_UNMEASURED = "disk_unmeasured"
    SLOW_DISK = "slow_disk"
    MEMORY_LOW = "memory_low"
    MEMORY_FULL = "memory_full"
    CERTIFICATE_EXPIRING = "certificate_expiring"
    CERTIFICATE_EXPIRED = "certificate_expired"
    ARCHIVE_BEHIND = "archive_behind"
    BASE_BACKUPS_FAILED = "base_backups_failed"
    CLASSES_DIFFER = "classes_differ"
    PASSWORD_DIFFERS = "password_differs"  # noqa: S105  # no password
    SETTINGS_DIFFER = "settings_differ"
    BROKEN_LINK = "broken_link"
    SLOW_LINK = "slow_link"
    TIMERS_FAILED = "timers_failed"
    TIMERS_REFUSED = "timers_refused"
    TIMERS_STALLED = "timers_stalled"
    METHOD_SUSPENDED = "method_suspended"
    SCRIPT_ABORTED = "script_aborted"
    CLIENT_LIMIT = "client_limit"
    REPAIRED_DAMAGE = "repaired_damage"
    DAMAGED_COPY = "damaged_copy"
    SCRUB_FAILED = "scrub_failed"
    DATA_DIFFERS = "data_differs"
    OTHER_CLUSTER = "other_cluster"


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
}

if _undeclared := {*State, *Shortage} - {State.HEALTHY, *KINDS}:
    raise AssertionError(f"these kinds of problems are missing from KINDS: {_undeclared}")


def declaration_of(kind: str) -> ProblemKind:
    """Return a kind's declaration. A kind of a later release blocks only through its node's state or the tolerance."""
    return KINDS.get(kind, ProblemKind(Blocks.BY_TOLERANCE, "warning"))
