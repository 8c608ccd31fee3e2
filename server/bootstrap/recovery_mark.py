"""The file that marks a data directory while `recover` rewrites it. It holds the ID of the abandoned cluster."""

from pathlib import Path
from typing import Final

from protocol.net.errors import ClusterError
from storage.files.atomic_file import write_atomically
from storage.schema import sync
from util.presence import exists
from util.program_name import quoted

RECOVERING: Final = "RECOVERY_INCOMPLETE"


def mark_recovery(directory: Path, cluster: str) -> str:
    """Mark the directory durably. Return `cluster`, or the ID that an interrupted recovery has noted.

    Raises ClusterError.
    """
    mark = directory / RECOVERING
    try:
        if exists(mark):
            return mark.read_text("ascii", "ignore").strip() or cluster
        write_atomically(mark, f"{cluster}\n".encode())
    except OSError as error:
        raise ClusterError(f"Cannot write {mark}: {error.strerror}.") from None
    return cluster


def clear_recovery(directory: Path) -> None:
    """Remove the mark durably. Raises ClusterError."""
    try:
        (directory / RECOVERING).unlink(missing_ok=True)
        sync(directory)
    except OSError as error:
        raise ClusterError(f"Cannot delete {directory / RECOVERING}: {error.strerror}.") from None


def check_recovered(directory: Path) -> None:
    """Raise ClusterError if a recovery has begun and not finished."""
    if exists(directory / RECOVERING):
        raise ClusterError(
            f"The recovery of {directory} is incomplete. Finish it with: typed-raft recover {quoted(directory)} --yes"
        )
