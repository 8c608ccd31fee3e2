"""Redis glob patterns: `*`, `?`, `[abc]`, `[^a-z]`, and backslash escapes."""

import re
from collections.abc import Callable, Collection
from itertools import count
from operator import methodcaller
from typing import Final, NamedTuple

from kvstore.execution.prefix_index import PrefixIndex

_MEMBER: Final = r"\\.|[^\]]-.|[^\]]"
"""One item of a character class: an escaped character, a range (which may end in any character), or one character."""
_MEMBERS: Final = re.compile(_MEMBER, re.DOTALL)
_TOKEN: Final = re.compile(
    rf"\*+|\?|\[(?P<not>\^?)(?P<class>(?:{_MEMBER})*)(?:\]|\Z)|\\(?P<escaped>.)|.",
    re.DOTALL,
)
_WILDCARD: Final = re.compile(r"[*?\[\]\\]")
"""A regex for the special characters of a glob."""
_STEPS_MAX: Final = 2_000_000
"""Maximum number of character comparisons in one call of a regex, which holds the GIL throughout."""


def matcher(pattern: str) -> Callable[[str], bool]:
    """Compile a glob into a predicate. No pattern can cause exponential backtracking."""
    if pattern == "*":
        return lambda _: True
    if _is_prefix(pattern):
        prefix = pattern[:-1]
        return lambda text: text.startswith(prefix)
    parts: list[list[str]] = [[]]
    for token in _TOKEN.finditer(pattern):
        if token[0][0] == "*":
            parts.append([])
        else:
            parts[-1].append(_one(token))
    length_min = max(sum(map(len, parts)), len(parts) > 1)  # as in Redis, `**` does not match the empty text
    quick_max = _STEPS_MAX // (len(pattern) + 1)
    whole: Callable[[str], object] | None = None
    separate: list[tuple[re.Pattern[str], int]] = []

    def matches(text: str) -> bool:
        nonlocal whole
        if whole is not None and length_min <= len(text) <= quick_max:  # first, because ACL checks ask for every key
            return whole(text) is not None
        if len(text) < length_min:  # so a huge pattern is not even compiled
            return False
        if len(text) <= quick_max or len(parts) == 1:
            whole = whole or re.compile(_joined(["".join(part) for part in parts]), re.DOTALL).fullmatch
            return whole(text) is not None
        if not separate:
            separate.extend((re.compile("".join(part), re.DOTALL), len(part)) for part in parts)
        return _matches_in_steps(separate, text)

    return matches


def any_matcher(patterns: Collection[str]) -> Callable[[str], bool]:
    """Compile globs into a predicate that is true if one of them matches."""
    prefixes = tuple(each[:-1] for each in patterns if _is_prefix(each))
    others = [matcher(each) for each in patterns if not _is_prefix(each)]
    if not others:
        return methodcaller("startswith", prefixes)

    def matches(text: str) -> bool:
        if text.startswith(prefixes):
            return True
        for each in others:  # noqa: SIM110 - `any` with a generator takes three times as long
            if each(text):
                return True
        return False

    return others[0] if len(patterns) == 1 else matches


def _is_prefix(pattern: str) -> bool:
    """Return True if a glob is a literal text followed by one `*`."""
    return pattern.endswith("*") and _literal_prefix(pattern) == pattern[:-1]


def _matches_in_steps(parts: list[tuple[re.Pattern[str], int]], text: str) -> bool:
    """Match `text` against a glob in several short regex searches, so that none holds the GIL for long.

    `parts` has a regex for each section of the glob between its stars, with the number of characters that it matches.
    """
    (first, at), *middle, (last, last_length) = parts
    end = len(text) - last_length
    if first.match(text) is None or last.match(text, end) is None:
        return False
    for part, length in middle:
        step = max(_STEPS_MAX // length, 1)
        while (found := part.search(text, at, min(at + step + length - 1, end))) is None:
            at += step
            if at + length > end:
                return False
        at = found.end()
    return True


class _Place(NamedTuple):
    """A pattern's position in the order of addition, and the index and key under which it is filed."""

    number: int
    filed_in: PrefixIndex[str]
    key: str


class PatternIndex:
    """A set of globs that finds those matching a text.

    Each glob is filed under its literal prefix or its literal suffix, whichever fewer others share. It is tried only on
    texts that begin or end that way, and compiled when it is first tried.
    """

    def __init__(self) -> None:
        self._by_prefix: Final = PrefixIndex[str]()
        self._by_suffix: Final = PrefixIndex[str]()
        """Keyed by the reversed suffix."""
        self._places: Final[dict[str, _Place]] = {}
        self._matchers: Final[dict[str, Callable[[str], bool]]] = {}
        self._numbers: Final = count()

    def add(self, pattern: str) -> None:
        """Add a glob that is not in the set."""
        prefix, suffix = _literal_prefix(pattern), _literal_suffix(pattern)[::-1]
        by_suffix = suffix and (not prefix or self._by_suffix.count(suffix) < self._by_prefix.count(prefix))
        index, key = (self._by_suffix, suffix) if by_suffix else (self._by_prefix, prefix)
        index.add(key, pattern)
        self._places[pattern] = _Place(next(self._numbers), index, key)

    def remove(self, pattern: str) -> None:
        """Remove a glob that is in the set."""
        place = self._places.pop(pattern)
        place.filed_in.remove(place.key, pattern)
        self._matchers.pop(pattern, None)

    def matching(self, text: str) -> list[str]:
        """Return the globs that match `text`, in the order in which they were added."""
        if not self._places:
            return []
        found = []
        for pattern in self._by_prefix.find(text) + self._by_suffix.find(text[::-1]):
            if pattern not in self._matchers:
                self._matchers[pattern] = matcher(pattern)
            if self._matchers[pattern](text):
                found.append(pattern)
        return sorted(found, key=lambda pattern: self._places[pattern].number)


def _literal_prefix(pattern: str) -> str:
    """Return a text that every match of the glob starts with."""
    return _WILDCARD.split(pattern, maxsplit=1)[0]


def _literal_suffix(pattern: str) -> str:
    """Return a text that every match of the glob ends with. A `[` without its `]` makes the rest a character class."""
    tail = _literal_prefix(pattern[::-1])[::-1]
    return "" if "[" in pattern and tokens(pattern)[-1].startswith("[") else tail


def tokens(pattern: str) -> list[str]:
    """Split a glob into tokens: each is a run of `*`, or matches exactly one character."""
    return [token[0] for token in _TOKEN.finditer(pattern)]


def _joined(parts: list[str]) -> str:
    """Join the regexes for the sections between a glob's stars into one regex.

    The first match of a middle section is as good as any later one, so an atomic group, `(?>`, prevents backtracking.
    """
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
