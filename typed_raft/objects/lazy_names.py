"""The names that `lazy import` binds.

A node imports them all at its start, because it must not read a module from disk later. A caller imports one only to
find the class of an exception, or of a value in it.
"""

import sys
import types
from collections.abc import Iterable, Iterator
from contextlib import suppress
from functools import lru_cache
from importlib import import_module
from itertools import accumulate
from typing import Final

_LAZY: Final = getattr(types, "LazyImportType", None)
_SKIPPED: Final = sys.stdlib_module_names | {"typed_raft"}


def import_lazy_names(modules: Iterable[str], done: set[str]) -> None:
    """Import the lazy names of some modules, and of all that those use. `done` collects the modules that are complete.

    The standard library is left out. An import that fails is left to fail where its name is used, as that of an
    optional package does.
    """
    for _ in _imports(list(modules), done):
        pass


@lru_cache(256)
def search_lazy_imports(wanted: str, home: str) -> None:
    """Load the module `wanted` if the program's lazy imports lead to it. A reply can make it import nothing else.

    If no statement names it or one of its packages, the lazy names behind the module `home` are tried until it appears.
    """
    for name in accumulate(wanted.split("."), lambda package, inner: f"{package}.{inner}"):
        if name in getattr(sys, "lazy_modules", ()):
            with suppress(Exception):
                import_module(name)
    imports = _imports([home], set())
    while wanted not in sys.modules and next(imports, None):
        pass


def own_attribute(owner: object, name: str) -> object:
    """Return what a module or class has bound to a name, and import it if it is lazy. Raises KeyError or TypeError."""
    return getattr(owner, name) if type(value := vars(owner)[name]) is _LAZY else value


def is_undefined(error: Exception) -> bool:
    """Return True if an annotation has failed for a name that may be defined later, as in a cycle of lazy imports."""
    is_in_module = isinstance(error, AttributeError) and isinstance(error.obj, types.ModuleType)
    return is_in_module or isinstance(error, NameError | ImportError)


def _imports(waiting: list[str], done: set[str]) -> Iterator[str]:
    """Import the lazy names one at a time, and yield each name of the modules afterwards."""
    while _LAZY and waiting:
        module = sys.modules.get(name := waiting.pop())
        if name.partition(".")[0] in _SKIPPED or not isinstance(module, types.ModuleType) or name in done:
            continue
        done.add(name)
        for key in list(vars(module)):
            with suppress(Exception):
                waiting += _modules_of(own_attribute(module, key))
            yield f"{name}.{key}"


def _modules_of(value: object) -> list[str]:
    if issubclass(type(value), type | types.FunctionType):
        return [str(value.__module__)]
    if type(value) is not types.ModuleType:
        return [str(type(value).__module__)]
    start = f"{value.__name__}."
    inner = [each for each in list(getattr(sys, "lazy_modules", ())) if each.startswith(start)]
    for name in inner:  # `lazy import a.b` binds only `a`
        with suppress(Exception):
            import_module(name)
    return [value.__name__, *inner]
