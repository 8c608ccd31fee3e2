"""Frame size limits: the only property of the transport that the actors which send or store entries depend on."""

from dataclasses import dataclass
from typing import Final

from messages.message import Message

ENVELOPE_BYTES: Final = 512
"""Upper bound, in bytes, on an AppendEntries or a reply, not counting entries and values."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Framing(Message):
    """A transport's size limit. A frame is one encoded message: a datagram, or a length-prefixed stream segment."""

    frame_bytes_max: int

    @property
    def entry_bytes_max(self) -> int:
        """Maximum size of a log entry in bytes: a larger one would not fit into a frame."""
        return self.frame_bytes_max - ENVELOPE_BYTES


UDP: Final = Framing(frame_bytes_max=65_507)
"""The limit for UDP: the maximum payload of a datagram over IPv4."""

UNBOUNDED: Final = Framing(frame_bytes_max=2**63)
"""No limit, for decoding frames that were already delivered."""
