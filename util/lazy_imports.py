"""Imports that are skipped or deferred, so that a node starts faster and `import typed_raft` stays cheap."""

import sys
from collections.abc import Callable, Collection, Mapping

from util.installation import load_module


def import_structlog() -> None:
    """Import structlog without rich, which it would load for coloured tracebacks. rich stays importable."""
    if "structlog" in sys.modules or "rich" in sys.modules:
        return
    sys.modules["rich"] = None  # type: ignore[assignment]  # makes `import rich` fail
    try:
        import structlog  # noqa: F401, PLC0415  # it stays in sys.modules
    finally:
        del sys.modules["rich"]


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
