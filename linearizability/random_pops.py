"""Expansion of each SPOP whose reply was lost into all its possible outcomes.

The checker needs deterministic requests, but SPOP removes random members. So each possible outcome becomes a request of
its own. They share a token that can be used once, so at most one of them takes effect.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import combinations, product
from typing import Final

from linearizability.observed_values import text
from linearizability.requests import Request
from linearizability.sets import TAKES

DRAWN: Final = "DRAWN"
"""A pseudo-command, `("DRAWN", token, commands)`: execute `commands`, unless that token has already been used."""


def with_draws(history: Iterable[Request]) -> list[Request]:
    """Return the history with each unanswered SPOP, alone or in a transaction, replaced by its possible outcomes.

    Call this before `with_ends`. A transaction with SPOP must not set a TTL.
    """
    seen = list(history)
    members = sorted({member for request in seen for command in _commands(request) for member in _added(command)})
    return [each for number, request in enumerate(seen) for each in _possible(number, request, members)]


def _commands(request: Request) -> Iterator[tuple[bytes, ...]]:
    """Yield the commands of a request as bytes, with their names in upper case."""
    is_transaction = all(isinstance(each, tuple) for each in request.asked)
    for command in request.asked if is_transaction else (request.asked,):
        assert isinstance(command, tuple)
        name, *arguments = command
        yield text(name).upper(), *map(text, arguments)


def _added(command: Sequence[bytes]) -> Sequence[bytes]:
    return command[2:] if command[0] == b"SADD" else ()


def _possible(number: int, request: Request, members: Sequence[bytes]) -> Iterator[Request]:
    commands = tuple(_commands(request)) if request.returned_at is None else ()
    if not any(command[0] == b"SPOP" for command in commands):
        yield request
        return
    token = f"draw {number}"
    for done in product(*(tuple(_draws(command, members)) for command in commands)):
        yield replace(request, asked=(DRAWN, token, done))


def _draws(command: tuple[bytes, ...], members: Sequence[bytes]) -> Iterator[tuple[bytes, ...]]:
    """Yield one TAKES pseudo-command per set of members that an SPOP could remove; any other command unchanged."""
    if command[0] != b"SPOP":
        yield command
        return
    count = int(command[2]) if len(command) > 2 else 1
    for size in range(min(count, len(members)) + 1):
        for taken in combinations(members, size):
            yield TAKES, command[1], b"%d" % count, *taken
