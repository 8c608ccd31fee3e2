"""The checker's model of Redis' set commands. It shares no code with the store that it checks."""

from collections.abc import Callable, Sequence
from typing import Final, TypeAlias

from linearizability.matchers import AllOf, SomeOf

Members: TypeAlias = set[bytes]

TAKES: Final = b"TAKES"
"""A pseudo-command, `("TAKES", key, count, member, ...)`: one possible outcome of an SPOP whose reply was lost."""
IMPOSSIBLE: Final = object()
"""The expected reply of a TAKES whose members SPOP could not have picked. It matches no reply."""


def _sadd(members: Members, arguments: Sequence[bytes]) -> object:
    new = set(arguments) - members
    members |= new
    return len(new)


def _srem(members: Members, arguments: Sequence[bytes]) -> object:
    gone = members.intersection(arguments)
    members -= gone
    return len(gone)


def _takes(members: Members, arguments: Sequence[bytes]) -> object:
    count, *taken = arguments
    if len(taken) != min(int(count), len(members)) or not members.issuperset(taken):
        return IMPOSSIBLE
    members.difference_update(taken)
    return None


def _some(members: Members, arguments: Sequence[bytes]) -> object:
    return SomeOf(parts=tuple(members), count=int(arguments[0]) if arguments else None)


ON_SETS: Final[dict[bytes, Callable[[Members, Sequence[bytes]], object]]] = {
    b"SADD": _sadd,
    b"SREM": _srem,
    b"SISMEMBER": lambda members, arguments: int(arguments[0] in members),
    b"SMISMEMBER": lambda members, arguments: tuple(int(each in members) for each in arguments),
    b"SMEMBERS": lambda members, _: AllOf(parts=tuple(members)),
    b"SCARD": lambda members, _: len(members),
    b"SRANDMEMBER": _some,
    b"SPOP": _some,
    b"SSCAN": lambda members, _: AllOf(parts=tuple(members)),
    TAKES: _takes,
}
"""Set command models by name. Each updates the set in place, and returns the expected reply or a matcher.

For SPOP, the caller removes the members that the received reply lists.
"""

COMBINED: Final[dict[bytes, Callable[..., Members]]] = {
    b"SINTER": set.intersection,
    b"SUNION": set.union,
    b"SDIFF": set.difference,
}
STORED: Final = {name + b"STORE": combine for name, combine in COMBINED.items()}
CHANGE_SETS: Final = frozenset({b"SADD", b"SREM", b"SPOP", TAKES, b"SMOVE", *STORED})
