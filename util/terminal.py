"""Standard output as any text needs it: captions and file names hold what people write."""

import io
import re
import sys
from typing import Final

_CONTROLS: Final = re.compile(r"[\x00-\x08\x0b-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069]")
"""What steers a terminal, or turns its text around; but for tabs and ends of lines."""


def as_text(text: str) -> str:
    """What people have written, so that it steers no terminal: control characters as their numbers (`\\x1b`)."""
    return _CONTROLS.sub(lambda found: ascii(found[0])[1:-1], text)


def show_any_character() -> None:
    """From now on, what the terminal's encoding does not know is shown as its number (`\\xe9`), and ends no command.

    Standard error does so by itself.
    """
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(errors="backslashreplace")
