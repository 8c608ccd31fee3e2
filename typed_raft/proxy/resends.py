"""Protection from clients that time out by themselves, and silently send a write again on another connection.

The proxy cannot tell such a resend from a new request with the same words, so it never gives it the first one's reply.
The resend waits for the first one's outcome instead. It executes if that one did not, and otherwise gets `UNKNOWN`.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Final

from kvstore.client.commands import kind_of
from kvstore.resp.parser import Request

RESEND_WITHIN_S: Final = 2.0
"""Seconds after the end of an abandoned write within which the same request counts as its resend."""

MAY_REPEAT: Final = (
    "UNKNOWN a client sent the same command and disconnected before the reply; it may have executed, so it is not "
    "executed again"
)


@dataclass(slots=True, eq=False)
class AbandonedWrite:
    """Requests whose client has stopped waiting. `on_end` belongs to the resend that waits for their outcome."""

    fingerprint: int
    may_have_executed: bool = False
    ended_at: float | None = None
    on_end: Callable[[], None] | None = None


class AbandonedWrites:
    """The abandoned writes that no resend has claimed. Each of them accounts for one resend."""

    def __init__(self) -> None:
        self.unclaimed: Final[dict[int, list[AbandonedWrite]]] = {}

    def add(self, requests: Sequence[Request]) -> AbandonedWrite | None:
        """Note requests that were sent together and then abandoned; return None if repeating them is harmless."""
        if not any(kind_of(request) in {"write", "exec"} for request in requests):
            return None
        write = AbandonedWrite(_fingerprint(requests))
        self.release(write)
        return write

    def claim(self, requests: Sequence[Request]) -> AbandonedWrite | None:
        """Return the abandoned write that these requests may repeat, if there is one."""
        writes = self.unclaimed.get(_fingerprint(requests))
        return writes.pop() if writes else None

    def release(self, write: AbandonedWrite) -> None:
        """Undo a claim, because that client has stopped waiting too."""
        write.on_end = None
        self.unclaimed.setdefault(write.fingerprint, []).append(write)

    def expire(self, now: float) -> None:
        """Forget the writes that did not execute, or were not sent again in time."""
        for fingerprint, writes in tuple(self.unclaimed.items()):
            writes[:] = (
                each
                for each in writes
                if each.ended_at is None or (each.may_have_executed and now < each.ended_at + RESEND_WITHIN_S)
            )
            if not writes:
                del self.unclaimed[fingerprint]


def _fingerprint(requests: Sequence[Request]) -> int:
    return hash(tuple(map(tuple, requests)))
