"""The comparison with Redis generates every option that the server's own `COMMAND DOCS` lists."""

from collections.abc import Iterable, Iterator
from itertools import islice
from random import Random
from typing import Any

import pytest
from hypothesis import strategies as st
from hypothesis.control import BuildContext
from hypothesis.internal.conjecture.data import ConjectureData

from kvstore.commands.admin.introspection import with_subcommands
from kvstore.commands.table import COMMANDS
from tests.kvstore.commands import strategies, strategies_collections, strategies_derived
from tests.kvstore.commands.reference import VERSION, Real, Reply, replies, request
from tests.kvstore.commands.strategies_blocking import WAITING
from tests.kvstore.commands.strategies_functions import FUNCTION_COMMANDS
from tests.kvstore.commands.strategies_hash_expiry import FIELD_TTLS
from tests.kvstore.commands.strategies_lists import LISTS
from tests.kvstore.commands.strategies_server import SERVER_OPTIONS
from tests.kvstore.commands.strategies_sorted_sets import BY_NAME, SORTED_SETS
from tests.kvstore.commands.strategies_streams import stream_command

pytestmark = [pytest.mark.processes, pytest.mark.sweep]

STRATEGIES = (
    *(strategies.DATA, strategies.ENDS, strategies.TOGETHER, strategies_collections.COLLECTIONS),
    *(LISTS, SORTED_SETS, BY_NAME, *strategies_derived.GROUPS.values()),
    *(WAITING, FUNCTION_COMMANDS, FIELD_TTLS, SERVER_OPTIONS),
    st.randoms(use_true_random=True).map(lambda random: [stream_command(random) for _ in range(20)]),
)
"""The strategies whose commands are compared with Redis. Each yields a command or a list of them."""
EXEMPT = {
    "bgsave SCHEDULE": "Redis would fork and write a file, and its reply depends on whether it is doing so already",
    "client|reply OFF": "the comparison needs a reply to each command",
    "client|reply SKIP": "the comparison needs a reply to each command",
    **dict.fromkeys(
        (
            *(
                f"client|tracking {word}"
                for word in ["ON", "OFF", "BCAST", "NOLOOP", "OPTIN", "OPTOUT", "PREFIX", "REDIRECT"]
            ),
            *("client|caching YES", "client|caching NO"),
        ),
        "it takes several clients: see tests/kvstore/connections/tracking/test_side_by_side.py",
    ),
    "xadd *": "the ID depends on each server's clock",
}
"""The options that need not be generated, with the reason."""
COMMANDS_PER_ROUND = 200
ROUNDS_MAX = 100
SEARCH_ROUNDS = 3
"""The number of rounds in which all strategies are sampled to find a command that none has generated yet."""
IMPLEMENTED = {command.name for command in with_subcommands(COMMANDS.values())}

Option = tuple[str, str]
"""The name of a command or subcommand, and one of its keywords in upper case."""


def fields(reply: Reply) -> dict[str, Any]:
    """A RESP2 map, by name."""
    parts = reply[1]
    return {name.decode(): value for (_, name), value in zip(parts[::2], parts[1::2], strict=True)}


def tokens(described: dict[str, Any]) -> Iterator[str]:
    """The keywords in the description of a command or of an argument."""
    if "token" in described:
        yield described["token"][1].decode().upper()
    for argument in described.get("arguments", ("*", ()))[1]:
        yield from tokens(fields(argument))


def documented(commands: Reply) -> Iterator[Option]:
    """The options of the commands that both servers have."""
    for name, description in fields(commands).items():
        described = fields(description)
        if name in IMPLEMENTED:
            yield from ((name, token) for token in tokens(described))
            yield from documented(described.get("subcommands", ("*", ())))


def options_in(calls: Iterable[tuple[str, ...]]) -> Iterator[Option]:
    """Each word of these commands, their name included, with the name of its command."""
    for words in calls:
        subcommand = "|".join(words[:2]).lower()
        name = subcommand if subcommand in IMPLEMENTED else words[0].lower()
        yield from ((name, word.upper()) for word in words)


def sample(strategy: st.SearchStrategy, random: Random) -> Iterator[tuple[str, ...]]:
    """Endless commands from independent draws. `given` is far slower, and prefers variations of earlier examples."""
    while True:
        data = ConjectureData(random=random)
        with BuildContext(data, wrapped_test=sample):
            drawn = data.draw(strategy)
        yield from drawn if isinstance(drawn, list) else [drawn]


@pytest.mark.skipif(VERSION > (7, 2), reason="newer servers have options that Redis 7.2 lacks")
def test_differential_test_against_redis_generates_every_documented_command_option(real: Real) -> None:
    """Each strategy is sampled until the commands that it generates lack no option."""
    docs = (replies(real.ask(request("COMMAND", "DOCS", name)))[0] for name in COMMANDS)
    options = {option for each in docs for option in documented(each)}
    assert {("set", "KEEPTTL"), ("xgroup|create", "MKSTREAM")} <= options
    missing = {option for option in options if " ".join(option) not in EXEMPT}
    random = Random(1)
    commands_of: list[set[str]] = [set() for _ in STRATEGIES]
    for number in range(ROUNDS_MAX):
        wanted = {name for name, _ in missing}
        is_any_unseen = number < SEARCH_ROUNDS and bool(wanted.difference(*commands_of))
        for strategy, commands in zip(STRATEGIES, commands_of, strict=True):
            if is_any_unseen or wanted & commands:
                found = set(options_in(islice(sample(strategy, random), COMMANDS_PER_ROUND)))
                commands.update(name for name, _ in found)
                missing -= found
    assert not missing, "never generated: " + ", ".join(sorted(map(" ".join, missing)))
