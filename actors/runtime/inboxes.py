"""The queues of actors that have their own threads. The socket reader's queue also takes in the node's input.

Input means datagrams and the expiries of the election timer. Separate queues need three rules for it:

1. Input waits while an actor is behind (backpressure). All other messages result from input or from the replicators'
   timers, so a burst fills no queue. Requests that arrive meanwhile form one batch, and share their AppendEntries.
2. The socket is still read meanwhile, up to one batch, because its buffer may hold only a few hundred datagrams.
3. An expiry follows the datagrams that arrived before it. Otherwise a busy or paused follower would start an
   election although a heartbeat waits in its socket.
"""

import queue
import threading
from collections import deque
from collections.abc import Callable
from functools import partial
from typing import Final, override

from actors.runtime.clock import now
from actors.runtime.intake import UdpIntake
from actors.runtime.pykka_internals import Envelope
from messages.address import Address
from messages.timer import TimerFired
from util.wakeup import Wakeup

_POLL_S: Final = 0.001
"""Seconds between two reads of the socket while an actor is behind."""


class Inbox:
    """An actor's queue. The actor is *behind* while it has more than `backlog_max` unfinished messages."""

    def __init__(self, backlog_max: int) -> None:
        self.backlog_max: Final = backlog_max
        self.finished = 0
        """Number of handlers that have returned, including `on_start`."""
        self.unfinished: Final = deque([None])
        """One item for each queued or running handler. Unlike a counter, it needs no lock."""
        self._queue: Final[queue.SimpleQueue[Envelope[object]]] = queue.SimpleQueue()
        self._caught_up: Final = Wakeup()
        self._is_awaited = False

    def put(self, envelope: Envelope[object], /) -> None:
        """Queue a message. This never blocks, so actors cannot deadlock."""
        self.unfinished.append(None)
        self._queue.put(envelope)

    def get(self) -> Envelope[object]:
        """Wait for the next message. pykka calls this when the previous handler has returned."""
        self.finished += 1
        self.unfinished.pop()
        if self._is_awaited and len(self.unfinished) <= self.backlog_max:
            self._caught_up.set()
        return self._next()

    def _next(self) -> Envelope[object]:
        return self._queue.get()

    def empty(self) -> bool:
        """Return True if no message is queued."""
        return self._queue.empty()

    def wait(self, backlog_max: int) -> None:
        """Wait briefly for the actor to have at most `backlog_max` unfinished messages. It may return early."""
        self._is_awaited = True
        if len(self.unfinished) > backlog_max:
            self._caught_up.wait(_POLL_S)
        self._is_awaited = False


class SocketInbox(Inbox):
    """The socket reader's queue. While it is empty, its thread waits on the socket, and queues what arrives."""

    def __init__(self, intake: UdpIntake, fail_stop: Callable[[BaseException], None]) -> None:
        super().__init__(backlog_max=0)
        intake.read = lambda datagrams: Inbox.put(self, Envelope(datagrams))
        self._intake: Final = intake
        self._fail_stop: Final = fail_stop
        self._inboxes: Final[list[tuple[Inbox, threading.Event]]] = []
        self._expiries: Final[deque[Callable[[], None]]] = deque()
        self._due = 0
        """Number of expiries that are older than the last read of the socket."""
        self._opened: Final = threading.Event()
        self._taking: Final = threading.Lock()
        """Held while the reader's thread takes input."""
        self._is_closed = False

    @override
    def put(self, envelope: Envelope[object], /) -> None:
        """Queue a message, and interrupt the wait on the socket."""
        super().put(envelope)
        self._intake.wake()

    def watch(self, inbox: Inbox, stopped: threading.Event) -> None:
        """Hold input back while the actor with this inbox is behind. If it has `stopped` by then, the input ends."""
        self._inboxes.append((inbox, stopped))

    def after_datagrams(self, owner: Address[TimerFired]) -> Address[TimerFired]:
        """Return an address that passes each expiry to `owner` once the earlier datagrams are decoded."""
        return _Expiries(owner, self._expiries, self._intake)

    def open(self) -> None:
        """Begin to take input."""
        self._opened.set()

    @override
    def _next(self) -> Envelope[object]:
        if not self._opened.is_set():  # `wait` takes a lock, while Consensus waits for the GIL
            self._opened.wait()
        try:
            with self._taking:
                while self.empty() and not self._is_closed:
                    self._take_input()
        except Exception as error:  # noqa: BLE001  # it stops the node
            self._is_closed = True
            self._fail_stop(error)
        return super()._next()

    def _take_input(self) -> None:
        intake = self._intake
        for _ in range(self._due):
            self._expiries.popleft()()
        if not (intake.has_datagrams or self._expiries):
            intake.wait()
        self._wait_for_actors()
        self._due = len(self._expiries)
        if intake.look() and not self._is_closed:
            intake.deliver()

    def _wait_for_actors(self) -> None:
        for inbox, stopped in self._inboxes:
            while inbox is not self and len(inbox.unfinished) > inbox.backlog_max and not self._is_closed:
                if stopped.is_set():
                    self._is_closed = True
                inbox.wait(inbox.backlog_max)
                self._intake.look()

    def close(self, within_s: float) -> None:
        """End the input, and wait until all actors are idle, but at most `within_s`."""
        deadline = now() + within_s
        self._is_closed = True
        self._opened.set()
        self._intake.wake()
        if not self._taking.acquire(timeout=within_s):
            return
        self._taking.release()
        while now() < deadline:
            inboxes = [inbox for inbox, stopped in self._inboxes if not stopped.is_set()]
            finished = [inbox.finished for inbox in inboxes]
            if busy := next((inbox for inbox in inboxes if inbox.unfinished), None):
                busy.wait(0)
            elif finished == [inbox.finished for inbox in inboxes]:  # no message moved during the search
                return


class _Expiries:
    """A timer's address in a `SocketInbox`."""

    def __init__(self, owner: Address[TimerFired], expiries: deque[Callable[[], None]], intake: UdpIntake) -> None:
        self._owner: Final = owner
        self._expiries: Final = expiries
        self._intake: Final = intake

    def tell(self, message: TimerFired, /) -> None:
        """Queue the expiry, and wake the reader's thread."""
        self._expiries.append(partial(self._owner.tell, message))
        self._intake.wake()
