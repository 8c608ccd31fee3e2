"""The search hints of the command model hold for every value."""

import itertools
from collections.abc import Hashable

import pytest

from linearizability import ANYTHING, ERROR, Commands, Request
from tests.linearizability.stores import Command

VALUES: tuple[Hashable, ...] = (None, b"a", b"1", b"7")
ANSWERS: tuple[Hashable, ...] = ("OK", None, "a", "1", 0, 1, 2, 8, ERROR)
COMMANDS: list[Command] = [
    ("GET", "x"),
    ("SET", "x", "a"),
    *[("SET", "x", "a", *options) for options in (["NX"], ["XX"], ["GET"], ["NX", "GET"], ["XX", "GET"])],
    ("GETSET", "x", "a"),
    ("APPEND", "x", "a"),
    ("INCR", "x"),
    ("DECRBY", "x", "6"),
    ("DEL", "x"),
    ("DEL", "x", "y"),
    ("EXISTS", "x"),
    ("EXISTS", "x", "y"),
    ("EXISTS", "x", "x", "y"),
]


@pytest.mark.parametrize("asked", COMMANDS, ids=" ".join)
def test_linearizability_search_hints_of_each_command_model_hold_for_every_value(asked: Command) -> None:
    for answered in ANSWERS:
        for returned_at in (1, None):
            request = Request(client="a", asked=asked, answered=answered, invoked_at=0, returned_at=returned_at)
            action = Commands().action(request)
            left: dict[tuple[int, Hashable], set[Hashable]] = {}
            for values in itertools.product((*VALUES, ANYTHING), repeat=len(action.keys)):
                after = action.step(values)
                for known in itertools.product(*[VALUES if value is ANYTHING else (value,) for value in values]):
                    exactly = action.step(known)
                    if exactly is None:
                        continue
                    assert after is not None, "what one value explains, ANYTHING explains"
                    assert all(told in {ANYTHING, value} for told, value in zip(after, exactly, strict=True))
                    assert exactly == known or not action.only_reads
                for place, value in enumerate(after or ()):
                    left.setdefault((place, values[place]), set()).add(value)
            assert all(len(each) == 1 for each in left.values()), "a key does not depend on the others"
