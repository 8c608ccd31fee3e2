"""The records of a stream: the names and contents of the members of its collection.

| Member name | Content |
|---|---|
| `e` ID | an entry: its fields and values as a RESP array |
| `h` | the header: length, last ID, largest deleted ID, number of entries ever added |
| `g` group | a consumer group: last delivered ID, number of entries read (-1 if unknown) |
| `c` group consumer | a consumer: the times of its last attempt and its last success (-1 if none) |
| `p` group ID | a pending entry: delivery time, delivery count, consumer |
| `q` group consumer ID | empty; it indexes the pending entries by consumer |

An ID is a 128-bit integer: milliseconds in the upper half, a sequence number in the lower. In a member name it has 32
hexadecimal digits, so that names sort by ID. A group or consumer name that is not last is preceded by its length, as in
`p7:workers`. Contents are separated by spaces, and times are Unix milliseconds.
"""

from collections.abc import Iterable
from typing import Final

ENTRY: Final = "e"
HEADER: Final = "h"
GROUP: Final = "g"
NAME_BYTES_MAX: Final = 16 * 1024
"""Maximum length of a group or consumer name; a record name holds one of each."""

SEQUENCE_BITS: Final = 64
PART_MAX: Final = 2**SEQUENCE_BITS - 1
"""The largest value of either half of an ID."""
ID_MAX: Final = 2 ** (2 * SEQUENCE_BITS) - 1
_ID_DIGITS: Final = 32


def make_id(milliseconds: int, sequence: int) -> int:
    """Combine the two halves of an ID."""
    return milliseconds << SEQUENCE_BITS | sequence


def split_id(id_: int) -> tuple[int, int]:
    """Return the milliseconds and the sequence number of an ID."""
    return id_ >> SEQUENCE_BITS, id_ & PART_MAX


def id_text(id_: int) -> str:
    """Format an ID as clients see it, such as `1767225600000-0`."""
    return f"{id_ >> SEQUENCE_BITS}-{id_ & PART_MAX}"


def name_with(prefix: str, id_: int) -> str:
    """Return the member name that consists of a prefix and an ID."""
    return f"{prefix}{id_:032x}"


def id_in(name: str) -> int:
    """Return the ID at the end of a member name."""
    return int(name[-_ID_DIGITS:], 16)


def consumers_prefix(group: str) -> str:
    """Return the name prefix of a group's consumers."""
    return f"c{len(group)}:{group}"


def pending_prefix(group: str) -> str:
    """Return the name prefix of a group's pending entries."""
    return f"p{len(group)}:{group}"


def owned_prefix(group: str, consumer: str | None = None) -> str:
    """Return the name prefix of the index of one consumer's pending entries, or of those of all consumers."""
    return f"q{len(group)}:{group}" + ("" if consumer is None else f"{len(consumer)}:{consumer}")


def encode_fields(words: Iterable[str]) -> str:
    """Encode alternating fields and values as the content of an entry, which replies include unchanged."""
    parts = [f"${len(word)}\r\n{word}\r\n" for word in words]
    return f"*{len(parts)}\r\n{''.join(parts)}"


def decode_fields(content: str) -> list[str]:
    """Return the alternating fields and values in the content of an entry."""
    words = []
    at = content.index("\n") + 1
    while at < len(content):
        start = content.index("\n", at) + 1
        end = start + int(content[at + 1 : start])
        words.append(content[start:end])
        at = end + 2
    return words
