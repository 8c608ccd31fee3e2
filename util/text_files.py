"""Reading and decoding of the files that users name. Text is UTF-8, with or without a byte-order mark."""

import codecs
import sys
from pathlib import Path
from typing import Final

from util.presence import is_file

STANDARD_STREAM: Final = "-"
"""The file name that stands for standard input or standard output."""

ENCODING: Final = "utf-8-sig"


def read_input(path: Path) -> bytes:
    """Return the content of a file that the user has named, or of standard input for `-`. Raises OSError."""
    return sys.stdin.buffer.read() if str(path) == STANDARD_STREAM else path.read_bytes()


def can_read_again(path: Path) -> bool:
    """Return False for standard input, a pipe or a device, whose content is gone once it was read."""
    return str(path) != STANDARD_STREAM and is_file(path)


def text_of(content: bytes) -> str:
    """Decode a text file. Raises `UnicodeDecodeError`."""
    return content.decode(ENCODING)


def unmarked(content: bytes) -> bytes:
    """Remove the byte-order mark from content that may be binary, such as a password or a certificate.

    Raises `UnicodeError` for UTF-16 and UTF-32, which would otherwise pass for binary data.
    """
    if content.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE, codecs.BOM_UTF32_BE)):
        raise UnicodeError("UTF-16 or UTF-32 text; save it as UTF-8")
    return content.removeprefix(codecs.BOM_UTF8)
