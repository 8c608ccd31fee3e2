"""Key specifications shared by several command modules; ACL checks and `COMMAND INFO` use them.

Each describes how a command accesses the key in its first argument. With `_ALL`, every argument is a key; with
`_COUNTED`, the first argument is the number of keys that follow.
"""

from typing import Final

from kvstore.execution.spec import KeySpec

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
