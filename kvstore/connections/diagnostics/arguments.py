"""A command's arguments as SLOWLOG and MONITOR show them: without passwords, and of bounded size."""

from collections.abc import Sequence
from typing import Final

from protocol.resp.text import ascii_lower
from util.secret_values import masked

_PUBLIC_ARGUMENTS: Final = {"auth": 1, "hello": 2, "acl": 3, "config": 3}
"""For each command that may contain a password, the number of leading arguments that never do."""


def displayed(arguments: Sequence[str], *, count_max: int, length_max: int) -> list[str]:
    """Return at most `count_max` arguments, each cut after `length_max` bytes, with passwords redacted."""
    shown = arguments if len(arguments) <= count_max else arguments[: count_max - 1]
    public = _PUBLIC_ARGUMENTS.get(ascii_lower(arguments[0]), len(shown))
    words = [_shortened(each, length_max) if at < public else "(redacted)" for at, each in enumerate(shown)]
    if len(shown) < len(arguments):
        words.append(f"... ({len(arguments) - len(shown)} more arguments)")
    return words


def _shortened(text: str, length_max: int) -> str:
    start = masked(text[:length_max])
    return start if len(text) <= length_max else f"{start}... ({len(text) - length_max} more bytes)"
