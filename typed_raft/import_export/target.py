"""The connection of an import to the cluster, which fails over to another node and repeats its requests."""

import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import closing, suppress
from typing import Final, TypeAlias

from hiredis import ReplyError

from client_failover.identity import parse_info
from protocol.feed_cursor import parse_cursor
from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from typed_raft.admin.failover import Failover
from typed_raft.admin.node_client import Access, NodeClient, is_leader_in, members_in
from typed_raft.import_export.errors import OutageError, RefusedError

RETRY_S: Final = 0.2
UNAVAILABLE_MAX_S: Final = 60.0
"""Maximum time in seconds for which a request is repeated."""

_INFO: Final = ("INFO", "raft", "memory")
_SCAN_COUNT: Final = "2000"

Command: TypeAlias = Sequence[str]


class Target:
    """The cluster that is imported into. Strings are Latin-1. Raises ClusterError if the first node is unusable."""

    def __init__(self, address: HostPort, access: Access, others: Sequence[HostPort] = ()) -> None:
        self.access: Final = access
        self._nodes: Final = Failover((address, *others))
        self._client: NodeClient | None = NodeClient(address, access, is_binary=True)
        self._db = 0
        self._is_attempting = False
        self._stranger = ""
        """The latest report of another cluster at one of the addresses."""
        try:
            self.cluster: Final = self._client.cluster_id()
            info, clock = self._client.ask_all([_INFO, ("TIME",)])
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

    def leader_facts(self) -> dict[str, str]:
        """Return the current `INFO` fields of the leader, whose memory limit counts, or else those of this node."""
        facts = parse_info(self.ask(0, [_INFO])[0])
        leader = members_in(facts).get(facts.get("leader", ""))
        if leader is not None and not is_leader_in(facts):
            with suppress(ClusterError), closing(NodeClient(leader, self.access)) as client:
                theirs = parse_info(client.ask(*_INFO))
                return theirs if theirs.get("cluster") == facts.get("cluster") else facts
        return facts

    def last_index(self, timeout_s: float = UNAVAILABLE_MAX_S) -> int | None:
        """Return a log index that covers all acknowledged writes; None if the user may not run `CHANGES`."""
        (reply,) = self.retry(0, lambda: self.ask_once([("CHANGES", "$", "WITHCURSOR")]), timeout_s)
        position = parse_cursor(reply[0]) if isinstance(reply, list) else None
        return None if position is None else position[0]

    def scan(self, db: int, pattern: str, subject: str) -> Iterator[str]:
        """Yield the names of the keys that match. Errors name `subject`."""
        cursor = ""
        while cursor != "0":
            (page,) = self.ask(db, [("SCAN", cursor or "0", "MATCH", pattern, "COUNT", _SCAN_COUNT)])
            check_replies([page], subject)
            assert isinstance(page, list)
            cursor = page[0]
            yield from page[1]

    def check_permissions(self, db: int, named: Iterable[tuple[str, Command]]) -> None:
        """Raise RefusedError unless the user may run these commands, each given with its subject. None is executed."""
        if self.access.user == "default":
            return
        named = list(named)

        def attempt() -> list[object]:
            check_replies(self.ask_once([("MULTI",)]), "the check of permissions")
            *replies, end = self.ask_once([*(command for _, command in named), ("DISCARD",)])
            check_replies([end], "the check of permissions")
            return replies

        for (subject, _), reply in zip(named, self.retry(db, attempt), strict=True):
            check_replies([reply], subject)

    def ask(self, db: int, commands: Sequence[Command]) -> list[object]:
        """Return the replies to commands that may safely execute twice. Error replies are returned too."""
        return self.retry(db, lambda: self.ask_once(commands))

    def retry[T](self, db: int, attempt: Callable[[], T], timeout_s: float = UNAVAILABLE_MAX_S) -> T:
        """Call `attempt`, which uses `ask_once`, until it raises no ClusterError, at one node after another.

        A request within an attempt is not repeated by itself, since a new connection would have lost the watched keys.
        """
        if self._is_attempting:
            if db != self._db:
                raise AssertionError("an attempt uses one database")
            return attempt()
        end, cause = None, ""
        for _ in self._nodes.attempts(RETRY_S):
            try:
                self._is_attempting = True
                self._select(db)
                return attempt()
            except ClusterError as error:
                self.close()
                cause = f"{error}{'' if str(error) in self._stranger else self._stranger}"
                end = end or time.monotonic() + timeout_s
                if time.monotonic() >= end:
                    break
            finally:
                self._is_attempting = False
        raise OutageError(f"The cluster was unavailable for {timeout_s:.0f} s: {cause}")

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
