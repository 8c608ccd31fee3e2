"""Helpers for short counterexamples: minimizing a failing list, and truncating long values."""

from collections.abc import Callable

_SHOWN_CHARACTERS = 40


def needed[T](items: list[T], fails: Callable[[list[T]], bool]) -> list[T]:
    """Minimize `items` while `fails` stays true, by removing ever smaller chunks (Zeller's ddmin)."""
    size = len(items)
    while size:
        start = 0
        while start < len(items):
            rest = items[:start] + items[start + size :]
            if fails(rest):
                items = rest
            else:
                start += size
        size //= 2
    return items


def shown(text: str) -> str:
    """Quote a string for display, truncated because values may be tens of kilobytes long."""
    if len(text) <= _SHOWN_CHARACTERS:
        return repr(text)
    return f"{text[:_SHOWN_CHARACTERS]!r}... ({len(text)} characters)"
