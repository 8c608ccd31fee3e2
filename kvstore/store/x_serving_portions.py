"""Answers, in as many messages as they need."""

from collections.abc import Iterable, Iterator
from typing import Final, TypeAlias

from messages.attachments import LONG

PORTION_BYTES: Final = 8_000_000
"""A message holds answers of so many bytes, and one more."""

ANSWER_FRAME_BYTES: Final = 128
"""More than everything around an answer can take, in a message or in an entry."""

Answer: TypeAlias = tuple[int, str]
"""The number of a request, and what it is answered."""


def portions(answers: Iterable[Answer]) -> Iterator[tuple[Answer, ...]]:
    """All of them, in their order; at least one portion, so that something is said."""
    portion: list[Answer] = []
    size = 0
    for answer in answers:
        if size >= PORTION_BYTES:
            yield tuple(portion)
            portion, size = [], 0
        portion.append(answer)
        size += ANSWER_FRAME_BYTES + bytes_at_most(answer[1])
    yield tuple(portion)


def bytes_at_most(text: str) -> int:
    """No fewer than a text takes in a message: long ones are attached, and JSON takes up to six bytes for a byte."""
    return len(text) if len(text) >= LONG else 6 * len(text)
