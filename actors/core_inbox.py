"""The mailbox of the core: told messages, and what comes from outside when there are none."""

import socket
from collections import deque
from collections.abc import Callable
from typing import Final

from pykka._actor import ActorInbox
from pykka._envelope import Envelope

from actors.intake import DATAGRAMS_AT_ONCE, Intake, UdpIntake
from actors.logical_clock import LogicalClock
from messages.consensus import ElectionTimeout
from messages.socket_reader import Datagrams

__all__ = ["DATAGRAMS_AT_ONCE", "CoreInbox"]

_POLL_EVERY: Final = 4
"""After so many told messages room is made for what comes: a system's buffer may hold only a few hundred datagrams.

Not sooner: each look lets another thread have the interpreter, and this one may have to wait for it.
"""


class _Deferred(Envelope[object]):
    """An election timeout that has let others speak first."""

    __slots__ = ()


class CoreInbox(ActorInbox):
    """The mailbox of the core, which the actors beside it share, and which a transport fills, too.

    Told messages come in the order in which they were told. When there are none, what has come from outside is given
    to its readers, here, on the core's thread. Without an `intake`, that is what the UDP socket `bound` holds.

    Only an election timeout comes behind what has come by then: if this thread was busy for long, the others may have
    been heard in time, and nobody has listened.
    """

    def __init__(self, bound: socket.socket, clock: LogicalClock, intake: Intake | None = None) -> None:
        self._intake: Final = UdpIntake(bound, clock) if intake is None else intake
        self._told: Final[deque[Envelope[object] | Callable[[], object]]] = deque()
        self._is_waiting = False
        self._handled_since_poll = 0
        self._drops_on_overflow: Final = intake is None
        """Whether what is not taken in time is lost, as by a UDP socket; other transports keep it, or let it wait."""

    @property
    def read(self) -> Callable[[Datagrams], object] | None:
        """What is given the datagrams of the socket."""
        return self._intake.read

    @read.setter
    def read(self, read: Callable[[Datagrams], object]) -> None:
        self._intake.read = read

    def put(self, envelope: Envelope[object], /) -> None:
        """Queue a message for the core."""
        self.queue(envelope)

    def queue(self, told: Envelope[object] | Callable[[], object]) -> None:
        """Queue a message for the core, or one for an actor beside it; wake the thread if it waits for the network."""
        self._told.append(told)
        if self._is_waiting:
            self._is_waiting = False
            self._intake.wake()

    def get(self) -> Envelope[object]:
        """Wait for a message to the core; meanwhile the readers and the actors beside it do their part."""
        while True:
            if not self._told:
                self._read()
                continue
            if self._drops_on_overflow:
                self._drain_socket()
            told = self._told.popleft()
            if not isinstance(told, Envelope):
                told()
            elif type(told.message) is not ElectionTimeout or isinstance(told, _Deferred) or not self._intake.look():
                return told
            else:
                self._intake.deliver()
                self._told.append(_Deferred(told.message))

    def _drain_socket(self) -> None:
        self._handled_since_poll += 1
        if self._handled_since_poll >= _POLL_EVERY:
            self._handled_since_poll = 0
            self._intake.look()

    def empty(self) -> bool:
        """Whether no told message waits; datagrams may be lost."""
        return not self._told

    def _read(self) -> None:
        """Hand on what has come meanwhile, in one batch; or wait for the next, and lose no time with it.

        A UDP socket that is waited for gives one datagram, so it is looked at first; other transports give all.
        """
        self._handled_since_poll = 0
        if (self._drops_on_overflow and self._intake.look()) or self._wait():
            self._intake.deliver()

    def _wait(self) -> bool:
        """Whether anything has come, and not only somebody who woke this thread for a told message.

        Who tells looks at `_is_waiting` after queueing, and this looks at the queue after setting it: one of them sees.
        """
        self._is_waiting = True
        has_come = not self._told and self._intake.wait()
        self._is_waiting = False
        return has_come
