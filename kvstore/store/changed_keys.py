"""The store's reports of changed keys, from which the gateway invalidates the caches of its clients."""

from itertools import islice
from typing import Final

from kvstore.execution.accesses import changed_keys
from kvstore.keyspace.records import GENERATION
from messages.ids import LogIndex
from messages.kvstore.gateway import KeysChanged
from messages.snapshot import Change

KEYS_MAX: Final = 20_000
"""Maximum number of keys of one entry that are invalidated by name. More would delay the node's other clients."""


def keys_changed(index: LogIndex, changes: tuple[Change, ...]) -> KeysChanged:
    """Return the report of the applied entry `index`."""
    keys = list(islice(changed_keys(name for name, _ in changes), KEYS_MAX + 1))
    is_flush = any(name.startswith(GENERATION) for name, _ in changes)
    if is_flush or len(keys) > KEYS_MAX:
        return KeysChanged(index=index, keys=None, is_flush=is_flush)
    return KeysChanged(index=index, keys=tuple(dict.fromkeys(keys)))
