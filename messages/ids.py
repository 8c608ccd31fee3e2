"""Distinct types for IDs, terms, indexes and instants, so that mypy rejects one in place of another."""

from typing import Annotated, Final, NewType, TypeAlias

from msgspec import Meta

NodeId = NewType("NodeId", str)
"""The ID of a replica: four uppercase hexadecimal digits."""

ClientId = NewType("ClientId", str)
"""The ID of a client: any four characters, different from every replica ID."""

RequestId = NewType("RequestId", str)
"""The `MID` of a request, unique among all requests of all clients."""

Mid: TypeAlias = RequestId | int
"""A `MID` as the client has sent it, and as the reply repeats it."""

DiskId = NewType("DiskId", str)
"""The ID that distinguishes a replica's disk from a replacement; generated at random when the disk is first used."""

Term = NewType("Term", int)
"""A Raft term: a period with at most one leader (Raft §5.1). Term 0 precedes the first election."""

LogIndex = NewType("LogIndex", int)
"""A position in the log. The first entry has index 1, and 0 is the position before it (Raft §5.3)."""

SequenceNumber = NewType("SequenceNumber", int)
"""The place of a request among those that one gateway forwards in one term, from 1 on. The leader accepts each once."""

Instant = NewType("Instant", float)
"""Seconds on the monotonic clock of one node; not comparable between nodes."""

NEVER: Final = Instant(-1e18)
"""The time of an event that has not happened yet; earlier than any reading of a clock."""

NOBODY: Final = NodeId("FFFF")
"""The broadcast address when used as a destination; "unknown" when used as a leader."""

HEXADECIMAL: Final = frozenset("0123456789ABCDEF")
"""The characters of a replica's ID."""

LARGEST_INTEGER: Final = 2**53 - 1
"""Maximum term or index on the wire: not every JSON parser can represent larger integers."""

WireNodeId = Annotated[NodeId, Meta(min_length=4, max_length=4)]
WireClientId = Annotated[ClientId, Meta(min_length=4, max_length=4)]
WireDisk = Annotated[str, Meta(max_length=32)]
WireDiskId = Annotated[DiskId, Meta(min_length=1, max_length=32)]
WireTerm = Annotated[Term, Meta(ge=0, le=LARGEST_INTEGER)]
WireIndex = Annotated[LogIndex, Meta(ge=0, le=LARGEST_INTEGER)]
WireSequenceNumber = Annotated[SequenceNumber, Meta(ge=0, le=LARGEST_INTEGER)]
WireInstant = Annotated[Instant, Meta(ge=0, le=1e12)]
WireChecksum = Annotated[int, Meta(ge=0, le=2**32 - 1)]


def request_id(mid: object) -> RequestId:
    """Return a `MID` as the log holds it: a string unchanged, and the integer 7 as `#7`, which differs from "7"."""
    return RequestId(mid if isinstance(mid, str) else f"#{mid}")


def padded_id(text: str) -> NodeId | None:
    """Return the ID that a user means by `3`, `a` or `000A`; None if the text is no ID."""
    is_id = 0 < len(text) <= len(NOBODY) and text.isascii() and HEXADECIMAL.issuperset(text.upper())
    return NodeId(text.upper().zfill(len(NOBODY))) if is_id else None
