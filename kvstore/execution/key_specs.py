"""Key specifications shared by several command modules; ACL checks and `COMMAND INFO` use them.

Each describes how a command accesses the key in its first argument. With `_ALL`, every argument is a key; with
`_COUNTED`, the first argument is the number of keys that follow.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Final

from kvstore.execution.blocking import stream_options
from kvstore.execution.spec import KeySpec
from protocol.resp.text import ascii_lower, integer

INSPECT: Final = (KeySpec("RO"),)
"""Reads only metadata of the key, such as its existence, type or length."""
INSPECT_ALL: Final = (KeySpec("RO", last=-1),)
READ: Final = (KeySpec("RO access"),)
"""Returns data of the key without changing it."""
READ_ALL: Final = (KeySpec("RO access", last=-1),)
READ_COUNTED: Final = (KeySpec("RO access", are_counted=True),)
INSERT: Final = (KeySpec("RW insert"),)
"""Adds data to the key without changing or returning existing data."""
UPDATE: Final = (KeySpec("RW update"),)
"""May overwrite data of the key, and returns none of it."""
READ_UPDATE: Final = (KeySpec("RW access update"),)
"""Changes data of the key, and returns data."""
DELETE: Final = (KeySpec("RW delete"),)
"""Removes data from the key without returning it."""
POP: Final = (KeySpec("RW access delete"),)
"""Removes data from the key, and returns it."""
POP_COUNTED: Final = (KeySpec("RW access delete", are_counted=True),)
MOVE: Final = (*POP, KeySpec("RW insert", first=2))
"""Removes data from the first key, and adds it to the second."""


def key_slice(keys: KeySpec) -> slice | None:
    """Return the slice of a call that one key specification selects; None if that depends on the arguments."""
    if keys.access == "not_key":  # a shard channel, which Cluster clients route like a key
        return slice(0)
    if keys.follow_streams or keys.find is not None or keys.are_counted:
        return None
    return slice(keys.first, keys.last + 1 + (0 if keys.last < 0 else keys.first) or None, keys.step)


def key_positions(keys: KeySpec, call: tuple[str, ...]) -> Sequence[int]:
    """Return the positions of the key arguments that one key specification selects in a call."""
    if (fixed := key_slice(keys)) is not None:
        return range(len(call))[fixed]
    if keys.follow_streams:
        first = dict(stream_options(call)).get("streams", len(call))
        return range(first, first + (len(call) - first) // 2)
    if keys.find is not None:
        return keys.find(call)
    count = integer(call[keys.first]) or 0
    return range(keys.first + 1, keys.first + 1 + (count if count < len(call) - keys.first else 0))


def key_after(wanted: str, first: int, lengths: Mapping[str, int]) -> Callable[[tuple[str, ...]], list[int]]:
    """Return a `KeySpec.find` for the key after the option `wanted`. If the option is repeated, the last one counts.

    The options start at position `first`, and `lengths` has the number of arguments of those that take any.
    """

    def find(call: tuple[str, ...]) -> list[int]:
        found, at = [], first
        while at + 1 < len(call):
            option = ascii_lower(call[at])
            if option == wanted:
                found = [at + 1]
            at += 1 + lengths.get(option, 0)
        return found

    return find
