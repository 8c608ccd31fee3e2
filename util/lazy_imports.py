"""Imports that skip optional dependencies, which cuts the start-up time of a node by a third."""

import sys


def import_structlog() -> None:
    """Import structlog without rich, which it would load for coloured tracebacks. rich stays importable."""
    if "structlog" in sys.modules or "rich" in sys.modules:
        return
    sys.modules["rich"] = None  # type: ignore[assignment]  # makes `import rich` fail
    try:
        import structlog  # noqa: F401, PLC0415  # it stays in sys.modules
    finally:
        del sys.modules["rich"]
