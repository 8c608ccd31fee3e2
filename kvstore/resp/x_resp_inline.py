"""Requests that a person types: words in a line, in quotes where they hold spaces."""

import re
from typing import Final

_SPACE: Final = " \t\n\r\v\f"
_ESCAPES: Final = {"n": "\n", "r": "\r", "t": "\t", "b": "\b", "a": "\a"}
_PART: Final = re.compile(
    r"""(?P<plain>[^\s"']+)"""
    r"""|"(?P<double>(?:[^"\\]|\\.)*)"(?=\s|\Z)"""
    r"""|'(?P<single>(?:[^'\\]|\\'|\\(?!'))*)'(?=\s|\Z)""",
    re.DOTALL | re.ASCII,
)
"""A run of characters without quotes, or one in quotes, behind which the word must end."""
_ESCAPE: Final = re.compile(r"\\(?:x(?P<code>[0-9a-fA-F]{2})|(?P<character>.))", re.DOTALL)


def words(line: str) -> list[str] | None:
    """The words of a line; None when a quote is not closed, or something follows one at once."""
    found: list[str] = []
    rest = line.strip(_SPACE)
    while rest:
        word = ""
        while rest and rest[0] not in _SPACE:
            part = _PART.match(rest)
            if part is None:
                return None
            word += _meant(part)
            rest = rest[part.end() :]
        found.append(word)
        rest = rest.lstrip(_SPACE)
    return found


def _meant(part: re.Match[str]) -> str:
    """What the characters of a part stand for."""
    plain, double, single = part.group("plain", "double", "single")
    if double is not None:
        return _ESCAPE.sub(_unescaped, double)
    return str(plain) if single is None else str(single).replace("\\'", "'")


def _unescaped(escape: re.Match[str]) -> str:
    code, character = escape.group("code", "character")
    return chr(int(code, 16)) if code else _ESCAPES.get(character, str(character))
