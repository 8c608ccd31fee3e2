"""Redis glob patterns: `*`, `?`, `[abc]`, `[^a-z]`, and backslash escapes."""

import re
from collections.abc import Callable
from typing import Final

_MEMBER: Final = r"\\.|[^\]]-.|[^\]]"
"""One item of a character class: an escaped character, a range (which may end in any character), or one character."""
_MEMBERS: Final = re.compile(_MEMBER, re.DOTALL)
_TOKEN: Final = re.compile(
    rf"\*+|\?|\[(?P<not>\^?)(?P<class>(?:{_MEMBER})*)(?:\]|\Z)|\\(?P<escaped>.)|.",
    re.DOTALL,
)


def matcher(pattern: str) -> Callable[[str], bool]:
    """Compile a glob into a predicate. No pattern can cause exponential backtracking."""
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
    """Split a glob into tokens: each is a run of `*`, or matches exactly one character."""
    return [token[0] for token in _TOKEN.finditer(pattern)]


def _joined(parts: list[str]) -> str:
    """Join the regexes between the stars. A middle part's first match is as good as any, so `(?>` forbids retries."""
    if len(parts) == 1:
        return parts[0]
    first, *middle, last = parts
    return first + "".join(f"(?>.*?{part})" for part in middle) + ".*" + last


def _one(token: re.Match[str]) -> str:
    """Translate a glob token that matches one character into a regular expression."""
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
    """Translate one item of a character class into a regex range; a reversed range such as `z-a` is put in order."""
    first, last = sorted((member[0], member[-1]) if len(member) == 3 else (member[-1], member[-1]))
    return f"{re.escape(first)}-{re.escape(last)}"
