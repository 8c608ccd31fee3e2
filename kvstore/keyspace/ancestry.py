"""The record that lists the clusters from which this one descends by `restore` or `recover`, oldest first.

It is part of the data, so new members and backups get it.
"""

from typing import Final

from kvstore.keyspace.records import SETTING

ANCESTORS: Final = f"{SETTING}ancestors"
ANCESTORS_MAX: Final = 32
"""Maximum number of IDs in the record. Beyond it, the oldest one and the latest ones are kept."""


def with_ancestor(content: str, cluster: str) -> str:
    """Return the record for a new cluster, given the record and the ID of the cluster that its data comes from."""
    oldest, *later = (*content.split(), cluster)
    return " ".join((oldest, *later[1 - ANCESTORS_MAX :]))
