"""The conversion between text and a client's bytes, which the store holds as Latin-1 strings, one character per byte.

Keys, arguments and replies are such strings. Paths, host names, Python names and messages are text.
"""

from typing import NewType

Latin1 = NewType("Latin1", str)
"""Text that has been converted for a reply or a stored value. A port that supplies such text declares this type."""


def from_text(text: str) -> Latin1:
    """Return the bytes of `text` in UTF-8; never raises. The undecodable bytes of a path or an option are kept."""
    try:
        data = text.encode("utf-8", "surrogateescape")
    except UnicodeEncodeError:
        data = text.encode("utf-8", "backslashreplace")
    return Latin1(data.decode("latin-1"))


def to_text(data: str) -> str:
    """Return the text of bytes in UTF-8; never raises. Invalid bytes become U+FFFD, so any encoder accepts it."""
    return data if data.isascii() else data.encode("latin-1", "backslashreplace").decode("utf-8", "replace")


def encodable(text: str) -> str:
    """Return text that any encoder accepts, even if it quotes a path or an option that the locale cannot decode."""
    return to_text(from_text(text))
