"""What a node does not need: its process starts a third sooner without it."""

import sys


def import_structlog() -> None:
    """Import it without rich, which it takes along where that is installed, for tracebacks in colour.

    Who wants rich later finds it.
    """
    if "structlog" in sys.modules or "rich" in sys.modules:
        return
    sys.modules["rich"] = None  # type: ignore[assignment]  # so Python says that it is not there
    try:
        import structlog  # noqa: F401, PLC0415  # it stays in sys.modules
    finally:
        del sys.modules["rich"]
