"""Answers that are made of many parts, each of which may be long."""

from collections.abc import Iterable

from kvstore.execution.errors import TooLarge
from kvstore.resp import replies
from messages.sizes import PART_BYTES_MAX


def bounded(parts: Iterable[str]) -> list[str]:
    """All parts of an answer, in order; `TooLarge` as soon as that is more than any answer may be."""
    made: list[str] = []
    size = 0
    for part in parts:
        size += len(part)
        if size > PART_BYTES_MAX:
            raise TooLarge(f"ERR the answer has more than {PART_BYTES_MAX} bytes, so nothing was done: ask for less")
        made.append(part)
    return made


def array(parts: Iterable[str]) -> str:
    """Answer all of them, in order."""
    return replies.array(bounded(parts))
