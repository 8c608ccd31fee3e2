"""The protection of what a rollback or restart must not change: an exception's values, loops and random numbers."""

import gc
import sys
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import suppress
from copy import copy, deepcopy
from operator import is_, length_hint
from random import Random
from types import ModuleType
from typing import Any, Final

from typed_raft.objects.values.exceptions import attributes_of_error

_VIEWS: Final = ({0: 0}.keys(), {0: 0}.values(), {0: 0}.items())
_FORWARD: Final = frozenset(type(iter(each)) for each in (*_VIEWS, {0}))
_BACKWARD: Final = frozenset(type(reversed(each)) for each in _VIEWS)


def global_generators(cls: type) -> list[Random]:
    """Return each `Random` in a variable of a module or of the class. One of them is behind `random.random`."""
    modules = [each for each in list(sys.modules.values()) if issubclass(type(each), ModuleType)]
    namespaces = [object.__getattribute__(each, "__dict__") for each in modules]  # `vars` would load a lazy module
    found = {}
    for namespace in *namespaces, *map(vars, cls.__mro__):
        for each in list(namespace.values()):
            if issubclass(type(each), Random):
                with suppress(NotImplementedError):  # as in `SystemRandom`
                    each.getstate()
                    found[id(each)] = each
    return list(found.values())


def detach_values(
    error: BaseException, handled: BaseException | None, kept: Mapping[int, object], changes: Callable[[Any], bool]
) -> None:
    """Give an exception and its causes copies of the values that a rollback is about to change.

    `handled` is the exception that the caller was handling already. The objects in `kept` are never copied. `changes`
    returns True if the rollback changes a part of a list of objects.
    """

    def detached(value: object) -> object:
        memo: dict[int, Any] = dict(kept)
        with suppress(Exception):  # not every value can be copied
            copied = deepcopy(value, memo)
            if changes(memo.get(id(memo), [])):  # the originals of all parts
                return copied
        return value

    for each in _chain_of(error, {id(None), id(handled)} - {id(error)}):
        args = tuple(map(detached, each.args))
        for name, value in ("args", args), *((name, detached(v)) for name, v in attributes_of_error(each).items()):
            with suppress(AttributeError):  # the members of a group are read-only, and are in the chain
                object.__setattr__(each, name, value)


def _chain_of(error: BaseException | None, seen: set[int]) -> Iterator[BaseException]:
    if error is not None and id(error) not in seen:
        seen.add(id(error))
        yield error
        for each in (
            error.__cause__,
            error.__context__,
            *(error.exceptions if isinstance(error, BaseExceptionGroup) else ()),
        ):
            yield from _chain_of(each, seen)


def has_displaced_loop(restored: Mapping[int, tuple[Collection[object], list[object], bool]]) -> bool:
    """Return True if a loop over a restored dict or set would now skip or repeat an element.

    Each collection is given by its identity, with its former order and with True if it was rebuilt. Python's iterators
    hold a position in a hash table, whose gaps cannot be restored. Only the garbage collector can find the iterators.
    """
    for loop in gc.get_referrers(*(collection for collection, _, _ in restored.values())):
        if (is_forward := type(loop) in _FORWARD) or type(loop) in _BACKWARD:
            collection, order, is_rebuilt = next(restored[id(e)] for e in gc.get_referents(loop) if id(e) in restored)
            if is_rebuilt and not is_forward:  # its position may lie outside the new table
                return True
            with suppress(RuntimeError):  # the caller itself has changed the size, and its loop raises that
                rest, count = list(copy(loop)), length_hint(loop)
                expected = order[len(order) - count :] if isinstance(collection, set) else rest
                if len(rest) != count or not all(map(is_, rest, expected)):
                    return True
    return False
