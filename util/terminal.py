"""Safe terminal output of user-supplied text, such as captions and file names."""

import io
import re
import sys
from typing import Final

_CONTROLS: Final = re.compile(r"[\x00-\x08\x0b-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069]")
"""Control and bidirectional-override characters, except tab and newline."""


def as_text(text: str) -> str:
    """Escape control characters (`\\x1b`), so that the text cannot control the terminal."""
    return _CONTROLS.sub(lambda found: ascii(found[0])[1:-1], text)


def show_any_character() -> None:
    """Make standard output escape characters that its encoding lacks (`\\xe9`), as standard error does."""
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(errors="backslashreplace")
