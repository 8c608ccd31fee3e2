"""`COMMAND`, `ACL CAT` and `HELP`: replies that describe the command table to clients."""

from collections.abc import Collection, Iterable, Iterator
from functools import cache
from typing import Final

from kvstore.commands.admin.redis_names import REDIS_CATEGORIES
from kvstore.commands.expire import COMPARISONS
from kvstore.commands.table import COMMANDS, GROUPS
from kvstore.execution.errors import SYNTAX, CommandError
from kvstore.execution.glob import matcher
from kvstore.execution.key_specs import key_positions
from kvstore.execution.spec import Command, KeySpec
from protocol.resp import replies
from protocol.resp.replies import Protocol
from protocol.resp.text import ascii_lower

_FROM_FLAGS: Final = {"readonly": ("read",), "write": ("write",), "admin": ("admin", "dangerous")}
_FROM_GROUP: Final = {"generic": "keyspace", "server": "", "transactions": "transaction", "sorted-set": "sortedset"}
"""The ACL category of each command group whose category is not simply the group's name."""
_GROUP_OF: Final = {command.name: group for group, commands in GROUPS.items() for command in commands}


def count() -> str:
    """COMMAND COUNT: the number of top-level commands."""
    return replies.integer(len(COMMANDS))


def info(names: Collection[str], protocol: Protocol) -> str:
    """COMMAND INFO [name ...]: describe the named commands, or all commands if none is named."""
    found = [_named(name) for name in names] if names else list(COMMANDS.values())
    return replies.array([replies.null(protocol) if each is None else _info(each, protocol) for each in found])


def docs(names: Collection[str], protocol: Protocol) -> str:
    """COMMAND DOCS [name ...]: summarize the named commands, or all; unknown names are omitted."""
    found = [_named(name) for name in names] if names else COMMANDS.values()
    return replies.mapping([_doc(each, protocol) for each in found if each is not None], protocol)


def listed(filters: tuple[str, ...]) -> str:
    """COMMAND LIST [FILTERBY MODULE name | ACLCAT category | PATTERN pattern]."""
    everything = list(with_subcommands(COMMANDS.values()))
    match [ascii_lower(word) for word in filters]:
        case []:
            found = everything
        case ["filterby", "module", _]:
            found = []
        case ["filterby", "aclcat", category]:
            found = [command for command in everything if category in categories(command)]
        case ["filterby", "pattern", pattern]:
            matches = matcher(pattern)
            found = [command for command in everything if matches(command.name)]
        case _:
            raise CommandError(SYNTAX)
    return replies.array([replies.bulk(command.name) for command in found])


def category(named: tuple[str, ...]) -> str:
    """ACL CAT [category]: list the ACL categories, or the commands in one of them."""
    everything = list(with_subcommands(COMMANDS.values()))
    if not named:
        return replies.array(
            [replies.bulk(each) for each in sorted({c for one in everything for c in categories(one)})]
        )
    found = [command.name for command in everything if ascii_lower(named[0]) in categories(command)]
    if not found and ascii_lower(named[0]) not in REDIS_CATEGORIES:
        raise CommandError(f"ERR Unknown category '{named[0]}'")
    return replies.array([replies.bulk(name) for name in found])


def help_(name: str) -> str:
    """HELP of any command that has subcommands: list them with their arguments and summaries."""
    command = COMMANDS[ascii_lower(name)]
    lines = [f"{command.name.upper()} <subcommand> [<arg> [value] [opt] ...]. Subcommands are:"]
    for each in command.subcommands:
        usage = each.usage or ("" if each.arity == 2 else "...")
        lines += (f"{each.name.partition('|')[2].upper()} {usage}".rstrip(), f"    {each.summary}.")
    return replies.array([replies.simple(line) for line in lines])


def getkeys(call: tuple[str, ...]) -> str:
    """COMMAND GETKEYS name [argument ...]: extract the key arguments of a call."""
    return replies.array([replies.bulk(key) for key, _ in _keys_of(call)])


def getkeysandflags(call: tuple[str, ...], protocol: Protocol) -> str:
    """COMMAND GETKEYSANDFLAGS name [argument ...]: extract the keys of a call, each with its access flags."""
    return replies.array(
        [
            replies.array([replies.bulk(key), replies.unordered([replies.simple(flag) for flag in flags], protocol)])
            for key, flags in _keys_of(call)
        ]
    )


def _keys_of(call: tuple[str, ...]) -> list[tuple[str, list[str]]]:
    command = _named("|".join(call[:2])) or _named(call[0])
    if command is None:
        raise CommandError("ERR Invalid command specified")
    if all(keys.access == "not_key" for keys in command.keys):
        raise CommandError("ERR The command has no key arguments")
    if not command.takes(len(call)):
        raise CommandError("ERR Invalid number of arguments specified for command")
    found = [(call[at], key_access(command, keys, call)) for keys in command.keys for at in key_positions(keys, call)]
    if not found and "no_mandatory_keys" not in command.flags:
        raise CommandError("ERR Invalid arguments specified for command")
    return found


def key_access(command: Command, keys: KeySpec, call: tuple[str, ...]) -> list[str]:
    """Return a call's access flags for its keys. SET reads only with GET; BITFIELD writes only with SET or INCRBY."""
    if command.name == "set":
        words = set(map(ascii_lower, call[3:]))
        return ["RW", "access", "update"] if "get" in words else ["RW" if words & COMPARISONS else "OW", "update"]
    if command.name == "delex" and len(call) == 2:
        return ["RM", "delete"]
    if command.name == "bitfield" and {"set", "incrby"}.isdisjoint(map(ascii_lower, call[2:])):
        return ["RO", "access"]
    return [flag for flag in keys.access.split() if flag not in {"variable_flags", "incomplete"}]


def categories(command: Command) -> list[str]:
    """Return a command's ACL categories. A command that only has subcommands gets none from its command group."""
    flags, group = command.flags.split(), _FROM_GROUP.get(_group(command), _group(command))
    if command.name in {"sort", "sort_ro"}:  # the only generic commands outside `@keyspace`
        group = ""
    derived = [category for flag in flags for category in _FROM_FLAGS.get(flag, ()) if group != "scripting"]
    if command.name == "pubsub|help":  # unlike the HELP of other groups, in Redis
        group = ""
    speed = "fast" if "fast" in flags else "slow"
    return [*command.categories.split(), *(group.split() if flags else ()), *derived, speed]


def _group(command: Command) -> str:
    return _GROUP_OF[command.name.partition("|")[0]]


def _named(name: str) -> Command | None:
    """Look up a command by name, or a subcommand by `command|subcommand`."""
    wanted = ascii_lower(name)
    command = COMMANDS.get(wanted.partition("|")[0])
    return next((each for each in with_subcommands([command] if command else []) if each.name == wanted), None)


def with_subcommands(commands: Iterable[Command]) -> Iterator[Command]:
    """Yield each command, followed by its subcommands."""
    for command in commands:
        yield command
        yield from command.subcommands


@cache
def _info(command: Command, protocol: Protocol) -> str:
    def words(texts: Iterable[str]) -> str:
        return replies.unordered([replies.simple(text) for text in texts], protocol)

    ranges = [keys for keys in command.keys if not (keys.are_counted or keys.follow_streams or keys.find)]
    first = ranges[0].first if ranges else 0
    last = 0
    if ranges:
        last = ranges[-1].last + (0 if ranges[-1].last < 0 else ranges[-1].first)
    return replies.array(
        [
            replies.bulk(command.name),
            replies.integer(command.arity),
            words(command.flags.split()),
            replies.integer(first),
            replies.integer(last),
            replies.integer(ranges[0].step if ranges else 0),
            words(f"@{category}" for category in categories(command)),
            words([]),
            replies.unordered([_keys(keys, protocol) for keys in command.keys], protocol),
            replies.unordered([_info(subcommand, protocol) for subcommand in command.subcommands], protocol),
        ]
    )


def _keys(keys: KeySpec, protocol: Protocol) -> str:
    """Encode a key specification for `COMMAND INFO`: its access flags, `begin_search` and `find_keys`."""

    def spec(type_: str, **values: int | str) -> str:
        fields = [
            (replies.bulk(name), replies.bulk(value) if isinstance(value, str) else replies.integer(value))
            for name, value in values.items()
        ]
        pairs = [(replies.bulk("type"), replies.bulk(type_)), (replies.bulk("spec"), replies.mapping(fields, protocol))]
        return replies.mapping(pairs, protocol)

    begin = spec("index", index=keys.first)
    if keys.follow_streams:
        begin = spec("keyword", keyword="STREAMS", startfrom=keys.first)
        find = spec("range", lastkey=-1, keystep=1, limit=2)
    elif keys.are_counted:
        find = spec("keynum", keynumidx=0, firstkey=1, keystep=1)
    else:
        find = spec("range", lastkey=keys.last, keystep=keys.step, limit=0)
    if keys.keyword:
        begin = spec("keyword", keyword=keys.keyword, startfrom=keys.first)
    elif keys.find is not None:
        begin = find = spec("unknown")
    flags = replies.unordered([replies.simple(flag) for flag in keys.access.split()], protocol)
    return replies.mapping(
        [
            (replies.bulk("flags"), flags),
            (replies.bulk("begin_search"), begin),
            (replies.bulk("find_keys"), find),
        ],
        protocol,
    )


@cache
def _doc(command: Command, protocol: Protocol) -> tuple[str, str]:
    fields = {"summary": command.summary, "since": command.since, "group": _group(command)}
    pairs = [(replies.bulk(name), replies.bulk(text)) for name, text in fields.items()]
    if command.subcommands:
        inner = [_doc(subcommand, protocol) for subcommand in command.subcommands]
        pairs.append((replies.bulk("subcommands"), replies.mapping(inner, protocol)))
    return replies.bulk(command.name), replies.mapping(pairs, protocol)
