"""The requests of one application connection that have no reply yet, and the history of their attempts.

A request stays in the queue until its reply is delivered, so that it can be sent again to another node. The terms:

- The *leading* requests are those at the head of the queue. Only they are sent, and the others wait for their replies.
- A *run* is the leading requests that are sent together. If it may write, it goes as one `SESSION RUN`, which the
  cluster executes at most once.
- A *whole transaction* is a MULTI, its commands and its EXEC, all in the queue, so that a run can hold it. Any other
  transaction is *open* on the node's connection, and its commands are sent as they arrive.
- A request is *in flight* while a node owes its reply.
- A request is *in doubt* if it may have changed data, and its outcome is not known yet. A write is in doubt from when
  it is sent, and stays so after the loss of its node. If the connection gives up then, the reply is `UNKNOWN`.
- The *history* of the leading requests (`Attempts`) counts the failures that they have met. It ends with their replies.
- A *pipeline* is the requests that an application sends before it reads their replies. A long one arrives at the proxy
  in several *pieces*. Some libraries resend a whole pipeline after a failure, so the queue notes whether an earlier
  part of it may have written.
- A *pop* is a command that removes an element and returns it, such as `LPOP`.

For example, `SET a 1`, `GET a`, `BLPOP jobs 0` is one pipeline. Its first two requests are a run. If the node is lost
before it replies, both are in doubt, and the `BLPOP` is not, because it was never sent.
"""

import math
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field
from itertools import islice
from typing import Final, NamedTuple

from client_failover.attachment import Attachment
from client_failover.commands import NO_ELEMENTS, NOT_QUEUED, POPS, Kind, kind_of, shared_kind, whole_transaction
from client_failover.frames import ReplySplitter, error_reply
from client_failover.link import GiveUpError, NodeLostError, Steps, check_outage
from client_failover.nodes import SocketAddress
from protocol.resp import errors
from protocol.resp.parser import Request
from protocol.resp.text import ascii_lower

RUN_COMMANDS_MAX: Final = 500
RUN_CHARACTERS_MAX: Final = 500_000
"""Maximum size of a run, in commands and in the characters of their arguments. A single command may be larger."""

SUSPECTED_MAX: Final = 2
"""Number of nodes that may fail while a request is in flight before it is no longer sent: it may be the cause."""
SENDS_MAX: Final = 8
"""Number of times that a request is sent to a node that stays up and drops its connection."""
EXHAUSTED: Final = (
    "the request is not sent again, because nodes failed each time that it was in flight, "
    "or the replies exceed a node's output buffer limit"
)

_NOT_RETRIED: Final = errors.NOT_RETRIED.partition(" ")[2]


class Failure(NamedTuple):
    """The reason why a connection gave up, and the numbers of its requests that are unanswered, and in doubt."""

    error: GiveUpError
    unanswered: int
    in_doubt: int


@dataclass(slots=True)
class Attempts:
    """The history of the requests at the head of the queue."""

    breaks: int = 0
    """The number of times that the connection to a node broke while they were in flight."""
    suspected: set[object] = field(default_factory=set)
    """The nodes that they may have crashed: an address for a broken connection, and a number for a lost leader."""
    is_retry: bool = False
    """True if they were in flight at the loss of a node."""
    blocks_until: float | None = None
    """The time at which a blocking command times out, however often it is sent."""
    unblocked: str = ""
    """The node's notice, if `CLIENT UNBLOCK` has ended the wait."""

    @property
    def are_exhausted(self) -> bool:
        """True if the requests must not be sent again."""
        return len(self.suspected) >= SUSPECTED_MAX or self.breaks >= SENDS_MAX

    def note_loss(self, kind: Kind, lost: NodeLostError, address: SocketAddress | None) -> None:
        """Note that the node at `address` was lost with these requests in flight."""
        self.is_retry = True
        if kind != "blocking" and lost.cause == "broken":
            self.breaks += 1
            self.suspected.add(address)
        elif kind != "blocking" and (lost.cause == "unknown" or str(lost).startswith(_NOT_RETRIED)):
            self.suspected.add(len(self.suspected))  # a leader

    def seconds_left(self, timeout_s: float, now: float) -> float:
        """Return the rest of a blocking command's timeout, which runs from the first call."""
        if self.blocks_until is None:
            self.blocks_until = now + timeout_s
        return 0.0 if self.unblocked else self.blocks_until - now


class RequestQueue:
    """The requests in `waiting`, in order. Their replies are appended to `output`."""

    def __init__(self, node: Attachment, output: list[bytes]) -> None:
        self._node: Final = node
        self._state: Final = node.state
        self.output: Final = output
        self.waiting: Final[deque[Request]] = deque()
        self.submitted = 0
        """The number of requests so far."""
        self.has_popped = False
        """True if the latest reply was that of a pop, and had an element."""
        self._first_write: float = math.inf
        """The number of requests before the first run that may write, since the queue was last empty."""
        self.is_pipeline_open = False
        """True if input followed the latest requests, so that the next ones belong to the same pipeline."""
        self.may_continue_pipeline = False
        """True if the next requests may belong to the same pipeline, although its start has all its replies."""
        self._has_earlier_piece_written = False
        """True if a piece of this pipeline that already has all its replies may have written."""
        self.in_flight: Kind | None = None
        """The kind of the requests in flight; None if there are none."""
        self.in_doubt = 0
        """The number of leading requests that may have executed."""
        self.attempts: Attempts | None = None
        """None until the requests at the head have a history."""
        self.transactions: dict[int, int] = {}
        """The whole transactions in the latest run: by the position of each MULTI, the number of requests."""
        self.intercept: Callable[[bytes], bool] | None = None
        """A function that sees each reply first, and returns True to keep it from the application."""

    @property
    def is_blocked(self) -> bool:
        """True while a blocking command is in flight."""
        return self.in_flight == "blocking"

    @property
    def follows_write(self) -> bool:
        """True if the first request is the rest of a pipeline that may have written."""
        return self._first_write < self.submitted - len(self.waiting)

    @property
    def may_follow_write(self) -> bool:
        """True if a client that resends the pipeline of the first request may repeat a write before that request."""
        return self._has_earlier_piece_written or self.follows_write

    def note_write(self) -> None:
        """Note that the leading requests are sent, and may write."""
        self._first_write = min(self._first_write, self.submitted - len(self.waiting))

    def add(self, requests: list[Request]) -> None:
        """Append requests."""
        if requests and not (self.waiting or self.is_pipeline_open):
            self._has_earlier_piece_written = self.may_continue_pipeline and self.may_follow_write
            self._first_write = math.inf
        self.submitted += len(requests)
        self.waiting.extend(requests)

    def replace_first(self, request: Request) -> None:
        """Put a request with the same meaning in place of the first."""
        self.waiting[0] = request

    def set_in_flight(self, kind: Kind | None, in_doubt: int = 0) -> None:
        """Note the kind of request whose reply is awaited, if any, and the number of those that may execute."""
        self.in_flight, self.in_doubt = kind, in_doubt

    def note_loss(self, lost: NodeLostError, *, has_session: bool) -> None:
        """Note the loss of the node. The writes in flight stay in doubt, unless it has refused their whole run."""
        kind, self.in_flight = self.in_flight, None
        if kind is not None:
            self.history().note_loss(kind, lost, self._node.link.address)
            if lost.cause == "refused" and has_session:
                self.in_doubt = 0

    def adopt(self, attempts: Attempts | None, in_doubt: int) -> None:
        """Take the history that the leading requests have got on another connection."""
        self.attempts, self.in_doubt = attempts or Attempts(), in_doubt

    def history(self) -> Attempts:
        """Return the history of the requests at the head."""
        self.attempts = self.attempts or Attempts()
        return self.attempts

    def leading(self, most: int, *, with_transactions: bool) -> tuple[list[Request], bool]:
        """Return the requests for the next run, and True if any of them may write.

        The run has up to `most` commands or whole transactions. It is empty if a MULTI has to be sent by itself.
        """
        run: list[Request] = []
        characters, may_write, rest, is_single = 0, False, iter(self.waiting), len(self.waiting) == 1
        self.transactions = {}
        for request in islice(rest, 1 if self._state.reply_mode == "skip" else most):
            kind = shared_kind(request) or kind_of(request)  # the first is cached
            if kind in {"read", "write"}:
                characters += 0 if is_single else sum(map(len, request))
                if run and characters > RUN_CHARACTERS_MAX:
                    break
                run.append(request)
                may_write = may_write or kind == "write"
            elif not run and kind in {"feed", "discovery"}:
                return [request], False
            else:
                block = whole_transaction(request, islice(rest, RUN_COMMANDS_MAX)) if with_transactions else []
                characters += sum(sum(map(len, each), len(each)) for each in block)
                if not block or characters > RUN_CHARACTERS_MAX:
                    break
                self.transactions[len(run)] = len(block)
                run += block
                may_write = may_write or "write" in map(kind_of, block)
        return run, may_write

    def leading_queued(self) -> list[Request]:
        """Return the requests to add to the open transaction next."""
        run: list[Request] = []
        characters = 0
        for request in islice(self.waiting, 1 if self._state.reply_mode == "skip" else RUN_COMMANDS_MAX):
            characters += sum(map(len, request))
            fits = ascii_lower(request[0]) not in NOT_QUEUED and kind_of(request) not in {"local", "discovery"}
            if run and (characters > RUN_CHARACTERS_MAX or not fits):
                break
            run.append(request)
        return run

    def expand(self, replies: bytes, count: int) -> tuple[bytes, int]:
        """Convert `count` replies of a session, where a transaction has only that of EXEC, to one for each request."""
        if not self.transactions:
            return replies, count
        expanded: list[bytes] = []
        for reply in ReplySplitter().feed(replies):
            expanded += (*self._before_exec(len(expanded)), reply)
        return b"".join(expanded), len(expanded)

    def unknown_outcomes(self, reason: str) -> list[bytes]:
        """Return the replies to the requests in doubt."""
        error = error_reply(f"UNKNOWN {reason}; the command may have executed or may still execute")
        replies: list[bytes] = []
        while len(replies) < self.in_doubt:
            replies += (*self._before_exec(len(replies)), error)
        return replies

    def _before_exec(self, position: int) -> list[bytes]:
        size = self.transactions.get(position)
        return [] if size is None else [b"+OK\r\n", *[b"+QUEUED\r\n"] * (size - 2)]

    def next_reply(self, blocks_s: float = 0.0, *, may_be_outage: bool = True) -> Steps[bytes]:
        """Wait for the node's next reply. A monitor's lines before it are delivered."""
        while True:
            frame = yield from self._node.next_frame(blocks_s, may_block=self.is_blocked)
            if not (self._state.is_monitoring and frame[:1] == b"+" and frame[1:2].isdigit()):
                return check_outage(frame) if may_be_outage else frame
            self.output.append(frame)

    def poll_reply(self) -> bytes | None:
        """Return what `next_reply` would if that needs no wait, or else None. It saves two generators per reply."""
        frame = None if self._state.is_monitoring else self._node.link.poll()
        return frame and check_outage(frame)

    def complete(self, reply: bytes, count: int = 1) -> None:
        """Deliver the replies to the first `count` requests."""
        state = self._state
        if state.reply_mode == "on":
            if self.intercept is None or not self.intercept(reply):
                self.output.append(reply)
        elif state.reply_mode == "skip":
            state.set_reply_mode("on")
        if count:
            self.has_popped = self.waiting[count - 1][0].lower() in POPS and _ends_with_element(reply, count)
        for _ in range(count):
            request = self.waiting.popleft()
            if state.tracking.is_on:
                state.tracking.note_reply(request, self._node.link.now, is_in_transaction=state.transaction is not None)
        self.in_flight, self.in_doubt, self.attempts = None, 0, None
        if self.transactions:
            self.transactions = {}
        self._node.end_outage()

    def complete_values(self, most: int) -> int:
        """Deliver up to `most` plain replies to reads that have arrived, in one step. Return their number."""
        if self._state.reply_mode != "on" or not (values := self._node.link.take_values(most)):
            return 0
        self.output.extend(values[:-1])
        self.complete(values[-1], len(values))
        return len(values)

    def fail_all(self, reason: str) -> None:
        """Reply to all requests with errors. A killed connection gets only those about requests in doubt."""
        if self._state.reply_mode == "on":
            self.output.extend(self.unknown_outcomes(reason))
            refused = 0 if self._state.was_killed else len(self.waiting) - self.in_doubt
            self.output.extend([error_reply(f"UNAVAILABLE {reason}; the command was not executed")] * refused)
        self.waiting.clear()


def _ends_with_element(replies: bytes, count: int) -> bool:
    """Return True if the last of `count` replies, which is that of a pop, has an element."""
    return not (replies if count == 1 else ReplySplitter().feed(replies)[-1]).startswith(NO_ELEMENTS)
