"""The cluster-wide setting `timeout`, after which a node disconnects an idle client."""

from typing import Final

from kvstore.keyspace.keyspace import Keyspace
from kvstore.keyspace.records import SETTING

TIMEOUT: Final = f"{SETTING}timeout"
"""The name of the setting's record."""

TIMEOUT_S_MAX: Final = 2**31 - 1


def idle_timeout_s(keyspace: Keyspace) -> int:
    """Return the timeout in seconds; 0 if idle clients stay connected."""
    return int(keyspace.settings.get(TIMEOUT, 0))
