"""The files by which an archive records quarantined nodes, whose base backups may hold wrong values."""

import re
from collections.abc import Collection, Iterable
from contextlib import suppress
from typing import Final

from typed_raft.archive.files import Base
from typed_raft.archive.store import File, FileStore, NameTakenError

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
    path, source = base.path, base.head.node
    node = min((each for each in quarantined if source in {"", each}), default=None)
    if node is None:
        return ""
    return (
        f"{path} {'is' if source else 'may be'} from node {node}, which was quarantined later, so it may "
        f"hold wrong values. To use it anyway, delete {path.store.describe(marker_name(node))}."
    )
