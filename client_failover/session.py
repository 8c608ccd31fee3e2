"""The client's side of a session: sends writes with a number, and learns their outcome after a failure."""

import math
from contextlib import suppress
from dataclasses import dataclass
from typing import Final, NamedTuple

from client_failover.attachment import RETRY_PAUSE_S, Attachment
from client_failover.commands import Kind, kind_of
from client_failover.frames import split_array, text_of
from client_failover.link import GiveUpError, Steps
from client_failover.requests import RequestQueue
from protocol.resp.parser import Request

SESSION_USE_S: Final = 150.0
"""Maximum seconds for which a session is unused before a request, and for which that request blocks.

It is a quarter of a session's TTL. A record is renewed once it is a quarter old, so a quarter remains for an outage.
"""

SMALL_REPLY_MAX: Final = 1024
RELEASE_AFTER_S: Final = 1.0
"""Seconds after which a stored reply above `SMALL_REPLY_MAX` is freed, unless another write has replaced it."""
LARGE_REPLY_MIN: Final = 64 * 1024
POOL_LARGE_REPLY_MIN: Final = 8 * 1024
"""Sizes from which a stored reply is freed at once. An idle connection of a pool may have no timer to do it later."""


class Ticket(NamedTuple):
    """The session and the number of a request."""

    session_id: str
    number: int


@dataclass(slots=True, eq=False)
class ClientSession:
    """The client's record of a session. One connection uses it at a time."""

    id: str
    used_at: float
    user: str = "default"
    number: int = 0
    run_number: int = 0
    """The number of the latest `SESSION RUN`."""
    release_at: float = math.inf
    """The time at which to free the stored reply; infinite if it is small."""
    must_close: bool = False
    """True if a `SESSION CLOSE` is in doubt, or a blocking command of an earlier connection may still be waiting."""

    def next_request(self, subcommand: str) -> Request:
        """Return the start of a request with the next number."""
        self.number += 1
        if subcommand == "RUN":
            self.run_number = self.number
        return ["SESSION", subcommand, self.id, str(self.number)]

    def note_used(self, at: float) -> None:
        """Note the time of a request that the cluster has accepted."""
        self.used_at = at

    def schedule_release(self, at: float) -> None:
        """Set the time at which to free the stored reply."""
        self.release_at = at

    def retire(self) -> None:
        """Allow no further request but `SESSION CLOSE`."""
        self.must_close = True


class SessionWriter:
    """The sender of one connection's writes. Its `session` is taken from `spare`, or opened, for the first.

    Without `waits_while_full`, the connection gives up at `SESSIONSFULL`, instead of trying again.
    """

    def __init__(
        self,
        node: Attachment,
        queue: RequestQueue,
        spare: list[ClientSession] | None,
        large_reply_min: int,
        *,
        waits_while_full: bool,
    ) -> None:
        self._node: Final = node
        self._link: Final = node.link
        self._queue: Final = queue
        self._spare: Final = spare
        self._large_reply_min: Final = large_reply_min
        self._waits_while_full: Final = waits_while_full
        self.session: ClientSession | None = None

    @property
    def ticket(self) -> Ticket | None:
        """The ticket of the latest write; None without a session."""
        return None if self.session is None else Ticket(self.session.id, self.session.run_number)

    def longest_wait_s(self) -> float:
        """Return the maximum seconds for which one write may block."""
        return SESSION_USE_S

    def write(self, run: list[Request], kind: Kind, blocks_s: float = 0.0) -> Steps[tuple[bytes, int] | None]:
        """Send requests that may write. Return the replies to the first ones and their number; None to try again."""
        link, queue = self._link, self._queue
        queue.note_write()
        if self.session is None and self._spare and link.has_notices:
            self.session = _take_spare(self._spare, self._node.state.user)
        session = self.session
        if session is None:
            if not link.has_notices:
                return (yield from self._write_without_session(run, kind, blocks_s))
            return (yield from self._open())
        if session.must_close or link.now > session.used_at + SESSION_USE_S:
            yield from self.close()
            return None
        words, sent_at = session.next_request("RUN"), link.now
        if queue.attempts is not None and queue.attempts.is_retry:
            words.append("RETRY")
        for request in run:
            words.append(str(len(request)))
            words += request
        queue.set_in_flight(kind, in_doubt=len(run))
        session.schedule_release(max(session.release_at, sent_at + RELEASE_AFTER_S))
        link.send((words,))
        reply = yield from queue.next_reply()
        queue.set_in_flight(None)
        if reply.startswith((b"-NOSESSION", b"-SESSIONSFULL")):
            yield from self._on_refusal(reply, is_exec=kind == "exec")
            return None
        count, items = split_array(reply) if reply[:1] == b"*" else (-1, b"")
        if count < 0:  # the connection's node rejected the first command, or it blocked until its timeout
            return reply, 1
        session.note_used(sent_at)
        self._note_stored(session, reply)
        return queue.expand(items, count)

    def _on_refusal(self, reply: bytes, *, is_exec: bool = False) -> Steps[None]:
        self._node.note(text_of(reply).partition(" ")[2])
        if is_exec:
            self._node.detach()  # the node has ended the transaction, and a new connection restores it
        self._node.state.tracking.doubt_caching()
        self._node.begin_outage()
        if reply.startswith(b"-NOSESSION"):
            self.session = None
        elif self._waits_while_full:
            yield from self._link.sleep(RETRY_PAUSE_S)
        else:
            raise GiveUpError(text_of(reply))

    def _open(self) -> Steps[tuple[bytes, int] | None]:
        sent_at, state = self._link.now, self._node.state
        self._link.send((["SESSION", "OPEN"],))
        reply = yield from self._queue.next_reply()
        if reply[:1] == b"$":
            self.session = ClientSession(text_of(reply), sent_at, state.user)
        elif reply.startswith(b"-SESSIONSFULL"):
            yield from self._on_refusal(reply)
        elif state.transaction is None:
            return reply, 1  # such as NOAUTH
        else:
            raise GiveUpError(text_of(reply))
        return None

    def _write_without_session(self, run: list[Request], kind: Kind, blocks_s: float) -> Steps[tuple[bytes, int]]:
        """Send requests once. The replies to all but the last are delivered here."""
        link, queue, reply = self._link, self._queue, b""
        link.send(run)
        for left in range(len(run), 0, -1):
            queue.set_in_flight(kind, in_doubt=left)
            reply = yield from queue.next_reply(blocks_s, may_be_outage=False)
            if reply.startswith((b"-UNAVAILABLE", b"-UNKNOWN")) and link.address is not None:
                self._node.nodes.leave(link.address, link.now)
            if left > 1:
                queue.complete(reply)
        return reply, 1

    def recover(self) -> Steps[int]:
        """Learn the outcome of the requests that were in flight. If they did not execute, they never will.

        Return the number of stored replies that were fetched.
        """
        session, queue, state = self.session, self._queue, self._node.state
        is_exec = kind_of(queue.waiting[0]) == "exec"
        reply, count, reason = b"", queue.in_doubt, "the connection to the node was lost"
        if session is not None:
            self._link.send((["SESSION", "RESULT", session.id, str(session.number)],))
            reply = yield from queue.next_reply()
            reason = text_of(reply).partition(" ")[2] if reply[:1] == b"-" else ""
        if reason:
            self.session = None
            if state.reply_mode != "on":  # the application would miss the error, and assume an execution
                raise GiveUpError(f"{reason}, so a command without a reply may or may not have executed")
            items = b"".join(queue.unknown_outcomes(reason))
        else:
            count, items = split_array(reply)
            items, count = queue.expand(items, count)
        queue.set_in_flight(None)
        if self.session is not None:
            self._note_stored(self.session, reply)
        if count:
            queue.complete(items, count)
            state.tracking.drop_cache(self._link.now)  # no node tracks the keys of a stored reply
        if count and is_exec:
            state.record_exec(items)
            self._node.detach()  # this connection has restored the transaction, and lacks its effects
        return 0 if reason else count

    # --- stored replies ----------------------------------------------------------------------------------------

    def _note_stored(self, session: ClientSession, reply: bytes) -> None:
        """Schedule the release of a delivered reply, if it is large or a release is already pending."""
        delay_s = 0.0 if len(reply) >= self._large_reply_min else RELEASE_AFTER_S
        if len(reply) > SMALL_REPLY_MAX or session.release_at < math.inf:
            session.schedule_release(self._link.now + delay_s)

    @property
    def release_at(self) -> float:
        """The time at which to free the stored reply. That alone is no reason to look for a node."""
        session = self.session
        return math.inf if session is None or self._link.address is None else session.release_at

    def release_reply(self) -> Steps[None]:
        """Free the stored reply, by asking for the result of a request number that is never sent."""
        session = self.session
        assert session is not None
        self._link.send((session.next_request("RESULT"),))
        if (yield from self._queue.next_reply()).startswith(b"-NOSESSION"):
            self.session = None
        session.schedule_release(math.inf)

    # --- the end of a session ----------------------------------------------------------------------------------

    def close(self) -> Steps[None]:
        """Close the session. The connection must have a node."""
        assert self.session is not None
        self.session.retire()
        self._link.send((["SESSION", "CLOSE", self.session.id],))
        yield from self._queue.next_reply()
        self.session = None

    def give_away(self) -> Ticket | None:
        """Leave the session to expire as it is, and return the ticket of its latest write."""
        ticket, self.session = self.ticket, None
        return ticket

    def set_aside(self) -> None:
        """Make the session a spare one, or leave it to expire."""
        session, self.session = self.session, None
        if session is not None and self._spare is not None:
            if self._queue.in_doubt and self._queue.waiting and kind_of(self._queue.waiting[0]) == "blocking":
                session.retire()
            self._spare.append(session)

    def start_closing_all(self) -> int:
        """Send the requests that close this session and all spare ones, and return their number."""
        self.set_aside()
        closing: list[Request] = []
        with suppress(IndexError):
            while self._spare:
                closing.append(["SESSION", "CLOSE", self._spare.pop().id])
        self._link.send(closing)
        return len(closing)


def _take_spare(sessions: list[ClientSession], user: str) -> ClientSession | None:
    """Remove and return a session of this user. With another user's, a lost reply would have an unknown outcome."""
    for session in sessions[::-1]:
        if session.user == user:
            with suppress(ValueError):  # another thread was faster
                sessions.remove(session)
                return session
    return None
