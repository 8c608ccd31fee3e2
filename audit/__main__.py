"""`python -m audit`: the command, once it is known that what it needs is there.

What stands here must parse and work on any Python 3, so the rest is imported late.
"""

from __future__ import annotations

import importlib.util
import sys
from pathlib import Path

NEEDED = ("msgspec", "pykka", "structlog")


def require_environment() -> None:
    """End with a sentence and exit code 2 when this Python cannot run the commands."""
    if sys.version_info >= (3, 11) and all(importlib.util.find_spec(name) for name in NEEDED):
        return
    root = Path(__file__).resolve().parent.parent
    sentence = "Reading a trail needs Python 3.11 or newer with {}: run 'make environment' in {} once, then use {}.\n"
    sys.stderr.write(sentence.format(", ".join(NEEDED), root, root / ".venv" / "bin" / "python"))
    sys.exit(2)


def main(arguments: list[str]) -> int:
    """Do what the command line asks, and return the exit code."""
    from util.lazy_imports import import_structlog  # noqa: PLC0415  # only when it is known that it can be imported

    import_structlog()
    from audit.arguments import parse  # noqa: PLC0415  # the same
    from audit.reading.files import ReadError  # noqa: PLC0415  # the same
    from util.exit_codes import exit_code_of  # noqa: PLC0415  # the same
    from util.terminal import show_any_character  # noqa: PLC0415  # the same

    def do() -> int:
        module, parsed = parse(arguments)
        return module.run(parsed)

    show_any_character()
    return exit_code_of(do, ReadError)


if __name__ == "__main__":
    require_environment()
    sys.exit(main(sys.argv[1:]))
