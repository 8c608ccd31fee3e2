"""The attributes of a machine's classes. No snapshot holds them, so a restart undoes what commands do to them."""

from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from copy import deepcopy
from dataclasses import fields, is_dataclass
from functools import cache
from typing import Final, NamedTuple, NewType, TypeAliasType, get_args, get_origin, get_type_hints
from zlib import crc32

from actors.machines.machine import Machine

type _Place = tuple[type, str]

_ABSENT: Final = object()
_UNCOPYABLE: Final = object()
"""Stands for a value such as a lock, or a metric that has one."""
_LARGE_CHARACTERS: Final = 10_000
_FIRST_CHECKS: Final = 8
_LATER_EVERY: Final = 64


class Sampling:
    """Thins out a check that has been costly several times, such as one that makes a request fill its cache again.

    The sample depends only on the request and the state, so a seed that runs alone makes the same checks, and more.
    """

    def __init__(self) -> None:
        self._costly: Final = Counter[object]()

    def skips(self, check: object, arguments: str, snapshot: str) -> bool:
        """Return True if `check` is to be left out for a request with these `arguments`, in this state."""
        return self._costly[check] >= _FIRST_CHECKS and crc32((arguments + snapshot).encode()) % _LATER_EVERY != 0

    def note_cost(self, check: object) -> None:
        """Count a costly run of `check`."""
        self._costly[check] += 1


class _Seen(NamedTuple):
    copy: object
    text: str

    @property
    def is_large(self) -> bool:
        return len(self.text) > _LARGE_CHARACTERS

    def matches(self, value: object) -> bool:
        with suppress(Exception):  # equality is much faster for a large table, but not every class defines it
            if value == self.copy:
                return True
        return repr(value) == self.text


class ClassAttributes:
    """Learns which class attributes the commands change, and can set those back for a while."""

    def __init__(self, machine: Machine) -> None:
        self._classes: Final = _classes(machine)
        self._seen: Final[dict[_Place, _Seen]] = {}
        self._initial: Final[dict[_Place, object]] = {}
        """The value that each changed attribute had before."""

    @property
    def changed(self) -> list[str]:
        """The names of the attributes that a command has changed, as in `Store.values`."""
        return [f"{cls.__name__}.{name}" for cls, name in self._initial]

    @contextmanager
    def watched(self, *, skips_large: bool) -> Iterator[None]:
        """Note what the block changes. A change outside it, such as a test's smaller limit, does not count."""
        before = self._unchanged()
        skipped = {place for place, seen in self._seen.items() if skips_large and seen.is_large}
        for place, value in before.items():
            if place not in skipped and (place not in self._seen or not self._seen[place].matches(value)):
                self._seen[place] = _Seen(_copy(value), repr(value))
        yield
        for place, value in self._unchanged().items():
            if place not in before:
                self._initial[place] = _ABSENT
            elif (
                place not in skipped and (seen := self._seen[place]).copy is not _UNCOPYABLE and not seen.matches(value)
            ):
                self._initial[place] = seen.copy

    @contextmanager
    def restarted(self) -> Iterator[None]:
        """Within the block, give the changed attributes their initial values."""
        current = {(cls, name): vars(cls).get(name, _ABSENT) for cls, name in self._initial}
        _assign({place: value if value is _ABSENT else deepcopy(value) for place, value in self._initial.items()})
        try:
            yield
        finally:
            _assign(current)

    def was_restart_costly(self) -> bool:
        """Within `restarted`, return True if an initial value is large, or a request has changed it again."""
        for (cls, name), initial in self._initial.items():
            value, seen = vars(cls).get(name, _ABSENT), None if initial is _ABSENT else self._seen[cls, name]
            if value is not _ABSENT if seen is None else seen.is_large or not seen.matches(value):
                return True
        return False

    def _unchanged(self) -> dict[_Place, object]:
        return {
            (cls, name): value
            for cls in self._classes
            for name, value in vars(cls).items()
            if not (name.startswith("__") or hasattr(value, "__get__") or (cls, name) in self._initial)
        }


@cache
def class_attributes(machine: Machine) -> ClassAttributes:
    """Return the one record for a machine, since its classes outlive each test."""
    return ClassAttributes(machine)


def _copy(value: object) -> object:
    with suppress(Exception):
        return deepcopy(value)
    return _UNCOPYABLE


def _assign(values: dict[_Place, object]) -> None:
    for (cls, name), value in values.items():
        if value is not _ABSENT:
            setattr(cls, name, value)
        elif name in vars(cls):
            delattr(cls, name)


def _classes(machine: Machine) -> list[type]:
    """Return the dataclasses of the state and requests, with their bases and subclasses."""
    hints: list[object] = [machine.cls, *(each.cls for each in machine.requests.values())]
    classes: list[type] = []
    for hint in hints:  # the list grows
        held = [get_origin(hint), *get_args(hint)]
        if isinstance(hint, TypeAliasType):
            held = [hint.__value__]
        elif isinstance(hint, NewType):
            held = [hint.__supertype__]
        elif isinstance(hint, type) and is_dataclass(hint):
            classes += *hint.__mro__[:-1], *hint.__subclasses__()
            types = get_type_hints(hint)
            held = [types[each.name] for each in fields(hint)]
        hints.extend(each for each in held if each not in hints)
    return list(dict.fromkeys(classes))
