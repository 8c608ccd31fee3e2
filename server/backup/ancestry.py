"""The origin of restored data, by which clients tell a restored cluster from an unrelated one.

A restored or recovered cluster lacks its ancestor's last writes, so it must not use their log indexes again: a consumer
of the change feed would continue at such an index, and miss changes.
"""

from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

from kvstore.keyspace.ancestry import ANCESTORS, with_ancestor
from server.backup.format import BackupError, Row
from server.peers.identity_file import FILE, IdentityDamagedError, IdentityFile
from util.presence import exists

SKIPPED_INDEXES_MIN: Final = 10**10
"""Minimum number of log indexes that a restored or recovered cluster skips. A cursor has room for 50,000 such gaps."""


def skipped_indexes(cluster: str) -> int:
    """Return the gap in the log of a new cluster. It follows from the ID, so two restores of a backup differ too."""
    return SKIPPED_INDEXES_MIN + int(cluster, 16) % SKIPPED_INDEXES_MIN


def descending_from(cluster: str, rows: Iterable[Row]) -> Iterator[Row]:
    """Yield the rows of `cluster`, with that cluster added to their ancestors. Its ID is empty for `node.py`."""
    name, ancestors = ANCESTORS.encode(), ""
    for row in rows:
        if row[0] == name and cluster:
            ancestors = row[1].decode()
        else:
            yield row
    if cluster:
        yield name, with_ancestor(ancestors, cluster).encode()


def cluster_of(directories: Iterable[Path]) -> str:
    """Return the cluster ID of stopped nodes, given their data directories or the replicas' folders in those.

    It is empty if they have none. Raises BackupError if they have several, and ClusterError if one is unreadable.
    """
    homes = (each if exists(each / FILE) else each.parent for each in directories)
    clusters = set[str]()
    for home in homes:
        with suppress(IdentityDamagedError):  # the data is restored even if this file is damaged
            if exists(home / FILE) and (identity := IdentityFile(home).identity()):
                clusters.add(identity.cluster)
    if len(clusters) > 1:
        names = " and ".join(each[:8] for each in sorted(clusters))
        raise BackupError(f"The --from directories belong to different clusters: {names}.")
    return "".join(clusters)
