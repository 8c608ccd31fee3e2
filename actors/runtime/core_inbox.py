"""The queue of the core thread, which reads the network whenever no actor message waits."""

import math
import socket
from collections import deque
from collections.abc import Callable
from typing import Final, Never

from actors.runtime.clock import now
from actors.runtime.intake import DATAGRAMS_AT_ONCE, Intake, TimedIntake, UdpIntake
from actors.runtime.logical_clock import LogicalClock
from actors.runtime.timers import Timers
from messages.socket_reader import Datagrams

__all__ = ["DATAGRAMS_AT_ONCE", "CoreInbox"]

_POLL_EVERY: Final = 4
"""Number of actor messages between two polls of the socket, whose buffer may hold only a few hundred datagrams.

Polling more often is slower: each poll releases the GIL, and this thread may have to wait to get it back.
"""

_FIRE_EVERY: Final = 16
"""Number of actor messages in a row after which due timers fire, although the network is still unread.

It is not 1, because an actor that works in steps sets its timer to the present to let the network be read first.
"""


class CoreInbox:
    """The queue that the actors on the core thread share. Each item is a delivery to one of them, or a callback.

    Items run in FIFO order. When there are none, network input goes to its readers, on this thread. It comes from
    `intake`, or by default from the UDP socket `bound`.

    With a `TimedIntake`, this thread also fires `timers`, after each read. That saves waking a second thread for each.
    """

    def __init__(self, bound: socket.socket, clock: LogicalClock, intake: Intake | None = None) -> None:
        self._intake: Final = UdpIntake(bound, clock) if intake is None else intake
        self._told: Final[deque[Callable[[], object]]] = deque()
        self.is_waiting = False
        """True while the loop has nothing to do, and waits for the network."""
        self.timers: Final = Timers(self._interrupt)
        self._wait_at_most: Final = intake.wait_at_most if isinstance(intake, TimedIntake) else None
        self.fires_timers: Final = self._wait_at_most is not None
        """False if the loop cannot wait for a timer, so that `timers` must stay unused."""
        self._handled_in_a_row = 0
        self.read_at: float = math.inf
        """The time at which the loop last ran out of messages and read the network; infinite before the first read."""
        self._drops_on_overflow: Final = intake is None
        """True if unread input can be lost, as with UDP. Other transports buffer it or apply backpressure."""
        self._in_a_row_max: Final = _POLL_EVERY if self._drops_on_overflow else _FIRE_EVERY

    @property
    def read(self) -> Callable[[Datagrams], object] | None:
        """The callback that receives incoming datagrams."""
        return self._intake.read

    @read.setter
    def read(self, read: Callable[[Datagrams], object]) -> None:
        self._intake.read = read

    def queue(self, told: Callable[[], object]) -> None:
        """Queue a delivery or callback for the core thread, and wake the thread if it is blocked on the network."""
        self._told.append(told)
        if self.is_waiting:
            self.is_waiting = False
            self._intake.wake()

    def _interrupt(self) -> None:
        if self.is_waiting:
            self._intake.wake()

    def run(self) -> Never:
        """Run the items until one raises. Whenever there is none, read the network."""
        while True:
            while not self._told:
                self._read()
            self._handled_in_a_row += 1
            if self._handled_in_a_row >= self._in_a_row_max:
                self._keep_up()
            self._told.popleft()()

    def _keep_up(self) -> None:
        """Do what cannot wait for the end of a long series of messages."""
        self._handled_in_a_row = 0
        if self._drops_on_overflow:
            self._intake.look()
        elif (at := now()) >= self.timers.due:
            self.timers.fire(at)

    def empty(self) -> bool:
        """Return True if no actor message is queued. Unread network input does not count."""
        return not self._told

    def _read(self) -> None:
        """Deliver pending network input as one batch, or block for the next input and deliver it at once.

        A blocking UDP read returns one datagram, so that socket is polled first. Other transports return everything.
        """
        self._handled_in_a_row = 0
        if (self._drops_on_overflow and self._intake.look()) or self._wait():
            self._intake.deliver()
        self.read_at = at = now()
        if at >= self.timers.due:
            self.timers.fire(at)

    def poll(self) -> None:
        """Deliver pending network input without blocking, although messages may be queued."""
        if self._intake.look():
            self._intake.deliver()

    def _wait(self) -> bool:
        """Block until network input or a wake-up arrives, or a timer is due. Return True if there is input.

        A sender checks `is_waiting` after queueing, and this checks the queue after setting it, so no wake-up is lost.
        The same order holds for a thread that sets a timer.
        """
        self.is_waiting = True
        if self._told:
            has_come = False
        elif self._wait_at_most is None:
            has_come = self._intake.wait()
        else:
            has_come = self._wait_at_most(self.timers.deadline - now())
        self.is_waiting = False
        return has_come
