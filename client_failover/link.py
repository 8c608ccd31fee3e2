"""One connection to one node, without its socket: requests out, replies in, and the detection of its failure.

The client's logic is written as generators, `Steps`. `yield deadline` waits for the next event, or until that time.
"""

import math
from collections import deque
from collections.abc import Callable, Generator, Iterable
from enum import Enum, auto
from typing import Final, Literal, Protocol, TypeAlias, TypeVar

from client_failover.frames import ReplySplitter, encode, text_of
from client_failover.nodes import NodeList, SocketAddress
from client_failover.state import ConnectionState
from client_failover.tracking import PUSH
from client_failover.witnesses import WAIT_MIN_S, Ask, Schedule, next_question_at, schedule_for
from protocol.resp import notices
from protocol.resp.parser import Request

T = TypeVar("T")
Steps: TypeAlias = Generator[float, None, T]
NextReply: TypeAlias = Callable[[], Steps[bytes]]

SILENCE_S: Final = 2.5 * notices.ALIVE_INTERVAL_S
"""Seconds without a byte after which a node counts as frozen. A running node sends notices while a request waits."""

SLOWEST_BYTES_PER_S: Final = 2_000_000
"""The rate at which a node is assumed to receive and parse a request. It sends no notice before that is done."""

_NOTICE: Final = notices.PREFIX.encode()
_OUTAGES: Final = (b"-UNAVAILABLE", b"-UNKNOWN", b"-LOADING", b"-ERR max number of clients", b"-ERR this node speaks")
MESSAGES: Final = tuple(
    kind + rest
    for kind in (b"*", b">")
    for rest in (b"3\r\n$7\r\nmessage\r\n", b"4\r\n$8\r\npmessage\r\n", b"3\r\n$8\r\nsmessage\r\n")
)
_NO_NEWS: Final = (notices.ALIVE.encode(), notices.STALLED.encode(), notices.POSITION.encode(), PUSH, *MESSAGES)
"""The starts of the frames that a client may drop when it moves. Any other may end its wait."""


class Transport(Protocol):
    """The sockets of a resumable connection: one to the application, and at most one to a node. No method blocks."""

    def connect(self, address: SocketAddress, /) -> None:
        """Start connecting to a node. A failure is reported to `ResumableConnection.disconnected`."""

    def send(self, data: bytes, /) -> None:
        """Send bytes to the node, as soon as the connection is established."""

    def disconnect(self) -> None:
        """Drop the connection to the node. Nothing of it may be reported afterwards."""

    def deliver(self, data: bytes, /) -> None:
        """Send replies or pub/sub messages to the application."""

    def close(self, reason: str, /) -> None:
        """Close the application's connection after the delivered data. `reason` is empty unless something failed."""


Cause: TypeAlias = Literal["broken", "silent", "refused", "unknown", "moved"]


class UntrustedReason(str):
    """The reason for a failed connection, if the node's TLS certificate was rejected.

    If that holds for every node, waiting does not help. The type decides this, and the text is only for people.
    """

    __slots__ = ()


class NodeLostError(Exception):
    """The end of a link. With the cause `refused`, the request in flight is known not to have executed."""

    def __init__(self, cause: Cause, text: str) -> None:
        super().__init__(text)
        self.cause: Final = cause
        self.reason: Final = text


class GiveUpError(Exception):
    """The application's connection cannot be continued."""


class UntrustedError(GiveUpError):
    """The TLS certificate of every node was rejected."""


class OutageError(GiveUpError):
    """The application's connection cannot be continued, but a later one may succeed with the same requests."""


class NoNodeError(OutageError):
    """No node has served within the time limit."""


class LinkState(Enum):
    """CLOSED -> IDLE <-> WAITING, and from either back to CLOSED. A link can be opened again, to any node."""

    CLOSED = auto()
    IDLE = auto()
    WAITING = auto()
    """A reply is awaited."""


class Link:
    """The connection to the current node, and the time of the latest event. `poll` returns only the replies.

    Invalidations go to the `Tracking` of `state`, and notices that do not concern the link itself to `on_notice`.
    """

    def __init__(
        self,
        transport: Transport,
        nodes: NodeList,
        state: ConnectionState,
        now: float,
        ask: Ask | None,
        on_notice: Callable[[str], None],
    ) -> None:
        self._transport: Final = transport
        self._nodes: Final = nodes
        self._connection: Final = state
        self._ask: Final = ask
        self._on_other_notice: Final = on_notice
        self.state = LinkState.CLOSED
        self.address: SocketAddress | None = None
        """The node's address; None while the link is closed."""
        self.now = self.heard_at = self.sent_at = now
        self.fails_at = math.inf
        """The time at which the latest wait for a reply ends with a failure, unless the node sends something."""
        self._alive_at = self._stalled_at = -math.inf
        self.has_notices = False
        """False if the server has rejected `SESSION ATTACH`, as a proxy does. It then has no sessions either."""
        self.is_paused = False
        self.on_message: Callable[[bytes], None] | None = None
        self._on_replay: Callable[[], None] = lambda: None
        self.splitter = ReplySplitter()
        self._frames: Final[deque[bytes]] = deque()
        self._failure: NodeLostError | None = None
        self._sending_s = 0.0
        self._schedule = Schedule()

    @property
    def buffered_bytes(self) -> int:
        """The size of an incomplete reply."""
        return len(self.splitter.buffer)

    @property
    def working_at(self) -> float:
        """The latest time at which the node has shown that it works on the requests in flight, and is not stalled."""
        if self.state is not LinkState.WAITING:
            return -math.inf
        if not self.has_notices:
            return self.now  # such a node shows nothing, and has a time limit of its own
        receives_until = min(self.sent_at + self._sending_s, self.now)
        return max(self.heard_at if self.splitter.buffer else self._alive_at, receives_until)

    @property
    def has_unread(self) -> bool:
        """True if bytes have arrived that `poll` has not handled."""
        return bool(self._frames or self.splitter.buffer)

    @property
    def has_unread_kill(self) -> bool:
        """True if `poll` will find the notice that the connection was killed."""
        return notices.KILLED.encode() in self._frames

    def open(self, address: SocketAddress) -> None:
        """Connect to a node."""
        self.close()
        self.state, self.address, self.has_notices = LinkState.IDLE, address, True
        self._schedule = Schedule()
        self._transport.connect(address)

    def close(self) -> None:
        """Drop the connection, and all that it has received."""
        if self.state is not LinkState.CLOSED:
            self.state, self.address, self._failure, self.splitter = LinkState.CLOSED, None, None, ReplySplitter()
            self._frames.clear()
            self._transport.disconnect()

    def note_attached(self, reply: bytes) -> None:
        """Take the reply to `SESSION ATTACH`."""
        self.has_notices = reply == b"+OK\r\n"

    def route_messages(self, to: Callable[[bytes], None] | None, on_replay: Callable[[], None] = lambda: None) -> None:
        """Set the receivers of pub/sub messages, and of the notice that a replay begins. None makes them replies."""
        self.on_message, self._on_replay = to, on_replay

    def note_alive(self, at: float) -> None:
        """Count the node's silence only from this time on."""
        self.heard_at = max(self.heard_at, at)

    def set_paused(self, is_paused: bool, now: float) -> None:
        """Note that the driver stops or continues reading."""
        self.is_paused, self.heard_at = is_paused, now

    def feed(self, data: bytes, now: float) -> None:
        """Take bytes from the node."""
        self.heard_at = self.now = now
        try:
            self._frames.extend(self.splitter.feed(data))
        except ValueError as error:
            self.fail("broken", f"it does not speak the Redis protocol: {error}")

    def fail(self, cause: Cause, text: str) -> None:
        """End the link once the replies that have arrived are consumed."""
        if self.address is not None and self._failure is None:
            self._failure = NodeLostError(cause, text)

    def send(self, requests: Iterable[Request]) -> None:
        """Send requests."""
        data = b"".join(map(encode, requests))
        self.heard_at = self.sent_at = self.now
        self._sending_s = len(data) / SLOWEST_BYTES_PER_S
        self._transport.send(data)

    def poll(self) -> bytes | None:
        """Return the next reply, or None if it has not arrived. Raises `NodeLostError` if it never will."""
        frames = self._frames
        while frames:
            frame = frames.popleft()
            if self.has_notices and frame.startswith(_NOTICE):
                self._on_notice(frame.decode("latin-1"))
            elif self.on_message is not None and frame.startswith(MESSAGES) and not self._is_resp3_array(frame):
                self.on_message(frame)
            elif frame.startswith(PUSH):
                self._connection.tracking.forward(frame)
            else:
                return frame
        if self._failure is not None:
            raise self._failure
        return None

    def take_values(self, most: int) -> list[bytes]:
        """Return up to `most` next replies that `poll` would only pass on: those that are strings, numbers or null."""
        frames, values = self._frames, list[bytes]()
        while frames and frames[0][0] in b"$:_" and len(values) < most:
            values.append(frames.popleft())
        return values

    def _is_resp3_array(self, frame: bytes) -> bool:
        """In RESP3, only a push is a message. An array that looks like one is a reply, such as that to LRANGE."""
        return frame[:1] == b"*" and self._connection.is_resp3()

    def _on_notice(self, notice: str) -> None:
        if notice == notices.MOVE:
            raise NodeLostError("moved", "it is stopping, or has lost its majority")
        if notice == notices.REPLAY:
            self._on_replay()
        elif notice == notices.ALIVE:
            if self.now > self._stalled_at + notices.ALIVE_INTERVAL_S:
                self._alive_at = self.now
        elif notice == notices.STALLED:
            self._stalled_at = self.now
            self._on_stall()
        elif notice.startswith(notices.NODES):
            self._nodes.learn(notice.removeprefix(notices.NODES))
        elif (timeout_ms := notice.removeprefix(notices.ELECTION_TIMEOUT).rstrip()).isdecimal():
            self._schedule = schedule_for(int(timeout_ms))
        else:
            self._on_other_notice(notice)

    def _on_stall(self) -> None:
        """Raise `NodeLostError` if another node has served while this one could not; otherwise probe one."""
        if self._ask is None or self.address is None or not self._may_leave_early:
            return
        nodes, now = self._nodes, self.now
        if (serving := nodes.witnesses.take_alternative(self.address, now)) is None:
            if (question := nodes.witnesses.probe(self.address, nodes.candidates(now), now)) is not None:
                self._ask(question)
        elif all(frame.startswith(_NO_NEWS) for frame in self._frames):
            nodes.replace(self.address, serving)
            raise NodeLostError("moved", "it does not reach the leader, or is far behind")

    def next_frame(self, silence_s: float, until: float = math.inf, *, may_block: bool = False) -> Steps[bytes]:
        """Wait for the next reply, at most `until` that time, and while the node is silent for under `silence_s`.

        The wait also ends if a witness says that the node is down. A command that `may_block` is expected to take long,
        so for it only silence is a reason to ask.
        """
        began_at = asked_at = self.now
        while (frame := self.poll()) is None:
            self.state, question_at = LinkState.WAITING, math.inf
            self.fails_at = math.inf if self.is_paused else min(self.heard_at + silence_s + self._sending_s, until)
            if self.now >= self.fails_at:
                cause: Cause = "silent" if self.now < until else "unknown"
                raise NodeLostError(cause, "no reply in time")
            if self._may_leave_early:
                asked_at, question_at = self._consult_witness(began_at, asked_at, may_block=may_block)
            yield min(self.fails_at, question_at)
        self.state = LinkState.IDLE
        return frame

    @property
    def _may_leave_early(self) -> bool:
        """True if a write in flight has a session, so that leaving a node that might recover costs no error."""
        return self._ask is not None and self.has_notices and not self.is_paused

    def _consult_witness(self, began_at: float, asked_at: float, *, may_block: bool) -> tuple[float, float]:
        """Raise `NodeLostError` if the node is down, and ask if that is due. Return the last and next time to ask."""
        assert self.address is not None
        assert self._ask is not None
        witnesses, now, schedule = self._nodes.witnesses, self.now, self._schedule
        if witnesses.is_down(self.address, began_at, now):
            if now < (leaves_at := began_at + WAIT_MIN_S):
                return asked_at, leaves_at
            raise NodeLostError("silent", "no reply, and another node cannot reach it")
        due_since = math.inf if may_block else began_at
        due = next_question_at(schedule, due_since, self.heard_at, asked_at)
        if now >= due:
            asked_at, due = now, next_question_at(schedule, due_since, self.heard_at, now)
            others = [each for each in self._nodes.candidates(now) if each != self.address] or self._nodes.addresses
            if (question := witnesses.question(self.address, others, now, schedule.interval_s)) is not None:
                self._ask(question)
        return asked_at, due

    def sleep(self, seconds: float) -> Steps[None]:
        """Wait for a time."""
        until = self.now + seconds
        while self.now < until:
            yield until


def check_outage(frame: bytes) -> bytes:
    """Return a reply, or raise `NodeLostError` if it is an error that another node or a later attempt may avoid."""
    if frame.startswith(_OUTAGES):
        raise NodeLostError("unknown" if frame.startswith(b"-UNKNOWN") else "refused", text_of(frame).partition(" ")[2])
    return frame
