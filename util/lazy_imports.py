"""Imports that are skipped or deferred, so that a node starts faster and `import typed_raft` stays cheap."""

import gc
from collections.abc import Callable, Collection, Mapping

from util.installation import load_module


def pause_gc() -> None:
    """Disable the garbage collector while a program imports its code, which creates many objects and little garbage."""
    gc.disable()


def resume_gc() -> None:
    """Enable the garbage collector again, and exempt all existing objects from its scans."""
    gc.freeze()
    gc.enable()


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
