"""Clients' bytes as text, a character a byte (Latin-1), of which only ASCII has letters and digits."""

from typing import Final

INTEGER_MIN: Final = -(2**63)
INTEGER_MAX: Final = 2**63 - 1
_DIGITS_MAX: Final = 20
"""So many characters have the longest integers of 64 bits, with their sign."""

_LOWER: Final = {upper: upper + 32 for upper in range(ord("A"), ord("Z") + 1)}


def ascii_lower(text: str) -> str:
    """What clients' words are compared by; `str.lower` would change characters beyond ASCII, too."""
    return text.lower() if text.isascii() else text.translate(_LOWER)


def integer(text: str) -> int | None:
    """The integer of 64 bits that `text` is, written as Redis writes it: no plus, no space, no zero in front."""
    if len(text) > _DIGITS_MAX:
        return None
    try:
        number = int(text)
    except ValueError:
        return None
    return number if INTEGER_MIN <= number <= INTEGER_MAX and str(number) == text else None
