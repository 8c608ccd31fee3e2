"""The name of the program, for usage lines and for commands that the user is meant to copy."""

import sys
from pathlib import Path
from typing import Final

COMMAND: Final = "typed-raft"

_RUNNABLE_PACKAGES: Final = frozenset({"typed_raft", "simulator", "audit"})


def command() -> str:
    """The command that starts the program: `python -m typed_raft` after a start with `-m`, otherwise `typed-raft`."""
    started = Path(sys.argv[0])
    is_module = started.name == "__main__.py" and started.parent.name in _RUNNABLE_PACKAGES
    return "python -m typed_raft" if is_module else COMMAND
