"""The empty files in a replica's directory that record why it must not run, and the results of comparisons."""

from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from storage.files.permissions import PRIVATE_FILE
from storage.schema import sync
from util.presence import exists, matching
from util.program_name import quoted

QUARANTINED: Final = "QUARANTINED"
REMOVED: Final = "REMOVED"
DIVERGED: Final = "DIVERGED"
_DISPUTED: Final = "DISPUTED"
_NODE_ID: Final = "[0-9A-F]" * 4


@dataclass(frozen=True, slots=True, kw_only=True)
class Markers:
    """A node's knowledge of different data."""

    is_outvoted: bool = False
    differing: frozenset[str] = frozenset()
    """The peers whose data differs from this node's, while no majority has decided."""
    outvoted: frozenset[str] = frozenset()
    """The peers whose data differs from the majority's. They stay after their removal, for an archiver that is down."""
    diverged: frozenset[str] = frozenset()
    """The peers that have stopped with committed writes that the cluster has lost."""

    def file_names(self) -> set[str]:
        """Return the names of the files that store this value."""
        return {
            *([QUARANTINED] if self.is_outvoted else []),
            *(f"{_DISPUTED}-{each}" for each in self.differing),
            *(f"{QUARANTINED}-{each}" for each in self.outvoted),
            *(f"{DIVERGED}-{each}" for each in self.diverged),
        }


def read_markers(replica: Path) -> Markers:
    """Read the markers in a replica's directory."""

    def peers(kind: str) -> frozenset[str]:
        return frozenset(each.name.removeprefix(f"{kind}-") for each in matching(replica, f"{kind}-{_NODE_ID}"))

    return Markers(
        is_outvoted=exists(replica / QUARANTINED),
        differing=peers(_DISPUTED),
        outvoted=peers(QUARANTINED),
        diverged=peers(DIVERGED),
    )


def write_markers(replica: Path, old: Markers, new: Markers) -> None:
    """Replace the markers `old` with `new`, durably. A crash in between leaves both. Raises OSError."""
    for name in new.file_names() - old.file_names():
        (replica / name).touch(PRIVATE_FILE)
    sync(replica)
    for name in old.file_names() - new.file_names():
        (replica / name).unlink(missing_ok=True)
    sync(replica)


def describe_outvoted(replica: Path) -> str:
    """Return the operator's instructions for the directory of an outvoted node."""
    return (
        f"The data in {replica} differs from that of the majority, so the node is quarantined and does not run. "
        "Keep this directory, and replace the node before you restart another. Only if the majority is lost, delete "
        f"{replica / QUARANTINED} and start the node: it may have the only copy of some writes, but also wrong values."
    )


def mark(replica: Path, name: str) -> None:
    """Record durably that the node was `REMOVED` from its cluster, or has `DIVERGED` from it. Raises OSError."""
    (replica / name).touch(PRIVATE_FILE)
    sync(replica)


def describe_diverged(replica: Path) -> str:
    """Return the operator's instructions for a directory with committed writes that the leader lacks."""
    return (
        f"Node {replica.name} does not run, because {replica.parent} has committed writes that the cluster has lost. "
        "Some nodes were probably started from older copies of their directories. Keep this directory. To get the "
        f"writes back, run 'typed-raft restore --from {quoted(replica.parent)} --incomplete NEW_DIR', start NEW_DIR at "
        "another address, and copy its keys to the cluster with 'typed-raft export' and 'typed-raft import'. Then "
        "replace this node, with a new directory."
    )


def describe_diverged_peers(nodes: Iterable[str]) -> str:
    """Return the advice for these diverged peers, as a sentence fragment without commas; empty if there are none."""
    names = " and ".join(sorted(nodes))
    return names and f"keep the data of {names}: it has committed writes that the cluster has lost"


def _describe_removed(replica: Path) -> str:
    return (
        f"Node {replica.name} was removed from the cluster, so {replica.parent} lacks all later writes. To rejoin, "
        f"delete {replica.parent} and start the node with --auto-replace, --join or an invitation. Only if the cluster "
        f"is lost, rescue the old data with: typed-raft restore --from {quoted(replica.parent)} --incomplete NEW_DIR"
    )


def refusal_of(directory: Path) -> str:
    """Return the reason not to use a node's data directory, if that node must not run; otherwise ''."""
    replicas = matching(directory, _NODE_ID)
    for each in replicas:
        if exists(each / DIVERGED):
            return describe_diverged(each)
        if exists(each / REMOVED):
            return _describe_removed(each)
    return next((describe_outvoted(each) for each in replicas if exists(each / QUARANTINED)), "")
