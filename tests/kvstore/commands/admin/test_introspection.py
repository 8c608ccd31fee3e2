"""COMMAND and its subcommands describe the commands as Redis does."""

import pytest

from kvstore.commands.admin.redis_names import REDIS_COMMANDS
from kvstore.commands.table import COMMANDS
from tests.kvstore.commands.reference import VERSION, Ours, Real, Reply, needs_redis, replies, request

pytestmark = pytest.mark.processes

SINCE_7_2 = {"client|setinfo", "client|no-touch"}
SINCE = {name: tuple(map(int, command.since.split(".")[:2])) for name, command in COMMANDS.items()}
OURS = {name for name in COMMANDS.keys() - REDIS_COMMANDS if SINCE[name] <= (7, 2)} | {"sentinel", "cluster", "role"}
"""Commands that a Redis server does not have, and those for failover, which are in `@connection` here."""
WITH_SCORE_SINCE_7_2 = {"zrank", "zrevrank"}
IN_SCRIPTS_SINCE_7_2 = {"blmove", "blpop", "brpop", "brpoplpush", "bzpopmax", "bzpopmin"}
BLOCKING_SINCE_8 = {"wait", "waitaof"}
DENYOOM_UNTIL_8 = {"hexpire", "hexpireat", "hpexpire", "hpexpireat"}
WITH_NOTES = {"eval", "eval_ro", "fcall", "fcall_ro", "getex", "set", "xadd"}
WITH_NOTES |= {"bitfield", "hgetex", "pfcount", "sort", "sort_ro"}
"""Commands whose keys Redis explains in a sentence."""


def described(server: Real | Ours, *words: str) -> Reply:
    [reply] = replies(server.ask(request("COMMAND", *words)))
    return reply


def in_any_order(reply: Reply) -> object:
    """Flags, categories and specifications of keys are sets."""
    kind, content = reply
    return (kind, sorted(map(repr, map(in_any_order, content)))) if kind == "*" else reply


def without_flag(description: tuple[Reply, ...], name: bytes) -> tuple[Reply, ...]:
    flags = tuple(flag for flag in description[2][1] if flag != ("+", name))
    return (*description[:2], ("*", flags), *description[3:])


def with_needed_release(name: str):
    """A test parameter for a command, marked with the first release of Redis that describes it as we do."""
    since = (8, 0) if name in BLOCKING_SINCE_8 else SINCE[name]
    return pytest.param(name, marks=[needs_redis(*since), pytest.mark.newer_redis] if since > (7, 2) else [])


@pytest.mark.parametrize("name", [with_needed_release(name) for name in sorted(COMMANDS.keys() - OURS)])
def test_command_info_matches_redis(real: Real, name: str) -> None:
    """Tips, which are for proxies, and subcommands, of which we have fewer, are not compared."""
    mine, theirs = (described(server, "INFO", name)[1][0][1] for server in (Ours(), real))
    if name in DENYOOM_UNTIL_8 and VERSION >= (8,):
        mine = without_flag(mine, b"denyoom")
    if name in WITH_SCORE_SINCE_7_2:
        theirs = (theirs[0], (":", b"-3"), *theirs[2:])
    if name in IN_SCRIPTS_SINCE_7_2:
        theirs = without_flag(theirs, b"noscript")
    assert [in_any_order(part) for part in mine[:7]] == [in_any_order(part) for part in theirs[:7]]
    if name not in WITH_NOTES:
        assert in_any_order(mine[8]) == in_any_order(theirs[8])


def test_subcommands_are_described_as_in_redis(real: Real) -> None:
    commands = [command for name, command in COMMANDS.items() if name not in OURS]
    names = [row.name for command in commands for row in command.subcommands if row.name not in SINCE_7_2]
    for name in names:
        mine, theirs = (described(server, "INFO", name)[1][0][1] for server in (Ours(), real))
        if name.startswith("command|getkeys") and VERSION < (7, 2):
            theirs = (theirs[0], (":", b"-3"), *theirs[2:])
        assert [in_any_order(part) for part in mine[:7]] == [in_any_order(part) for part in theirs[:7]], name


@pytest.mark.parametrize(
    "words",
    [
        *("COUNT x", "DOCS nothing", "GETKEYS get a", "GETKEYS mset a 1 b 2", "GETKEYS rename a b"),
        pytest.param("GETKEYS get", marks=needs_redis(7, 2)),
        *(
            "GETKEYS nothing a",
            "GETKEYS ping a",
            "GETKEYS sintercard 2 a b LIMIT 1",
            "GETKEYS sintercard 3 a b",
            "GETKEYS sintercard 0 a",
            "GETKEYS sinterstore a b c",
            "GETKEYS get a b",
            "GETKEYS eval x 2 a b c",
            "GETKEYS evalsha x 0 a",
            "GETKEYS eval x 2 a",
            "GETKEYS eval_ro x y",
            "GETKEYS lcs a b LEN",
            "GETKEYS bitop and a b c",
            "GETKEYS sort a BY store GET store LIMIT 0 1",
            "GETKEYS sort a STORE b store c",
            "GETKEYS sort_ro a GET b",
            "GETKEYS georadius a 0 0 1 km COUNT 1 STORE b",
            "GETKEYS georadiusbymember a store 1 km STOREDIST b",
            "GETKEYS object encoding a",
            "GETKEYSANDFLAGS set a b",
            "GETKEYSANDFLAGS set a b GET",
            "GETKEYSANDFLAGS lmove a b left left",
            "GETKEYSANDFLAGS ping a",
            "LIST x",
            "LIST FILTERBY MODULE x",
            "other",
            "INFO no",
        ),
    ],
)
def test_command_introspection_subcommands_reply_as_in_redis(real: Real, words: str) -> None:
    assert described(Ours(), *words.split()) == described(real, *words.split())


def test_help_lists_the_subcommands_of_each_container_command() -> None:
    for command in (each for each in COMMANDS.values() if each.subcommands):
        [(_, lines)] = replies(Ours().ask(request(command.name, "HELP")))
        listed = [f"{command.name}|{line.split()[0].decode().lower()}" for _, line in lines[1::2]]
        assert listed == [each.name for each in command.subcommands]
        assert f"{command.name}|help" in listed
