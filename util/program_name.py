"""The name of the program, for usage lines and for commands that the user is meant to copy."""

import shlex
import sys
from pathlib import Path
from typing import Final

COMMAND: Final = "typed-raft"

_RUNNABLE_PACKAGES: Final = frozenset({"typed_raft", "simulator", "audit"})


def quoted(path: Path | str) -> str:
    """A path as one argument of a printed command line, also if it contains spaces or begins with a dash."""
    text = str(path)
    if sys.platform == "win32":
        return f'"{text}"' if " " in text else text
    return shlex.quote(f"./{text}" if text.startswith("-") and text != "-" else text)


def command() -> str:
    """The command that starts the program: `python -m typed_raft` after a start with `-m`, otherwise `typed-raft`."""
    started = Path(sys.argv[0])
    is_module = started.name == "__main__.py" and started.parent.name in _RUNNABLE_PACKAGES
    return "python -m typed_raft" if is_module else COMMAND


def needs_package(name: str | None) -> str:
    """The message for a dependency that is not installed."""
    return f"{COMMAND} needs the package {name}, which {sys.executable} does not have: install it."
