"""The files by which an archive records quarantined nodes, whose base backups may hold wrong values."""

import re
from collections.abc import Collection, Iterable
from contextlib import suppress
from typing import Final

from server.backup.format import BackupError
from typed_raft.archive.files import BASE_NAME, Base, base_head
from typed_raft.archive.store import DeniedError, File, FileStore, MissingFileError, NameTakenError, UnavailableError

_NAME: Final = re.compile(r"QUARANTINED-(\w+)")


def marker_name(node: str) -> str:
    """Return the name of the file that records the quarantine of a node."""
    return f"QUARANTINED-{node}"


def quarantined_in(files: Iterable[File]) -> frozenset[str]:
    """Return the IDs of the nodes whose quarantine these files record."""
    return frozenset(found[1] for each in files if (found := _NAME.fullmatch(each.name)))


def record_quarantine(store: FileStore, node: str) -> None:
    """Write the file for a node, unless it exists. Raises BackupError."""
    with suppress(NameTakenError), store.create(marker_name(node), "the record of a quarantine") as write:
        write(f"Base backups from node {node} may hold wrong values.\n".encode())


def suspicion(base: Base, quarantined: Collection[str]) -> str:
    """Return the reason not to use a base backup, if any. One that names no node may be from any."""
    return _suspicion(base.path, base.head.node, quarantined)


def require_trusted(store: FileStore, name: str) -> None:
    """Raise BackupError if a single file is a base backup that its archive would not use, as far as is visible."""
    if not BASE_NAME.fullmatch(name):
        return
    path = File(store, name, size=0, modified_ms=0)
    source = base_head(path).node
    try:
        quarantined = quarantined_in(store.files())
    except BackupError as error:
        if store.is_remote and not isinstance(error, DeniedError):
            raise
        quarantined = frozenset([source] if source and _is_recorded(store, source) else [])
    if reason := _suspicion(path, source, quarantined):
        raise BackupError(reason)


def _is_recorded(store: FileStore, node: str) -> bool:
    """Look for the file of a node without the permission to list. S3 then denies access to a missing object."""
    try:
        with store.open(marker_name(node), only_start=True):
            return True
    except (MissingFileError, DeniedError):
        return False
    except UnavailableError:
        raise
    except BackupError:  # it exists, but belongs to another user or is in cold storage
        return True


def _suspicion(path: File, source: str, quarantined: Collection[str]) -> str:
    node = min((each for each in quarantined if source in {"", each}), default=None)
    if node is None:
        return ""
    return (
        f"{path} {'is' if source else 'may be'} from node {node}, which was quarantined later, so it may "
        f"hold wrong values. To use it anyway, delete {path.store.describe(marker_name(node))}."
    )
