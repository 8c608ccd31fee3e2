"""State space reduction: written strings that appear in no reply are replaced by a placeholder.

A string that no reply contains, even as a substring, is interchangeable with any other such string of the same length.
Treating them as equal saves the search from trying each one.
"""

import re
from collections.abc import Iterable

from linearizability.requests import Request

_MAY_BECOME_A_NUMBER = re.compile(rb"[-0-9]*")


class AnsweredTexts:
    """An index of all strings in the replies of `history`."""

    def __init__(self, history: Iterable[Request] = ()) -> None:
        written: set[bytes] = set()
        answered: set[bytes] = set()
        for request in history:
            written.update(_texts(request.asked))
            answered.update(_texts(request.answered))
        self._whole = answered
        self._composed = b"\n".join(sorted(answered - written))
        self._is_in_use = bool(answered)

    def blank(self, text: bytes) -> bytes:
        """Return a placeholder of the same length for a string that no reply contains and that cannot form a number.

        Any other string is returned unchanged.
        """
        if not self._is_in_use or _MAY_BECOME_A_NUMBER.fullmatch(text) or self._show(text):
            return text
        anonymous = b"\0" * len(text)
        return text if self._show(anonymous) else anonymous

    def _show(self, text: bytes) -> bool:
        return text in self._whole or text in self._composed


def text(argument: object) -> bytes:
    """Encode a command argument as the bytes that a client would send."""
    match argument:
        case bytes():
            return argument
        case str() | int():
            return str(argument).encode("utf-8", "surrogateescape")
        case _:
            raise ValueError(f"command arguments must be strings, bytes or integers, not {argument!r:.80}")


def _texts(part: object) -> Iterable[bytes]:
    """Yield all strings nested in a reply or a request, as bytes."""
    match part:
        case str() | bytes():
            yield text(part)
        case tuple() | list():
            for each in part:
                yield from _texts(each)
        case _:
            pass
