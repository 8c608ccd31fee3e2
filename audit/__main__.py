"""Entry point of `python -m audit`: checks the Python version and the dependencies, then runs the command.

This file must parse and run on any Python 3, so everything else is imported after that check.
"""

from __future__ import annotations

import importlib.util
import sys
from pathlib import Path

NEEDED = ("msgspec", "pykka", "structlog")


def require_environment() -> None:
    """Print an error and exit with code 2 if Python is older than 3.14 or a dependency is missing."""
    if sys.version_info >= (3, 14) and all(importlib.util.find_spec(name) for name in NEEDED):
        return
    root = Path(__file__).resolve().parent.parent
    sentence = "The audit tool needs Python 3.14 or newer with {}: run 'make environment' in {} once, then use {}.\n"
    sys.stderr.write(sentence.format(", ".join(NEEDED), root, root / ".venv" / "bin" / "python"))
    sys.exit(2)


def main(arguments: list[str]) -> int:
    """Run the subcommand named in `arguments` and return its exit code."""
    from audit.arguments import parse  # noqa: PLC0415 # imported after the environment check
    from audit.reading.files import ReadError  # noqa: PLC0415
    from util.exit_codes import exit_code_of  # noqa: PLC0415
    from util.terminal import show_any_character  # noqa: PLC0415

    def do() -> int:
        module, parsed = parse(arguments)
        return module.run(parsed)

    show_any_character()
    return exit_code_of(do, ReadError)


if __name__ == "__main__":
    require_environment()
    sys.exit(main(sys.argv[1:]))
