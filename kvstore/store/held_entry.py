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

_NEAR_TIMEOUT_S: Final = (3.0, 5.25)
"""The ages of a request at which redis-py's default timeout of 5 s may end during the commit.

The range must be shorter than the gateways' `WORKING_GRACE_S`, because the node is idle meanwhile.
"""


@dataclass(slots=True)
class HeldEntry:
    """A proposal that waits to see whether the client of `request` stays."""

    proposal: Propose
    request: AcceptedRequest
    ticks: int = 0

    def tick(self, at: Instant) -> bool:
        """Return True if the wait is over. The first tick may precede messages that arrived during the script."""
        self.ticks += 1
        return self.ticks > 1 and not _NEAR_TIMEOUT_S[0] < at - self.request.at < _NEAR_TIMEOUT_S[1]
