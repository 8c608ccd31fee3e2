"""All commands that there are: to add one is to add a row, and the function that it names."""

from typing import Final

from kvstore.commands.blocking import BLOCKING_LISTS, BLOCKING_SORTED_SETS
from kvstore.commands.hashes import HASHES
from kvstore.commands.keys import DATABASE_COMMANDS, KEYS
from kvstore.commands.lists import LISTS
from kvstore.commands.scripts import SCRIPTS
from kvstore.commands.server import CONNECTION, PUBSUB, SERVER, TRANSACTIONS
from kvstore.commands.sets import SETS
from kvstore.commands.sorted_sets import SORTED_SETS
from kvstore.commands.strings import STRINGS
from kvstore.execution.errors import Refusal, wrong_number
from kvstore.execution.spec import Command
from kvstore.resp.text import folded
from messages.call import Call

GROUPS: Final = {
    "string": STRINGS,
    "hash": HASHES,
    "list": (*BLOCKING_LISTS, *LISTS),
    "set": SETS,
    "sorted-set": (*BLOCKING_SORTED_SETS, *SORTED_SETS),
    "generic": KEYS,
    "server": (*DATABASE_COMMANDS, *SERVER),
    "connection": CONNECTION,
    "transactions": TRANSACTIONS,
    "pubsub": PUBSUB,
    "scripting": SCRIPTS,
}
COMMANDS: Final = {command.name: command for commands in GROUPS.values() for command in commands}

_SPELLINGS: Final = {spelling: command for name, command in COMMANDS.items() for spelling in (name, name.upper())}
"""Nearly all clients write them in one of these ways."""
_READING: Final = frozenset(
    spelling
    for spelling, command in _SPELLINGS.items()
    if not (command.is_for_log or command.subcommands or "write" in command.flags)
)
_QUOTED_MAX: Final = 128


def find(arguments: tuple[str, ...]) -> Command:
    """The command, or subcommand, that `arguments` call; `Refusal` when there is none, or it takes not so many."""
    command = _SPELLINGS.get(arguments[0]) or COMMANDS.get(folded(arguments[0]))
    if command is None:
        raise _unknown(arguments)
    if command.subcommands and len(arguments) > 1:
        command = _subcommand(command, arguments[1])
    if len(arguments) != command.arity and not command.takes(len(arguments)):
        raise wrong_number(command.name)
    return command


def may_change(call: Call) -> bool:
    """Whether a call is for the log; what is no command at all changes nothing."""
    if call.transaction is not None:
        return any(may_change(each) for each in call.transaction.calls if type(each) is Call)
    if call.arguments[0] in _READING:
        return False
    try:
        command = find(call.arguments)
    except Refusal:
        return False
    return command.is_for_log or "write" in command.flags


def _subcommand(command: Command, name: str) -> Command:
    wanted = f"{command.name}|{folded(name)}"
    for subcommand in command.subcommands:
        if subcommand.name == wanted:
            return subcommand
    raise Refusal(f"ERR unknown subcommand '{quoted(name)}'. Try {command.name.upper()} HELP.")


def _unknown(arguments: tuple[str, ...]) -> Refusal:
    """As Redis does, say how it begins: often it is data that was taken for a command."""
    beginning = ""
    for argument in arguments[1:]:
        if len(beginning) >= _QUOTED_MAX:
            break
        beginning += f"'{quoted(argument, _QUOTED_MAX - len(beginning))}' "
    return Refusal(f"ERR unknown command '{quoted(arguments[0])}', with args beginning with: {beginning}")


def quoted(text: str, length: int = _QUOTED_MAX) -> str:
    """The beginning of what a client has sent, as Redis puts it into errors."""
    return text[:length].partition("\0")[0]
