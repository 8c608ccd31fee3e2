"""What commands are called in texts for people: as whoever reads them typed them.

Texts are written with the names that hold in a checkout: `node.py`, `python -m simulator`, `python -m audit`, `docs/`.
"""

import re
import sys
from pathlib import Path

HOUSE = Path(__file__).resolve().parents[1]

COMMAND = "typed-raft"

_DOCUMENT = re.compile(r"(?<![^\s(])docs/[a-z]+\.md")


def command() -> str | None:
    """How the one command was started, by which its subcommands can be called again; None when it was not."""
    started = Path(sys.argv[0])
    if started.name == COMMAND:
        return COMMAND
    return "python -m typed_raft" if started.parent.name == "typed_raft" else None


def as_typed(text: str) -> str:
    """The text, with the names that work where it is read."""
    one = command()
    if one is None:
        return text
    for name, called in (
        ("python -m simulator explore", f"{one} explore"),
        ("python -m simulator shrink", f"{one} shrink"),
        ("python -m simulator", f"{one} simulate"),
        ("python -m audit", f"{one} audit"),
        ("python -m pytest", f"PYTHONPATH={HOUSE} python -m pytest"),
        ("node.py --help", f"{one} node --help"),
    ):
        text = text.replace(name, called)
    return _DOCUMENT.sub(lambda found: str(HOUSE / found[0]), text)
