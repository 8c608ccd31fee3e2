"""The runtime of `node.py`: pykka starts each actor on a thread of its own, and its address is its `ActorRef`.

The socket reader's thread waits on the socket (`inboxes`), and one more thread serves all timers.
"""

import contextlib
import socket
from collections.abc import Callable
from typing import Final, cast

import pykka

from actors.ports import Timer
from actors.runtime.inboxes import Inbox, SocketInbox
from actors.runtime.intake import UdpIntake
from actors.runtime.interface import AfterDatagrams, Interceptors, Receives
from actors.runtime.logical_clock import LogicalClock
from actors.runtime.pykka_internals import STARTING, ActorContext, ManagedActor
from actors.runtime.stopping import stop_actors
from actors.runtime.timers import ThreadTimer, TimerThread
from messages.address import Address
from messages.socket_reader import Datagrams
from messages.timer import TimerFired

BACKLOG_MAX: Final = 16
"""Maximum number of messages that may wait for an actor that never blocks, before the node's input is held back."""

BLOCKING_BACKLOG_MAX: Final = 10_000
"""The same for the other actors. It is high, because a leader whose disk hangs needs its timers to step down."""


class PykkaRuntime:
    """Runs each actor as a `pykka.ThreadingActor`, with its own thread and queue.

    `bound` is the node's UDP socket, and `clock` its logical clock. An actor's `on_failure` calls `fail_stop`.
    """

    def __init__(
        self, *, bound: socket.socket, clock: LogicalClock, fail_stop: Callable[[BaseException], None]
    ) -> None:
        self.interceptors: Final = Interceptors()
        self._fail_stop: Final = fail_stop
        self._input: Final = SocketInbox(UdpIntake(bound, clock), self._fail)
        self._timers: Final = TimerThread(fail_stop)
        self._actors: Final[list[pykka.ActorRef[ManagedActor]]] = []
        self._is_stopping = False

    def _start[**P, M](
        self, name: str, inbox: Inbox, actor: Callable[P, Receives[M]], /, *args: P.args, **kwargs: P.kwargs
    ) -> Address[M]:
        if not (isinstance(actor, type) and issubclass(actor, ManagedActor)):
            raise TypeError(f"{name} must be given as a subclass of Actor, so that pykka can start it")
        context = ActorContext(name=name, inbox=inbox, interceptors=self.interceptors, fail_stop=self._fail)
        token = STARTING.set(context)
        try:
            actor_ref = actor.start(*args, **kwargs)
        finally:
            STARTING.reset(token)
        self._actors.append(actor_ref)
        self._input.watch(inbox, actor_ref.actor_stopped)
        return cast("Address[M]", actor_ref)

    def spawn[**P, M](
        self, name: str, actor: Callable[P, Receives[M]], /, *args: P.args, **kwargs: P.kwargs
    ) -> Address[M]:
        """Start an actor that may block."""
        return self._start(name, Inbox(BLOCKING_BACKLOG_MAX), actor, *args, **kwargs)

    def spawn_shared[**P, M](
        self, name: str, actor: Callable[P, Receives[M]], /, *args: P.args, **kwargs: P.kwargs
    ) -> Address[M]:
        """Start an actor that never blocks. Here it gets a thread of its own too."""
        return self._start(name, Inbox(BACKLOG_MAX), actor, *args, **kwargs)

    def spawn_core[**P, M](
        self, name: str, actor: Callable[P, Receives[M]], /, *args: P.args, **kwargs: P.kwargs
    ) -> Address[M]:
        """Start Consensus. New input waits until it is idle."""
        return self._start(name, Inbox(backlog_max=0), actor, *args, **kwargs)

    def spawn_reader[**P, M](
        self, name: str, reader: Callable[P, Receives[Datagrams | M]], /, *args: P.args, **kwargs: P.kwargs
    ) -> Address[M]:
        """Start the actor that reads the socket."""
        return self._start(name, self._input, reader, *args, **kwargs)

    def timer(self, owner: Address[TimerFired], /) -> Timer:
        """Create a timer for `owner`. Only the election timer waits: a busy leader must still reach its followers."""
        waits = isinstance(owner, AfterDatagrams)
        return ThreadTimer(self._timers, self._input.after_datagrams(owner) if waits else _UnlessStopped(owner))

    def run(self) -> None:
        """Begin to deliver datagrams and election timeouts. Call it once all actors are connected."""
        self._input.open()

    def stop(self, within_s: float) -> None:
        """End the input, let the actors finish their messages, and stop them. Each step waits at most `within_s`."""
        self._timers.stop()
        self._input.close(within_s)
        self._is_stopping = True
        stop_actors(self._actors, within_s)

    def _fail(self, error: BaseException) -> None:
        """Stop the node, unless a slow actor has only sent a message to one that `stop` has ended."""
        if not (self._is_stopping and isinstance(error, pykka.ActorDeadError)):
            self._fail_stop(error)


class _UnlessStopped:
    """A timer's address, which drops an expiry that was in flight when its owner stopped."""

    def __init__(self, owner: Address[TimerFired]) -> None:
        self._owner: Final = owner

    def tell(self, message: TimerFired, /) -> None:
        """Pass the expiry on."""
        with contextlib.suppress(pykka.ActorDeadError):
            self._owner.tell(message)
