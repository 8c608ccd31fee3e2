"""The command table: collects the rows that each command module declares, and looks up commands by name."""

from typing import Final

from msgspec import UNSET

from kvstore.commands.admin.acl_users import ACL
from kvstore.commands.admin.diagnostics import DIAGNOSTICS
from kvstore.commands.admin.replicas import WAIT_COMMANDS
from kvstore.commands.admin.server import CONNECTION, PUBSUB, SERVER
from kvstore.commands.bitmaps import BITMAPS
from kvstore.commands.blocking import BLOCKING_LISTS, BLOCKING_SORTED_SETS
from kvstore.commands.dump import DUMP
from kvstore.commands.expire import EXPIRY
from kvstore.commands.geo import GEO
from kvstore.commands.hash_expiry import HASH_EXPIRY
from kvstore.commands.hashes import HASHES
from kvstore.commands.hyperloglog import HYPERLOGLOG
from kvstore.commands.keys import DATABASE_COMMANDS, KEYS
from kvstore.commands.lists import LISTS
from kvstore.commands.scripting.functions import FUNCTIONS
from kvstore.commands.scripting.objects import OBJECT_CALLS
from kvstore.commands.scripting.scripts import SCRIPTS
from kvstore.commands.sessions.lifecycle import SESSION_COMMAND
from kvstore.commands.sets import SETS
from kvstore.commands.sort import SORT
from kvstore.commands.sorted_sets import SORTED_SETS
from kvstore.commands.streams.entries import ENTRY_COMMANDS
from kvstore.commands.streams.groups import XGROUP
from kvstore.commands.streams.info import XINFO
from kvstore.commands.streams.pending import PENDING_COMMANDS
from kvstore.commands.streams.reading import READ_COMMANDS
from kvstore.commands.strings import STRINGS
from kvstore.commands.transactions import TRANSACTIONS
from kvstore.execution.errors import CommandError, wrong_arity
from kvstore.execution.spec import Command
from messages.kvstore.call import Call
from protocol.resp.text import ascii_lower

GROUPS: Final = {
    "string": STRINGS,
    "hash": tuple(sorted((*HASHES, *HASH_EXPIRY), key=lambda command: command.name)),
    "list": (*BLOCKING_LISTS, *LISTS),
    "set": SETS,
    "sorted-set": (*BLOCKING_SORTED_SETS, *SORTED_SETS),
    "stream": (*ENTRY_COMMANDS, *READ_COMMANDS, XGROUP, *PENDING_COMMANDS, XINFO),
    "bitmap": BITMAPS,
    "hyperloglog": HYPERLOGLOG,
    "geo": GEO,
    "generic": tuple(sorted((*KEYS, *EXPIRY, *SORT, *DUMP), key=lambda command: command.name)),
    "server": (*DATABASE_COMMANDS, *ACL, *DIAGNOSTICS, *SERVER),
    "connection": (*CONNECTION, SESSION_COMMAND, *WAIT_COMMANDS),
    "transactions": TRANSACTIONS,
    "pubsub": PUBSUB,
    "scripting": (*SCRIPTS, *FUNCTIONS, *OBJECT_CALLS),
}
COMMANDS: Final = {command.name: command for commands in GROUPS.values() for command in commands}

_SPELLINGS: Final = {spelling: command for name, command in COMMANDS.items() for spelling in (name, name.upper())}
"""Commands by lower-case and upper-case name: a fast path for the spellings that nearly all clients use."""
_READING: Final = frozenset(
    spelling
    for spelling, command in _SPELLINGS.items()
    if not (command.may_write or command.subcommands or "write" in command.flags)
)
_LUA: Final = (*SCRIPTS, *FUNCTIONS)
_QUOTED_MAX: Final = 128

OMITTED: Final = {
    "nodes replicate by Raft; use `typed-raft start --join` to add one": "psync replicaof slaveof",
    "the leader is elected; use `typed-raft transfer` to choose another": "failover cluster|failover sentinel|failover",
    "there is one shard with all slots, and `typed-raft` manages its members": (
        "cluster|addslots cluster|addslotsrange cluster|bumpepoch cluster|count-failure-reports cluster|delslots "
        "cluster|delslotsrange cluster|flushslots cluster|forget cluster|links cluster|meet cluster|myshardid "
        "cluster|replicas cluster|replicate cluster|reset cluster|saveconfig cluster|set-config-epoch cluster|setslot "
        "cluster|slaves"
    ),
    "keys are not indexed by slot; use SCAN": "cluster|countkeysinslot cluster|getkeysinslot",
    "a move between servers cannot be atomic; use DUMP and RESTORE": "migrate",
    "pausing one node would not stop writes through the others": "client|pause client|unpause",
    "send SIGTERM, which transfers leadership first": "shutdown",
    "the log is compacted automatically": "bgrewriteaof",
    "users are stored in the replicated log, not in a file": "acl|load acl|save",
    "a node never writes its configuration file": "config|rewrite",
    "scripts are aborted at `--script-time-limit`": "script|kill",
    "a debugger would stall the leader": "script|debug",
    "reads are not logged, so the time of a key's last use is unknown": "object|idletime",
    "use SLOWLOG, INFO COMMANDSTATS or the histograms of `--metrics`": "latency",
    "it depends on the internals of Redis": (
        "debug lolwut memory|doctor memory|malloc-stats memory|purge module pfdebug pfselftest"
    ),
}
"""The names of the commands, by reason. A command's name covers all its subcommands."""

REASONS: Final = {name: reason for reason, names in OMITTED.items() for name in names.split()}


def find(arguments: tuple[str, ...]) -> Command:
    """Look up the command or subcommand of a call. Raise `CommandError` if it is unknown or the arity is wrong."""
    command = _SPELLINGS.get(arguments[0]) or COMMANDS.get(ascii_lower(arguments[0]))
    if command is None:
        raise _omitted(ascii_lower(arguments[0])) or _unknown(arguments)
    if command.subcommands and len(arguments) > 1:
        command = _subcommand(command, arguments[1])
    if len(arguments) != abs(command.arity) and not command.takes(len(arguments)):
        raise wrong_arity(command.name)
    return command


def may_change(call: Call) -> bool:
    """Return True if a call may write, and so must go through the log. An invalid call never writes."""
    if call.session is not UNSET:
        return True
    if call.transaction is not None:
        return any(may_change(each) for each in call.transaction.calls if type(each) is Call)
    if call.arguments[0] in _READING:
        return False
    try:
        command = find(call.arguments)
    except CommandError:
        return False
    return command.may_write or "write" in command.flags


def uses_lua(call: Call) -> bool:
    """Return True if a call may compile or run a script."""
    if call.transaction is not None:
        return any(uses_lua(each) for each in call.transaction.calls if type(each) is Call)
    return COMMANDS.get(ascii_lower(call.arguments[0])) in _LUA


def _subcommand(command: Command, name: str) -> Command:
    wanted = f"{command.name}|{ascii_lower(name)}"
    for subcommand in command.subcommands:
        if subcommand.name == wanted:
            return subcommand
    raise _omitted(wanted) or CommandError(f"ERR unknown subcommand '{quoted(name)}'. Try {command.name.upper()} HELP.")


def _omitted(name: str) -> CommandError | None:
    """Return the error for a command of Redis that is left out on purpose; None for any other name."""
    reason = REASONS.get(name)
    return None if reason is None else CommandError(f"ERR {name.replace('|', ' ').upper()} is not supported: {reason}")


def _unknown(arguments: tuple[str, ...]) -> CommandError:
    """Return the error for an unknown command. Like Redis, quote its first arguments: it is often misframed data."""
    beginning = ""
    for argument in arguments[1:]:
        if len(beginning) >= _QUOTED_MAX:
            break
        beginning += f"'{quoted(argument, _QUOTED_MAX - len(beginning))}' "
    return CommandError(f"ERR unknown command '{quoted(arguments[0])}', with args beginning with: {beginning}")


def quoted(text: str, length: int = _QUOTED_MAX) -> str:
    """Truncate a client's argument for an error message as Redis does: to `length` characters or the first NUL."""
    return text[:length].partition("\0")[0]
