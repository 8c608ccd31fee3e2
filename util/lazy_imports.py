"""Imports that are skipped or deferred, so that a node starts faster and `import typed_raft` stays cheap."""

import gc
import importlib
import sys
from collections.abc import Callable, Collection, Mapping
from types import ModuleType

from util.installation import load_module


def pause_gc() -> None:
    """Disable the garbage collector while a program imports its code, which creates many objects and little garbage."""
    gc.disable()


def resume_gc() -> None:
    """Enable the garbage collector again, and exempt all existing objects from its scans."""
    gc.freeze()
    gc.enable()


class _DeferredModule(ModuleType):
    """A placeholder that imports the module of its name when an attribute is first needed."""

    def __getattr__(self, name: str) -> object:
        if sys.modules.get(self.__name__) is self:
            del sys.modules[self.__name__]
        return getattr(importlib.import_module(self.__name__), name)


def import_structlog() -> None:
    """Import structlog without rich and asyncio, which it would load for coloured tracebacks and asynchronous methods.

    Both stay importable, and the asynchronous methods still work.
    """
    if "structlog" in sys.modules or "rich" in sys.modules:
        return
    sys.modules["rich"] = None  # type: ignore[assignment]  # makes `import rich` fail
    sys.modules.setdefault("asyncio", deferred := _DeferredModule("asyncio"))
    try:
        import structlog  # noqa: F401, PLC0415  # it stays in sys.modules
    finally:
        del sys.modules["rich"]
        if sys.modules.get("asyncio") is deferred:
            del sys.modules["asyncio"]


def lazy_attributes(package: str, sources: Mapping[str, Collection[str]]) -> Callable[[str], object]:
    """Return a module's `__getattr__` that imports names on first use. `sources` lists the names of each module.

    Assign it only `if not TYPE_CHECKING`: a type checker that sees `__getattr__` accepts every misspelled name.
    """

    def attribute(name: str) -> object:
        for module, names in sources.items():
            if name in names:
                return getattr(load_module(module), name)
        raise AttributeError(f"module {package!r} has no attribute {name!r}")

    return attribute
