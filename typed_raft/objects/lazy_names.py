"""The names that `lazy import` binds. They are imported with the class, so that the statement changes nothing.

Otherwise a caller would lack the class of an exception, and a node would read a module from disk long after its start.
"""

import sys
import types
from contextlib import suppress
from importlib import import_module
from typing import Final
from weakref import WeakSet

_LAZY: Final = getattr(types, "LazyImportType", None)
_SKIPPED: Final = sys.stdlib_module_names | {"typed_raft"}
_done: Final = WeakSet[types.ModuleType]()


def import_lazy_names(cls: type) -> None:
    """Import them in the modules of a class and its bases, and in all that those use, except the standard library.

    An import that fails is left to fail where its name is used, as that of an optional package does.
    """
    waiting = [each.__module__ for each in cls.__mro__] if _LAZY else []
    while waiting:
        module = sys.modules.get(name := waiting.pop())
        if name.partition(".")[0] in _SKIPPED or not isinstance(module, types.ModuleType) or module in _done:
            continue
        for key, value in list(vars(module).items()):
            with suppress(Exception):
                waiting += _modules_of(getattr(module, key) if type(value) is _LAZY else value)
        _done.add(module)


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
