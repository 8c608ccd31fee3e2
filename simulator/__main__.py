"""Entry point of `python -m simulator`: checks the Python version and dependencies, then runs the command.

This module must parse and run on any Python 3, so everything else is imported late.
"""

from __future__ import annotations

import importlib.util
import sys
from pathlib import Path

NEEDED = ("msgspec", "rich")


def require_environment() -> None:
    """Print an error and exit with code 2 if this Python is too old or lacks a dependency."""
    if sys.version_info >= (3, 14) and all(importlib.util.find_spec(name) for name in NEEDED):
        return
    root = Path(__file__).resolve().parent.parent
    sentence = "The simulator needs Python 3.14 or newer with {}: run 'make environment' in {} once, then use {}.\n"
    sys.stderr.write(sentence.format(", ".join(NEEDED), root, root / ".venv" / "bin" / "python"))
    sys.exit(2)


if __name__ == "__main__":
    require_environment()
    from simulator.cli.program import main

    sys.exit(main(sys.argv[1:]))
