"""What a transport carries at once: whoever sends or stores entries is told, and knows nothing else of it."""

from dataclasses import dataclass
from typing import Final

from messages.message import Message

ENVELOPE_BYTES: Final = 512
"""More than everything in an AppendEntries or an answer, except entries and values, can take."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Framing(Message):
    """A frame is one message as `codec` writes it: a datagram, or what a stream has between two lengths."""

    frame_bytes_max: int

    @property
    def entry_bytes_max(self) -> int:
        """A larger entry could never be replicated."""
        return self.frame_bytes_max - ENVELOPE_BYTES


UDP: Final = Framing(frame_bytes_max=65_507)
"""What one datagram over IPv4 can carry."""

UNBOUNDED: Final = Framing(frame_bytes_max=2**63)
"""For who reads what was carried already."""
