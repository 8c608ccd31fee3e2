"""The signs that a client's next input belongs to a pipeline whose start already has its replies.

RESP does not mark the end of a pipeline. But redis-py and go-redis, which resend all of one after a closed connection,
split it only where their write buffer overflows. So a piece next to the split is large, however long the pause is.

Libraries send a long pipeline in pieces of 4 kB or more. Smaller pieces look like separate pipelines, so after
`LOADING`, an earlier piece may have written: resend only the refused requests.
"""

from typing import Final

from client_failover.commands import is_bare
from protocol.resp.parser import Request

LARGE_BYTES: Final = 4096
"""The smallest write buffer of those libraries."""


class PipelinePieces:
    """The pieces of one client's input. A piece ends with a read that leaves nothing unparsed.

    Libraries send a transaction as a pipeline of its own, so its size alone joins it to nothing.
    """

    def __init__(self) -> None:
        self._bytes = 0
        self._follows_large = False
        self.is_large = False
        """True if the latest piece is so large that one of any size may continue it."""
        self.may_be_continued = False
        """True unless the latest piece ends a transaction, or shows that its client resends no whole pipelines."""

    @property
    def is_settled(self) -> bool:
        """True if a small request that is not early would continue no pipeline, and change nothing here."""
        return self.may_be_continued and not (self._bytes or self.is_large)

    def add(self, size: int, requests: list[Request], *, is_open: bool, is_early: bool) -> bool:
        """Take a read of `size` bytes, and return True if it may continue the pipeline of the piece before.

        A read `is_early` if the client still lacks a reply. Those libraries send no two small pieces in that way.
        """
        if not self._bytes:
            self._follows_large = self.is_large
        total = self._bytes + size
        self._bytes, is_large = total if is_open else 0, total >= LARGE_BYTES
        self.may_be_continued = (is_large or self._follows_large or not is_early) and not _is_only("exec", requests, -1)
        self.is_large = is_large and self.may_be_continued
        return self._follows_large or (is_large and not _is_only("multi", requests, 0))


def _is_only(name: str, requests: list[Request], position: int) -> bool:
    """Return True if the command `name` is at this position, and nowhere else."""
    return bool(requests) and is_bare(requests[position], name) and sum(is_bare(x, name) for x in requests) == 1
