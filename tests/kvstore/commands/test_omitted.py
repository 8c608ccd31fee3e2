"""Every command of Redis 7.2 is either implemented, or refused with a reason."""

import pytest

from kvstore.commands.admin.introspection import with_subcommands
from kvstore.commands.admin.redis_names import REDIS_COMMANDS
from kvstore.commands.table import COMMANDS, REASONS
from tests.kvstore.commands.reference import Ours, Real, replies, request

IMPLEMENTED = {command.name for command in with_subcommands(COMMANDS.values())}


def test_every_command_of_redis_is_implemented_or_refused_with_a_reason() -> None:
    ours = Ours()
    unexplained = [
        name
        for name in sorted(REDIS_COMMANDS - IMPLEMENTED)
        if b" is not supported: " not in ours.ask(request(*name.split("|")))
    ]
    assert unexplained == []


def test_only_unimplemented_redis_commands_have_an_omission_reason() -> None:
    assert REASONS.keys() <= (REDIS_COMMANDS | {"sentinel|failover"}) - IMPLEMENTED


@pytest.mark.processes
def test_list_of_redis_command_names_is_complete_up_to_7_2(real: Real) -> None:
    [(_, names)] = replies(real.ask(request("COMMAND", "LIST")))
    if ("$", b"hexpire") in names:
        pytest.skip("needs a Redis older than 7.4")
    assert {name.decode() for _, name in names} <= REDIS_COMMANDS
