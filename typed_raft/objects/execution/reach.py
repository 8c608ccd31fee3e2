"""The global variables and the generators of random numbers that the code of a class can reach.

The search follows the names that the code uses, through the application's functions, classes and modules. It does not
enter the code of the standard library or of other installed packages.
"""

import gc
import inspect
import random
import sys
import weakref
from collections.abc import Callable, Iterator, Mapping
from contextvars import ContextVar
from enum import Enum
from functools import cache
from itertools import count
from logging import Logger
from numbers import Number
from random import Random
from types import CellType, CodeType, FunctionType, ModuleType, NoneType
from typing import Any, Final

from typed_raft.objects.values.shapes import types_in
from typed_raft.objects.versions.schema import Schema

_MUTABLE: Final = (dict, list, set)
_SHARED_GENERATOR: Final = inspect.getattr_static(random, "getstate").__self__
_SEARCH_SIZE: Final = 10_000
"""The number of objects after which the search for generators ends."""


class Reach:
    """The variables that the methods of a class can use: those of modules, of classes and of closures."""

    def __init__(self, cls: type, schema: Schema) -> None:
        self._package: Final = cls.__module__.partition(".")[0]
        self._seen: Final[dict[int, object]] = {}
        """The modules, classes and code objects that the search has met."""
        self._names: Final[set[str]] = set()
        self._namespaces: Final[dict[int, Mapping[str, object]]] = {}
        self._held: Final[list[object]] = []
        """The closure variables, default values and caches of methods."""
        codecs = [each for method in schema.methods.values() for each in method.parameters.values()]
        types = [each for codec in codecs for each in types_in(codec.type)]
        types += [each for field in schema.fields.values() for each in field.types]
        self.objects_in([cls, *(each.cls for _, each in types), *(each.factory for each in schema.fields.values())])

    def generators(self) -> list[Random]:
        """Return the generator behind the functions of `random`, and the instances of `Random` in the variables."""
        numbers = count()
        found = [_SHARED_GENERATOR, *self.objects(lambda _: next(numbers) >= _SEARCH_SIZE)]
        generators = {id(each): each for each in found if issubclass(type(each), Random)}
        return [each for each in generators.values() if _has_state(each)]

    def objects(self, skips: Callable[[Any], bool] = lambda _: False) -> list[Any]:
        """Return the objects that the variables hold now, at every depth, except those in which `skips` is True."""
        while True:
            size = len(self._seen)
            values = [space.get(name) for space in self._namespaces.values() for name in self._names & space.keys()]
            found = self.objects_in([*values, *self._held], skips)
            if len(self._seen) == size:  # otherwise there is more code, with variables of its own
                return found

    def objects_in(self, values: list[Any], skips: Callable[[Any], bool] = lambda _: False) -> list[Any]:
        """Return the objects in some values, at every depth, and add their code to the search."""
        found: dict[int, object] = {}
        while values:
            classes = set(filter(_may_hold_values, set(map(type, values))))
            level, values = [each for each in values if type(each) in classes] if classes else [], []
            for each in level:
                if id(each) in found or id(each) in self._seen:
                    continue
                if issubclass(type(each), type | ModuleType):
                    self._add_namespace(each)
                elif not skips(each):
                    found[id(each)] = each
                    values += self._parts_of(each)
        return list(found.values())

    def _parts_of(self, value: Any) -> list[object]:  # noqa: ANN401  # any object
        cls = type(value)
        if cls is FunctionType:
            if value.__name__ == "__annotate__":  # since Python 3.14, it holds the whole namespace of its class
                return []
            self._add_code(value.__code__, value.__globals__)
            defaults = *(value.__defaults__ or ()), *(value.__kwdefaults__ or {}).values()
            return [*(value.__closure__ or ()), *defaults, *vars(value).values()]
        if cls is ContextVar:
            return [value.get(None)]
        if issubclass(cls, weakref.ref):
            return [weakref.ref.__call__(value)]
        if issubclass(cls, Enum):
            return [cls]
        return gc.get_referents(value)

    def _add_code(self, code: CodeType, variables: Mapping[str, Any]) -> None:
        if id(code) in self._seen:
            return
        self._seen[id(code)] = code
        if self._is_application(variables.get("__name__")):
            self._namespaces[id(variables)] = variables
            self._names.update(names := set(_names_in(code)))
            imported = *names, *(f"{variables.get('__package__')}.{name}" for name in names)
            self.objects_in([sys.modules.get(name) for name in imported])

    def _add_namespace(self, holder: type | ModuleType) -> None:
        self._seen[id(holder)] = holder
        if not self._is_application(holder.__module__ if isinstance(holder, type) else vars(holder).get("__name__")):
            return
        if not isinstance(holder, type):
            self._namespaces[id(vars(holder))] = vars(holder)
            return
        self._namespaces[id(holder)] = vars(holder)
        methods = [each for each in vars(holder).values() if hasattr(type(each), "__get__")]
        functions = [getattr(each, "__wrapped__", None) for each in methods]
        self.objects_in([*holder.__bases__, *methods, *functions], self._hold)

    def _hold(self, value: object) -> bool:
        """Keep a part of a method whose content can change for each later search, and return True then."""
        if can_change := type(value) is CellType or issubclass(type(value), _MUTABLE):
            self._held.append(value)
        return can_change

    def _is_application(self, module: object) -> bool:
        """Return False for a module of the standard library, of typed-raft, or of another installed package."""
        package = str(module).partition(".")[0]
        if package == self._package:
            return True
        if package == "typed_raft" or package in sys.stdlib_module_names:
            return False
        path = getattr(sys.modules.get(str(module)), "__file__", None) or ""
        return "site-packages" not in path and "dist-packages" not in path


def _has_state(generator: Random) -> bool:
    try:
        generator.getstate()
    except NotImplementedError:  # as in `SystemRandom`
        return False
    return True


def _names_in(code: CodeType) -> Iterator[str]:
    """Yield the names that a function uses, and its strings, which it may pass to `getattr`."""
    yield from code.co_names
    for each in code.co_consts:
        yield from _names_in(each) if isinstance(each, CodeType) else [each] * isinstance(each, str)


@cache
def _may_hold_values(cls: type) -> bool:
    """Return False for simple values and loggers, and for the state of a call, which records its own values."""
    is_simple = issubclass(cls, str | bytes | Number | NoneType | Logger) and not issubclass(cls, Enum)
    return not (is_simple or str(cls.__module__).startswith("typed_raft.objects."))
