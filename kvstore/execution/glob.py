"""Patterns for keys, as Redis has them: `*`, `?`, `[abc]`, `[^a-z]`, and a backslash before what means itself."""

import re
from collections.abc import Callable
from typing import Final

_MEMBER: Final = r"\\.|[^\]]-.|[^\]]"
"""In brackets: what means itself, a range, whose end may be any character, or one character."""
_MEMBERS: Final = re.compile(_MEMBER, re.DOTALL)
_TOKEN: Final = re.compile(
    rf"\*+|\?|\[(?P<not>\^?)(?P<class>(?:{_MEMBER})*)(?:\]|\Z)|\\(?P<escaped>.)|.",
    re.DOTALL,
)


def matcher(pattern: str) -> Callable[[str], bool]:
    """What tells whether a text matches, in time that grows with the text, whatever the pattern is."""
    if pattern == "*":
        return lambda _: True
    parts = [""]
    for token in _TOKEN.finditer(pattern):
        if token[0][0] == "*":
            parts.append("")
        else:
            parts[-1] += _one(token)
    expression = re.compile(_joined(parts), re.DOTALL)
    return lambda text: expression.fullmatch(text) is not None


def tokens(pattern: str) -> list[str]:
    """A pattern in pieces: each is a run of `*`, or matches one character."""
    return [token[0] for token in _TOKEN.finditer(pattern)]


def _joined(parts: list[str]) -> str:
    """The first place where a part fits is as good as any, so no other is tried: hence `(?>`, but for the last part."""
    if len(parts) == 1:
        return parts[0]
    first, *middle, last = parts
    return first + "".join(f"(?>.*?{part})" for part in middle) + ".*" + last


def _one(token: re.Match[str]) -> str:
    """The expression for what matches one character."""
    negated, members, escaped = token.group("not", "class", "escaped")
    if members is not None:
        return _class(negated, members)
    if token[0] == "?":
        return "."
    return re.escape(escaped or token[0])


def _class(negated: str, members: str) -> str:
    ranges = [_range(member) for member in _MEMBERS.findall(members)]
    if not ranges:
        return "." if negated else "(?!)"
    return f"[{negated}{''.join(ranges)}]"


def _range(member: str) -> str:
    """From the first to the last character, in whatever order they stand."""
    first, last = sorted((member[0], member[-1]) if len(member) == 3 else (member[-1], member[-1]))
    return f"{re.escape(first)}-{re.escape(last)}"
