"""Copies that keep a stored string at one byte per character.

Once msgspec or sqlite3 has encoded a string that is not ASCII, CPython keeps its UTF-8 form for as long as the string
lives, which can triple its size. A string that was decoded from UTF-8 may also occupy more than it needs. So:

1. A string is copied where it enters the state: from a log entry, from a leader's snapshot, or from the database.
2. An encoder gets only temporary copies of the state's strings. `str.encode` needs none, because it caches nothing.

An ASCII string is its own UTF-8 form, and is never copied.
"""

import marshal
import sys
from collections.abc import Mapping


def copied(text: str) -> str:
    """Return a copy of exact size, or `text` itself if it is ASCII."""
    return text if text.isascii() else "".join((text, ""))


def copied_pairs[Content: (str, str | None)](pairs: tuple[tuple[str, Content], ...]) -> tuple[tuple[str, Content], ...]:
    """Return records or changes with copied strings, or `pairs` itself if all are ASCII."""
    for name, content in pairs:
        if not name.isascii() or (content and not content.isascii()):
            return tuple([(copied(name), content and copied(content)) for name, content in pairs])
    return pairs


def copied_members[Content: (str, str | None)](
    members: Mapping[str, Content], *, below: int = sys.maxsize
) -> dict[str, Content]:
    """Return a collection's members with copies of the names, and of the values whose length is `below` a limit."""
    return {
        name if name.isascii() else copied(name): copied(text) if text and len(text) < below else text
        for name, text in members.items()
    }


def copied_data(data: object) -> object:
    """Return a deep copy of built-in containers and scalars. `deepcopy` shares strings, and `pickle` encodes them."""
    return marshal.loads(marshal.dumps(data))  # type: ignore[arg-type] # noqa: S302 - built-in data only
