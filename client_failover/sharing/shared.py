"""A connection that executes the simple commands of many clients, as one pipeline with one session."""

from collections import Counter, deque
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from itertools import islice, zip_longest
from typing import Final, NamedTuple

from client_failover.commands import SCRIPTS, Kind, shared_kind
from client_failover.connection import REPLY_TIMEOUT_S, ResumableConnection
from client_failover.driver import Driver
from client_failover.frames import ReplySplitter, split_array
from client_failover.link import GiveUpError, Steps
from client_failover.nodes import NodeList
from client_failover.requests import Attempts
from client_failover.session import ClientSession, Ticket
from client_failover.sharing.pops import may_take_elements, reverse_of
from client_failover.state import Profile
from protocol.resp.parser import Request
from protocol.resp.text import ascii_lower

NAME: Final = "typed-raft-shared"
"""The name of a shared connection in `CLIENT LIST`."""

LARGE_REPLIES_BYTES: Final = 64 * 1024
"""Size of a client's replies from which its further requests need a socket of its own, which can be paused."""
COUNTED_BYTES: Final = 2**20
"""Size from which an incomplete reply counts as memory of its client. A node ends a run once its replies have half of
that, so the rest belongs to the last reply of the run.
"""

REPLIES_TOO_LONG: Final = b"-ERR the answers before this one are too long"
"""The start of a node's error for a read that follows 64 MiB of replies, which here may be those of other clients."""
_REJECTED: Final = (b"-NOPERM", b"-ERR unknown", b"-ERR wrong number")


class Handback(NamedTuple):
    """The reason why a client gets its remaining requests back, with their history.

    The first `in_doubt` of them may have executed. `is_outage` is True if no node was available in time.
    """

    reason: str = ""
    in_doubt: int = 0
    attempts: Attempts | None = None
    is_outage: bool = False


@dataclass(slots=True, eq=False)
class Share:
    """One client's requests on their way through a shared connection. `wake` is called at progress."""

    requests: list[Request]
    characters: int
    may_write: bool
    wake: Callable[[], None]
    replacements: int
    """The number of times that the cluster had been replaced when the client gave the requests."""
    replies: list[bytes] = field(default_factory=list)
    reply_bytes: int = 0
    incomplete_bytes: int = 0
    is_done: bool = False
    was_rejected: bool = False
    """True if a reply is an error that the node gives without the leader."""
    is_withdrawn: bool = False
    on_withdrawal: Callable[[], None] | None = None
    handback: Handback | None = None
    ticket: Ticket | None = None
    """The run that has executed the pop of a withdrawn share. Its session is not used again, to keep its expiries."""

    def add_reply(self, reply: bytes) -> None:
        """Take the next reply."""
        self.replies.append(reply)
        self.reply_bytes += len(reply)
        self.is_done = len(self.replies) == len(self.requests)
        self.was_rejected |= reply.startswith(_REJECTED)

    def note_incomplete(self, size: int) -> None:
        """Take the size of a large reply that is arriving. Its client may be evicted for it."""
        self.incomplete_bytes = size
        self.wake()

    def hand_back(self, handback: Handback) -> None:
        """Leave the remaining requests to the client."""
        if (attempts := handback.attempts) is not None:
            handback = handback._replace(attempts=replace(attempts, suspected=set(attempts.suspected)))
        self.handback, self.is_done = handback, True  # in this order, because another thread may be reading them

    def withdraw(self) -> None:
        """Note that the requests must not be sent any more."""
        was_withdrawn, self.is_withdrawn = self.is_withdrawn, True
        if self.on_withdrawal is not None and not was_withdrawn:
            self.on_withdrawal()


class SharedConnection(ResumableConnection):
    """A connection with the login, database and protocol of a `Profile`. It has one set of shares at a time.

    It fails over like any other connection. Whatever it cannot do, it hands back to the clients, each of which then
    tries on its own connection.
    """

    role = "shared"

    def __init__(
        self,
        driver: Driver[SharedConnection],
        nodes: NodeList,
        now: float,
        profile: Profile,
        timeout_s: float,
        counts: Counter[str],
        spare: list[ClientSession] | None = None,
        reply_timeout_s: float = REPLY_TIMEOUT_S,
        name: str = NAME,
    ) -> None:
        super().__init__(
            driver,
            nodes,
            now,
            timeout_s=timeout_s,
            reply_timeout_s=reply_timeout_s,
            spare_sessions=spare,
            ask=driver.ask,
            counts=counts,
        )
        self._owners: deque[Share] = deque()
        """The share of each request whose reply was not distributed yet."""
        self._splitter: Final = ReplySplitter()
        self._drops_replies = False
        """True once large replies are on their way only to be dropped. No client's further reads wait for those."""
        self._finished: list[Share] = []
        self.was_refused = False
        """True if it gave up although a node was available, so that another shared connection would fare no better."""
        for request in profile.requests(name):
            self.state.record(request)

    def interleave(self, shares: list[Share]) -> list[Request]:
        """Take these shares, and return their requests for `submit`.

        Each client's first request comes before any client's second, because a node may stop after a slow command.
        """
        self._drops_replies = False
        if len(shares) == 1:
            self._owners = deque(shares * len(shares[0].requests))
            return shares[0].requests
        if all(len(share.requests) == 1 for share in shares):
            self._owners = deque(shares)
            return [share.requests[0] for share in shares]
        rounds = zip_longest(*([(share, request) for request in share.requests] for share in shares))
        pairs = [pair for each in rounds for pair in each if pair is not None]
        self._owners = deque(share for share, _ in pairs)
        return [request for _, request in pairs]

    def received(self, data: bytes, now: float) -> None:
        """Take bytes from the node. A large reply counts for its client, and is not kept if that client is gone."""
        super().received(data, now)
        buffer = self.link.splitter.buffer
        if len(buffer) < COUNTED_BYTES or not self._owners:
            return
        is_run = self.queue.in_doubt and self.writer.session is not None
        earlier = split_array(bytes(buffer[:16]))[0] - 1 if is_run else 0
        if not (share := self._owners[earlier]).is_done:
            share.note_incomplete(len(buffer))
        if share.is_done:
            header, newline, items = bytes(buffer[:COUNTED_BYTES] if is_run else b"").partition(b"\r\n")
            self.link.splitter.discard(b"".join((header, newline, *ReplySplitter().feed(items)[:earlier], b"$-1\r\n")))
            super().received(b"", now)

    def has(self, share: Share) -> bool:
        """Return True if it has taken a share, and owes it a reply."""
        return share in self._owners

    def count_in_doubt(self, share: Share) -> int:
        """Return the number of a share's requests that may have executed."""
        return sum(owner is share for owner in islice(self._owners, self.queue.in_doubt))

    def cancel_withdrawn(self) -> None:
        """Cancel the run in flight if it may take elements, and all its clients have left.

        One that stays could lose its reply: that may be too large for the session, or the next login may fail.
        """
        run = list(islice(zip(self._owners, self.requests, strict=False), self.queue.in_doubt))
        if all(share.is_withdrawn for share, _ in run) and any(may_take_elements(request) for _, request in run):
            self.cancel_run()

    def take_finished(self) -> list[Share]:
        """Return the shares that have become done, and whose clients the pool has to wake."""
        finished, self._finished = self._finished, []
        return finished

    def _attach(self) -> Steps[None]:
        self.node.set_authenticated(False)  # the password may have changed since the last login
        return super()._attach()

    def _dispatch(self, request: Request, kind: Kind) -> Steps[None]:
        """Send the next run, without the requests that must not be sent again together with the others.

        A run that has broken its connection twice is split up, because its replies may exceed a node's output limit.
        """
        if not self.node.is_authenticated:
            raise GiveUpError("the cluster requires a login now")
        self._flush()
        attempts = self.queue.attempts
        is_suspected = attempts is not None and bool(attempts.suspected)
        keeps_breaking = attempts is not None and attempts.breaks > 1
        is_whole = True
        replacements = self.node.nodes.cluster.replacements
        for share in self._owners:
            is_unwanted = share.is_withdrawn or share.replacements != replacements
            must_leave = is_unwanted or share.was_rejected or share.reply_bytes >= LARGE_REPLIES_BYTES
            if not share.is_done and (must_leave or keeps_breaking or (is_suspected and _has_script(share))):
                self._hand_back(share, Handback(attempts=attempts))
            is_whole = is_whole and not share.is_done
        if is_whole:
            return self._dispatcher.dispatch(request, kind)
        kept = [pair for pair in zip(self._owners, self.requests, strict=True) if not pair[0].is_done]
        self._owners = deque(share for share, _ in kept)
        self.requests.clear()
        self.requests.extend(request for _, request in kept)
        if not kept:
            self.queue.complete(b"", 0)
        return self.link.sleep(0)

    def _flush(self) -> None:
        """Distribute the replies to the shares. Those to reads are already separate."""
        replies = list(filter(None, self._output))
        self._output.clear()
        if len(replies) != len(self._owners) - len(self.requests):
            replies = self._splitter.feed(b"".join(replies))
        ticket = None
        for reply in replies if self.failure is None else ():
            share = self._owners.popleft()
            if share.is_done:
                continue
            if share.is_withdrawn and len(share.requests) == 1 and reverse_of(share.requests[0], reply):
                share.ticket = ticket = ticket or self.writer.give_away()
            if reply.startswith(REPLIES_TOO_LONG) and _has_only_reads_left(share):
                self._hand_back(share, Handback())
                continue
            share.add_reply(reply)
            if len(share.replies) == len(share.requests):
                self._finished.append(share)
            elif (self._drops_replies or share.reply_bytes >= LARGE_REPLIES_BYTES) and _has_only_reads_left(share):
                self._drops_replies = True
                self._hand_back(share, Handback())

    def _give_up(self, error: GiveUpError) -> None:
        self._flush()
        in_doubt = list(self._owners)[: self.queue.in_doubt]
        is_outage = self.link.now >= self.node.gives_up_at
        attempts = self.queue.attempts
        self.was_refused = not (is_outage or self.node.is_replaced or (attempts is not None and attempts.are_exhausted))
        for share in self._owners:
            if not share.is_done:
                self._hand_back(share, Handback(str(error), in_doubt.count(share), attempts, is_outage))
        super()._give_up(error)

    def _hand_back(self, share: Share, handback: Handback) -> None:
        share.hand_back(handback)
        self._finished.append(share)


def _has_only_reads_left(share: Share) -> bool:
    return all(shared_kind(request) == "read" for request in share.requests[len(share.replies) :])


def _has_script(share: Share) -> bool:
    """Return True if a share runs code, and so is the most likely cause if a node fails."""
    return any(ascii_lower(request[0]) in SCRIPTS for request in share.requests)
