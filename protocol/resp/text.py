"""Case folding and integer parsing for arguments, which are Latin-1 strings. Only ASCII counts as letters or digits."""

import re
from typing import Final

INTEGER_MIN: Final = -(2**63)
INTEGER_MAX: Final = 2**63 - 1
_DIGITS_MAX: Final = 20
"""Maximum length in characters of a 64-bit integer, including its sign."""

_WORD: Final = re.compile(r"\S+", re.ASCII)
_LOWER: Final = {upper: upper + 32 for upper in range(ord("A"), ord("Z") + 1)}


def ascii_lower(text: str) -> str:
    """Convert ASCII letters to lower case; `str.lower` would also change non-ASCII bytes."""
    return text.lower() if text.isascii() else text.translate(_LOWER)


def integer(text: str) -> int | None:
    """Parse a 64-bit integer in Redis' strict form (no plus sign, spaces or leading zeros); return None otherwise."""
    if len(text) > _DIGITS_MAX:
        return None
    try:
        number = int(text)
    except ValueError:
        return None
    return number if INTEGER_MIN <= number <= INTEGER_MAX and str(number) == text else None


def ascii_split(text: str) -> list[str]:
    """Split at ASCII whitespace; `str.split` would also split at bytes such as 0x85 and 0xA0, which occur in UTF-8."""
    return _WORD.findall(text)
