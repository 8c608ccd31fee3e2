"""The simple commands, which gateways and the leader handle in batches, and the limits of such a batch.

Each request keeps its own number and reply, so that one client's error or long reply cannot affect the others.

Batches pay off because a node spends most of its time on the overhead of each request. For the same reason, the proxy's
clients share connections.
"""

from typing import Final

from kvstore.commands.hashes import HASHES
from kvstore.commands.sets import SETS
from kvstore.commands.strings import STRINGS
from kvstore.commands.table import COMMANDS
from kvstore.execution.spec import Command

BATCH_COMMANDS_MAX: Final = 500
"""Maximum number of commands in a batch, so that other clients get their turn and write replies fit into the log."""

CHARACTERS_MAX: Final = 500_000
"""Size of a batch's arguments, in characters, beyond which no further command is added."""

_KEY_COMMANDS: Final = frozenset({"del", "unlink", "persist", "expire", "pexpire", "expireat", "pexpireat"})


def _is_simple(command: Command) -> bool:
    """Return True if the command is fast and cannot unblock other clients, which must be served between two
    commands.
    """
    if command.run is None or command.subcommands or command.may_write:
        return False
    is_quick = "fast" in command.flags and ("readonly" in command.flags or command in (*HASHES, *SETS))
    return is_quick or command in STRINGS or command.name in _KEY_COMMANDS


SIMPLE: Final = {
    spelling: command
    for command in COMMANDS.values()
    if _is_simple(command)
    for spelling in (command.name, command.name.upper())
}
