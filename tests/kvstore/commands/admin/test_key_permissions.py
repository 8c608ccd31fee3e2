"""The compiled key permissions agree with a direct reading of the rules, for every command."""

from random import Random

import pytest

from kvstore.commands.admin.introspection import key_access, with_subcommands
from kvstore.commands.admin.permissions import Permissions
from kvstore.commands.table import COMMANDS
from kvstore.execution.errors import AccessDeniedError
from kvstore.execution.glob import matcher
from kvstore.execution.key_specs import key_positions
from tests.sizes import sized

PATTERNS = ("a*", "a1", "*1", "[ab]?", "b*", "\\a*", "?", "*e*")
WORDS = ("a1", "a2", "b1", "c", "1", "2", "GET", "SET", "IFEQ", "STORE", "STREAMS")


def first_denied(rules, command, call):
    for keys in command.keys:
        flags = set(key_access(command, keys, call))
        needed = {"R"} if "access" in flags else set()
        needed |= {"W"} if flags & {"update", "insert", "delete"} else set()
        for key in (call[at] for at in key_positions(keys, call)):
            granted = {each for access, pattern in rules if matcher(pattern)(key) for each in access}
            if not (granted and granted >= needed):
                return key
    return None


@pytest.mark.parametrize("seed", range(sized(100)))
def test_first_key_without_the_needed_access_is_denied(seed):
    random = Random(seed)
    rules = [(random.choice(["R", "W", "RW"]), each) for each in random.sample(PATTERNS, random.randint(0, 5))]
    words = [f"{'' if access == 'RW' else '%' + access}~{pattern}" for access, pattern in rules]
    permissions = Permissions(" ".join(["on", *words, "&*", "+@all"]))
    for command in (each for each in with_subcommands(COMMANDS.values()) if each.keys):
        for _ in range(60 if "variable_flags" in command.keys[0].access else 3):
            name, count = command.name.split("|"), abs(command.arity) + random.randint(0, 3) * (command.arity < 0)
            call, denied = (*name, *random.choices(WORDS, k=count - len(name))), None
            try:
                permissions.check(command, call)
            except AccessDeniedError as error:
                denied = error.subject
            assert denied == first_denied(rules, command, call), call
