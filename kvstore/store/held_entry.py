"""The leader's one uncommitted entry: in flight, or held back after a long script whose reply carries data.

That data may be the only copy of a job, which is lost if the entry commits after the client's timeout. Until the entry
is proposed, it can be discarded.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Final

from actors.behaviour import Behaviour
from kvstore.executor import BatchExecutor
from kvstore.store.scheduler import AcceptedRequest, Executed
from messages.ids import Instant, LogIndex
from messages.kvstore.call import Call
from messages.leadership import Propose
from messages.snapshot import Change

_TIMED_OUT_S: Final = 5.25
"""The age of a request at which a client with redis-py's default timeout of 5 s is known to have left."""

_LARGE_REPLY_BYTES: Final = 1_000_000

_DELIVERY_MIN_S: Final = 0.5
_DELIVERY_MAX_S: Final = 2.25
_DELIVERY_BYTES_PER_S: Final = 20_000_000
_DELIVERY_CHANGES_PER_S: Final = 40_000
"""An estimate of the time from a proposal to its reply. An entry waits for a timeout that is nearer than that.

The maximum must be below the gateways' `WORKING_GRACE_S`, because the node is idle meanwhile.
"""


@dataclass(slots=True)
class ExecutedRequests:
    """The requests of a batch."""

    done: list[Executed] = field(default_factory=list)
    """The requests that the batch answers, including blocked ones that it has served."""
    taken: list[AcceptedRequest] = field(default_factory=list)
    """The requests that it has taken from the queue, in order."""
    blocked: list[Executed] = field(default_factory=list)
    """Those of them that blocked."""


@dataclass(slots=True)
class OpenEntry:
    """An entry that is not applied yet. `changes` are those of its batch."""

    index: LogIndex
    requests: ExecutedRequests
    changes: Sequence[Change]


@dataclass(slots=True)
class HeldEntry(OpenEntry):
    """An entry that Consensus does not have yet. It waits to see whether the client of its last request stays."""

    proposal: Propose
    taker: Call | None
    """The command or transaction of that request whose reply carries data."""
    delivery_s: float
    ticks: int = 0

    @property
    def request(self) -> AcceptedRequest:
        """The request whose script has ended the batch."""
        return self.requests.done[-1][0]

    def tick(self, at: Instant) -> bool:
        """Return True if the wait is over. The first tick may precede messages that arrived during the script."""
        self.ticks += 1
        return self.ticks > 1 and not 0 < self.request.at + _TIMED_OUT_S - at < self.delivery_s


def estimate_delivery_s(batch: BatchExecutor, reply: str, changes: int, behaviour: Behaviour) -> float | None:
    """Estimate the time until the last reply of a batch reaches its client. Return None if its entry is not held."""
    if behaviour.holds_entries_that_take_data:
        if batch.long_scripts is not None and batch.long_scripts.has_short_limit and len(reply) < _LARGE_REPLY_BYTES:
            return None  # the wait for two ticks could take longer than the script
        is_held = batch.late_taker is not None
        seconds = _DELIVERY_MIN_S + len(reply) / _DELIVERY_BYTES_PER_S + changes / _DELIVERY_CHANGES_PER_S
    else:
        is_held = (
            batch.long_scripts is not None and batch.long_scripts.has_few_commands and len(reply) >= _LARGE_REPLY_BYTES
        )
        seconds = 0.5 + len(reply) / 10_000_000
    return min(seconds, _DELIVERY_MAX_S) if is_held else None
