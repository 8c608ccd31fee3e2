"""Handlers of MONITOR, and of the CLIENT subcommands that list, close and unblock this node's connections."""

from collections.abc import Mapping
from typing import Final

from kvstore.commands.sessions.lifecycle import SESSION_SUBCOMMANDS
from kvstore.commands.table import find
from kvstore.commands.transactions import NOT_QUEUED
from kvstore.connections.connection import Connection, client_line
from kvstore.execution.errors import SYNTAX, CommandError, parse_integer
from kvstore.execution.spec import Command
from protocol.resp import replies
from protocol.resp.replies import OK
from protocol.resp.text import ascii_lower, integer

_TYPES: Final = frozenset({"normal", "master", "replica", "slave", "pubsub"})


def client_list(connection: Connection, arguments: tuple[str, ...]) -> str:
    """Handle CLIENT LIST [TYPE type | ID id [id ...]]."""
    clients = _all_clients(connection)
    match [ascii_lower(argument) for argument in arguments[2:]]:
        case []:
            found = list(clients.values())
        case ["type", _]:
            type_ = _parse_type(arguments[3])
            found = [fields for fields in clients.values() if _type_of(fields) == type_]
        case ["id", *ids] if ids:
            numbers = dict.fromkeys(_parse_id(each, "ERR Invalid client ID") for each in ids)
            found = [clients[number] for number in numbers if number in clients]
        case _:
            raise CommandError(SYNTAX)
    return replies.verbatim("".join(map(client_line, found)), connection.protocol)


def client_kill(connection: Connection, arguments: tuple[str, ...]) -> str:
    """Handle CLIENT KILL address, and CLIENT KILL with the filters ID, ADDR, LADDR, USER, TYPE, MAXAGE and SKIPME."""
    has_filters = len(arguments) > 3
    wanted, skips_me = _kill_filters(connection, arguments[2:]) if has_filters else ({"addr": arguments[2]}, False)
    age_min_s = int(str(wanted.pop("age", 0)))
    victims = [
        number
        for number, fields in _all_clients(connection).items()
        if wanted.items() <= {**fields, "type": _type_of(fields)}.items()
        and int(str(fields["age"])) >= age_min_s
        and not (skips_me and number == connection.id)
    ]
    for number in victims:
        connection.clients.kill(number)
    if not has_filters and not victims:
        raise CommandError("ERR No such client")
    return replies.integer(len(victims)) if has_filters else OK


def _kill_filters(connection: Connection, words: tuple[str, ...]) -> tuple[dict[str, object], bool]:
    """Parse the filters of CLIENT KILL into the field values that a client must have, and the value of SKIPME.

    The value for `age` is a minimum.
    """
    if len(words) % 2:
        raise CommandError(SYNTAX)
    wanted: dict[str, object] = {}
    skips_me = True
    for name, value in zip(map(ascii_lower, words[::2]), words[1::2], strict=True):
        match name:
            case "id":
                wanted[name] = _parse_id(value, "ERR client-id should be greater than 0")
            case "type":
                wanted[name] = _parse_type(value)
            case "maxage":
                wanted["age"] = _parse_age(value)
            case "user" if not connection.users.has(value):
                raise CommandError(f"ERR No such user '{value}'")
            case "addr" | "laddr" | "user":
                wanted[name] = value
            case "skipme" if ascii_lower(value) in {"yes", "no"}:
                skips_me = ascii_lower(value) == "yes"
            case _:
                raise CommandError(SYNTAX)
    return wanted, skips_me


def client_unblock(connection: Connection, arguments: tuple[str, ...]) -> str:
    """Handle CLIENT UNBLOCK id [TIMEOUT | ERROR]. A request that the leader has just served keeps its result."""
    if len(arguments) > 4:
        raise CommandError(
            f"ERR unknown subcommand or wrong number of arguments for '{arguments[1]}'. Try CLIENT HELP."
        )
    how = ascii_lower(arguments[3]) if len(arguments) == 4 else "timeout"
    if how not in {"timeout", "error"}:
        raise CommandError("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR")
    return replies.integer(int(connection.clients.unblock(parse_integer(arguments[2]), with_error=how == "error")))


def client_reply(connection: Connection, arguments: tuple[str, ...]) -> str:
    """Handle CLIENT REPLY ON | OFF | SKIP. Only ON has a reply."""
    match ascii_lower(arguments[2]):
        case "on":
            connection.reply_mode = "on"
            return OK
        case "off":
            connection.reply_mode = "off"
        case "skip":
            connection.reply_mode = "off" if connection.reply_mode == "off" else "skip"
        case _:
            raise CommandError(SYNTAX)
    return ""


def monitor(connection: Connection, arguments: tuple[str, ...]) -> str:  # noqa: ARG001 - handler signature
    """Handle MONITOR: send this client the commands of this node's clients from now on."""
    if connection.id in connection.clients.monitors:
        return ""
    connection.clients.monitors[connection.id] = None
    return OK


def _all_clients(connection: Connection) -> dict[int, Mapping[str, object]]:
    clients = connection.clients.by_id
    return {number: fields for number, client in clients.items() if (fields := client.client_fields())}


def _type_of(fields: Mapping[str, object]) -> str:
    return "pubsub" if "P" in str(fields["flags"]) else "normal"


def _parse_type(text: str) -> str:
    if ascii_lower(text) not in _TYPES:
        raise CommandError(f"ERR Unknown client type '{text}'")
    return ascii_lower(text)


def _parse_id(text: str, error: str) -> int:
    number = integer(text)
    if number is None or number < 1:
        raise CommandError(error)
    return number


def _parse_age(text: str) -> int:
    if integer(text) is None:
        raise CommandError("ERR maxage is not an integer or out of range")
    return _parse_id(text, "ERR maxage should be greater than 0")


def show_to_monitors(connection: Connection, command: Command, arguments: tuple[str, ...]) -> None:
    """Show a starting command to the monitors, unless it is administrative. Queued commands are shown at EXEC."""
    if command.name == "exec" and not connection.is_aborted:
        for queued in connection.queue or ():
            if "admin" not in find(queued).flags:
                connection.feed_monitors(queued)
    is_hidden = "admin" in command.flags or command.name in SESSION_SUBCOMMANDS
    if not is_hidden and (connection.queue is None or command.name in NOT_QUEUED):
        connection.feed_monitors(arguments)
