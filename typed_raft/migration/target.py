"""The connection of an import to the cluster, which fails over to another node and repeats its requests."""

import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Final, TypeAlias, TypeVar

from hiredis import ReplyError

from failover_client.identity import parse_info
from server.net.address import HostPort
from server.net.errors import ClusterError
from typed_raft.admin.failover import Failover
from typed_raft.admin.node_client import Access, NodeClient, members_in
from typed_raft.migration.errors import RefusedError

RETRY_S: Final = 0.2
UNAVAILABLE_MAX_S: Final = 60.0
"""Maximum time in seconds for which a request is repeated."""

_T = TypeVar("_T")
Command: TypeAlias = Sequence[str]


class Target:
    """The cluster that is imported into. Strings are Latin-1. Raises ClusterError if the first node is unusable."""

    def __init__(self, address: HostPort, access: Access, others: Sequence[HostPort] = ()) -> None:
        self.access: Final = access
        self._nodes: Final = Failover((address, *others))
        self._client: NodeClient | None = NodeClient(address, access, is_binary=True)
        self._db = 0
        self._stranger = ""
        """The latest report of another cluster at one of the addresses."""
        try:
            self.cluster: Final = self._client.cluster_id()
            info, clock = self._client.ask_all([("INFO", "raft", "memory"), ("TIME",)])
        except ClusterError:
            self.close()
            raise
        self.facts: Final = parse_info(info)
        """The node's `INFO` fields; none if the user may not run `INFO`."""
        self._nodes.learn(members_in(self.facts).values())
        self._clock_offset_s: Final = int(clock[0]) + int(clock[1]) / 1e6 - time.time() if type(clock) is list else 0

    def now_ms(self) -> int:
        """Return the cluster's time in Unix milliseconds; this machine's if the user may not run `TIME`."""
        return int((time.time() + self._clock_offset_s) * 1000)

    def ask(self, db: int, commands: Sequence[Command]) -> list[object]:
        """Return the replies to commands that may safely execute twice. Error replies are returned too."""
        return self.retry(db, lambda: self.ask_once(commands))

    def retry(self, db: int, attempt: Callable[[], _T], timeout_s: float = UNAVAILABLE_MAX_S) -> _T:
        """Call `attempt`, which uses `ask_once`, until it raises no ClusterError, at one node after another."""
        end, cause = None, ""
        for _ in self._nodes.attempts(RETRY_S):
            try:
                self._select(db)
                return attempt()
            except ClusterError as error:
                self.close()
                cause = f"{error}{'' if str(error) in self._stranger else self._stranger}"
                end = end or time.monotonic() + timeout_s
                if time.monotonic() >= end:
                    break
        raise RefusedError(f"The cluster was unavailable for {timeout_s:.0f} s: {cause}")

    def ask_once(self, commands: Sequence[Command]) -> list[object]:
        """Send commands on the current connection. Raise ClusterError if one has failed for lack of a leader."""
        assert self._client is not None, "the client is used before it has connected"
        replies = self._client.ask_all(commands)
        for reply in replies:
            if isinstance(reply, ReplyError) and str(reply).startswith(("UNKNOWN", "UNAVAILABLE")):
                raise ClusterError(f"{reply}.")
        return replies

    def _select(self, db: int) -> None:
        if self._client is None:
            self._client, self._db = NodeClient(self._nodes.current, self.access, is_binary=True), 0
            found = self._client.cluster_id()
            if found and self.cluster not in {"", found}:  # a restored cluster too may lack the keys written so far
                text = f"{self._nodes.current} belongs to cluster {found[:8]}, not to cluster {self.cluster[:8]}."
                self._stranger = f" {text}"
                raise ClusterError(text)
        if db != self._db:
            check_replies(self.ask_once([("SELECT", str(db))]), f"database {db}")
            self._db = db

    def close(self) -> None:
        """Close the connection; the next request opens another."""
        if self._client is not None:
            with suppress(OSError):
                self._client.close()
        self._client = None


def check_replies(replies: Sequence[object], subject: str) -> None:
    """Raise RefusedError, which names `subject`, for the first error among `replies` or inside one of them."""
    for reply in replies:
        if isinstance(reply, ReplyError):
            raise RefusedError(f"The cluster rejected {subject}: {str(reply).removesuffix('.')}.")
        if isinstance(reply, list):
            check_replies(reply, subject)
