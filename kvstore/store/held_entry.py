"""The delay of an entry whose last request may have deleted jobs and returned them, after a long script.

They are lost if the entry commits after the client's timeout. Until it is proposed, the request can be withdrawn.
"""

from dataclasses import dataclass
from typing import Final

from kvstore.store.scheduler import AcceptedRequest
from messages.ids import Instant
from messages.leadership import Propose

HELD_REPLY_BYTES: Final = 1_000_000
"""Size of a reply from which its entry is held."""

_TIMED_OUT_S: Final = 5.25
"""The age of a request at which a client with redis-py's default timeout of 5 s is known to have left."""

_DELIVERY_MIN_S: Final = 0.5
_DELIVERY_MAX_S: Final = 2.25
_DELIVERY_BYTES_PER_S: Final = 10_000_000
"""A cautious estimate of the time from a proposal to its reply. An entry waits for a timeout that is nearer than that.

The maximum must be below the gateways' `WORKING_GRACE_S`, because the node is idle meanwhile.
"""


@dataclass(slots=True)
class HeldEntry:
    """A proposal that waits to see whether the client of `request` stays."""

    proposal: Propose
    request: AcceptedRequest
    reply_bytes: int
    ticks: int = 0

    def tick(self, at: Instant) -> bool:
        """Return True if the wait is over. The first tick may precede messages that arrived during the script."""
        self.ticks += 1
        delivery_s = min(_DELIVERY_MIN_S + self.reply_bytes / _DELIVERY_BYTES_PER_S, _DELIVERY_MAX_S)
        return self.ticks > 1 and not 0 < self.request.at + _TIMED_OUT_S - at < delivery_s
