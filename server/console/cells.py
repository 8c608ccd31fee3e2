"""The cells of the console's tables. A long one is sent in parts, so that each response stays small.

A member of a set has no address, and an index of a list shifts. So the request for a further part repeats the request
of its page, and names the cell by a digest.
"""

import hashlib
from collections.abc import Callable
from http import HTTPStatus
from typing import Final, TypeAlias

import msgspec

from server.console.store_client import ConsoleError
from server.console.text import character_end, escaped
from util.secret_values import masked

CELL_BYTES: Final = 2000
PART_BYTES: Final = 256_000
"""The length of the first part of a cell, and of each further one."""


class Part(msgspec.Struct, frozen=True, kw_only=True):
    """A part of the long cell `id`. It ends at the byte `end` of `size`."""

    id: str
    text: str
    end: int
    size: int


Cell: TypeAlias = str | Part


class Cells:
    """The long cells of one request. `is_text` is that of `escaped`."""

    def __init__(self) -> None:
        self._long: Final[dict[str, tuple[Callable[[], str], bool]]] = {}

    def of(self, content: str, *, is_text: bool = False) -> Cell:
        """Return Latin-1 `content` for display, or its first part."""
        return self.built(lambda: content, is_text=is_text)

    def built(self, build: Callable[[], str], *, is_text: bool) -> Cell:
        """Return the result of `build` like `of`. It is not kept, but built again for a further part."""
        content = masked(build())
        if character_end(content, CELL_BYTES) >= len(content):
            return escaped(content, is_text=is_text)
        return _part(self._add(content, build, is_text=is_text), content, 0, CELL_BYTES, is_text=is_text)

    def unread(self, address: str, size: int, read: Callable[[], str]) -> Part:
        """Return an empty first part of a large JSON value, which is read only if the viewer asks for more."""
        id_ = self._add(f"{size} {address}", read, is_text=True)
        return Part(id=id_, text="", end=0, size=size)

    def part(self, id_: str, start: int) -> Part:
        """Return the part from the byte `start` on of a cell. Its ID makes sure that the next is of the same value."""
        cell, _, earlier = id_.partition("-")
        if cell in self._long:
            read, is_text = self._long[cell]
            digest = _digest(content := masked(read()))
            if earlier in {"", digest}:
                return _part(f"{cell}-{digest}", content, start, start + PART_BYTES, is_text=is_text)
        raise ConsoleError("This value has changed or moved. Refresh the page.", HTTPStatus.NOT_FOUND)

    def _add(self, identity: str, read: Callable[[], str], *, is_text: bool) -> str:
        self._long[id_ := _digest(identity)] = read, is_text
        return id_


def _digest(content: str) -> str:
    return hashlib.sha256(content.encode("latin-1")).hexdigest()[:32]


def _part(id_: str, content: str, start: int, end: int, *, is_text: bool) -> Part:
    end = min(character_end(content, end), len(content))
    return Part(id=id_, text=escaped(content[start:end], is_text=is_text), end=end, size=len(content))
