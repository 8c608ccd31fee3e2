"""A simulated Redis node on which handling a message takes virtual time, and blocks the actor's thread meanwhile."""

from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Final

from actors.runtime.interface import Receives, untagged
from actors.runtime.watchdog import WatchdogLimits
from kvstore.wiring import DETACHABLE
from messages.address import Address
from messages.ids import NodeId
from messages.leadership import Leadership
from messages.socket_reader import Datagrams
from messages.wire import Outbound
from simulator.virtual.work import units_in
from simulator.virtual.world.disk import Disk
from simulator.virtual.world.environment import Environment
from simulator.virtual.world.node import Node
from simulator.virtual.world.schedule import AnyMailbox
from util.work import WORK

LIMITS: Final = WatchdogLimits()
_CHARGED: Final = ("store", "gateway")
"""The actors that are charged virtual time for handling a message."""
_HANDOVER_S: Final = 2 * LIMITS.tick_s
"""Maximum seconds for which a slow actor blocks the shared core loop before the watchdog moves the loop elsewhere.

The watchdog must first see a whole tick without a network read.
"""
MESSAGE_MAX_S: Final = 60.0
"""Seconds after which a node gives up on a message. It repeats the node's limit, so that a wrong value there shows."""
_YIELD_S: Final = 1e-6
"""Seconds between two messages of one actor, so that other actors run first, as in the real loop's FIFO queue."""


@dataclass(frozen=True, slots=True, kw_only=True)
class _Handler:
    """A running handler: the run times of its start and end, and whether it is blocked rather than using the CPU."""

    began: float
    ends: float
    is_blocked: bool


class ThreadedNode(Node):
    """A node that models the threads of `actors.runtime.standby`, where several actors share one thread, the core loop.

    The store or the gateway handles a message at once, but its output is held back for the simulated duration of the
    work, and it handles nothing else meanwhile. The loop is blocked too, until the watchdog detaches the actor (if it
    is in `DETACHABLE`) and continues the loop on another thread.
    """

    def __init__(
        self,
        world: Environment,
        name: NodeId,
        incarnation: int,
        *,
        clock_start: float,
        clock_rate: float,
        disk: Disk | None = None,
        back_s: float = 0.0,
    ) -> None:
        super().__init__(
            world, name, incarnation, clock_start=clock_start, clock_rate=clock_rate, disk=disk, back_s=back_s
        )
        assert world.run.config.redis is not None, "simulated threads need a scenario with Redis clients"
        self.unit_s: Final = world.run.config.redis.work_ms / 1000
        self.leader: NodeId | None = None
        """The current leader, as the node's consensus actor last announced it."""
        self.loop_free_at = 0.0
        """The run time until which the core loop is occupied or stopped."""
        self.clients: AnyMailbox
        """The client connections, which are not read while the gateway is busy."""
        self._on_loop: Final[list[AnyMailbox]] = []
        self._handlers: Final[dict[str, _Handler]] = {}
        self._units = 0.0
        self._work_before = 0
        self._output: list[Callable[[], None]] | None = None
        """The deferred sends of the store or gateway while it is handling a message; None at all other times."""

    # --- the runtime -------------------------------------------------------------------------------------------

    def spawn[**P, M](
        self, name: str, actor: Callable[P, Receives[M]], /, *args: P.args, **kwargs: P.kwargs
    ) -> Address[M]:
        """Create an actor with a thread of its own."""
        if name in _CHARGED:
            self.interceptors.add(name, lambda handle: partial(self._handle, name, handle))
        return _HeldAddress(self, super().spawn(name, actor, *args, **kwargs))

    def spawn_shared[**P, M](
        self, name: str, actor: Callable[P, Receives[M]], /, *args: P.args, **kwargs: P.kwargs
    ) -> Address[M]:
        """Create an actor on the core loop."""
        address = self.spawn(name, actor, *args, **kwargs)
        self._join_loop(self._mailboxes[name])
        return address

    def spawn_core[**P, M](
        self, name: str, actor: Callable[P, Receives[M]], /, *args: P.args, **kwargs: P.kwargs
    ) -> Address[M]:
        """Create the core actor, which runs on the loop."""
        return self.spawn_shared(name, actor, *args, **kwargs)

    def spawn_reader[**P, M](
        self, name: str, reader: Callable[P, Receives[Datagrams | M]], /, *args: P.args, **kwargs: P.kwargs
    ) -> Address[M]:
        """Create the socket reader, which runs on the loop."""
        address = super().spawn_reader(name, reader, *args, **kwargs)
        self._join_loop(self._socket)
        return address

    def serve(self, clients: AnyMailbox) -> None:
        """Attach the mailbox of client connections to the core loop, so that it is not read while the loop is
        blocked.
        """
        self.clients = clients
        self._join_loop(clients)

    def _join_loop(self, mailbox: AnyMailbox) -> None:
        mailbox.wakes_at = self.loop_free_at
        self._on_loop.append(mailbox)

    # --- output ------------------------------------------------------------------------------------------------

    def transmit(self, message: Outbound, stamp: int) -> None:
        """Send a message once the executing handler has ended."""
        self.emit(partial(super().transmit, message, stamp), units_in(message))

    def emit(self, send: Callable[[], None], units: float) -> None:
        """Charge the executing handler `units` of work, and call `send` when it has ended."""
        if self._output is None:
            send()
        else:
            self._units += units
            self._output.append(send)

    def _release(self, ended: tuple[str, list[Callable[[], None]]]) -> None:
        """Deliver an actor's held-back messages once its simulated work has ended, and check the invariants."""
        name, output = ended
        if self.is_paused:
            self.when_resumed(partial(self._release, ended))
        elif not self.is_dead:
            self.world.monitor.acting = name
            for send in output:
                send()
            self.world.flush()
            self.world.monitor.check()

    # --- time --------------------------------------------------------------------------------------------------

    @property
    def handler_s(self) -> float:
        """The seconds that the executing handler has taken so far."""
        return (WORK.units - self._work_before + self._units) * self.unit_s  # integers first: rounding must repeat

    def refund(self, units: float) -> None:
        """Take back units of work that the executing handler has only counted, and not done."""
        self._units -= units

    def send_output(self) -> None:
        """Let the output of the store's executing handler leave now, because a long step may follow."""
        if self._output:
            self.world.at(self.world.now + self.handler_s, self._release, ("store", self._output.copy()))
            self._output.clear()

    def _handle[M](self, name: str, handle: Callable[[M], object], message: M) -> None:
        """Execute a handler, and occupy its thread for as long as its work takes."""
        output: list[Callable[[], None]] = []
        self._output, self._units, self._work_before = output, units_in(untagged(message)), WORK.units
        try:
            handle(message)
        finally:
            self._output = None
        seconds = self.handler_s
        if not seconds:
            for send in output:
                send()
            return
        world = self.world
        world.at(world.now + seconds, self._release, (name, output))
        world.works_until = max(world.works_until, world.now + seconds)
        if seconds > MESSAGE_MAX_S:  # from then on, the watchdog silences the node, as for a store that hangs
            ends = world.now + seconds
            world.at(world.now + MESSAGE_MAX_S, lambda _: world.disturbances.hang(self.name, world.now, ends), None)
        self._occupy(name, _Handler(began=world.now, ends=world.now + seconds, is_blocked=False))

    def hang_store(self, until: float) -> None:
        """Block the store in a handler that uses no CPU, from the end of its current one to the run time `until`."""
        running = self._running("store")
        if running is not None:
            self.world.at(running.ends, self.hang_store, until)
        elif until > self.world.now:
            self._occupy("store", _Handler(began=self.world.now, ends=until, is_blocked=True))

    @property
    def store_hangs_since(self) -> float | None:
        """The run time at which the store's current hang began; None while it is idle or works."""
        running = self._running("store")
        return running.began if running is not None and running.is_blocked else None

    def _occupy(self, name: str, handler: _Handler) -> None:
        self._handlers[name] = handler
        mailbox = self._mailboxes[name]
        _delay(mailbox, handler.ends + _YIELD_S)
        if name == "gateway":
            _delay(self.clients, handler.ends)
        if mailbox in self._on_loop:
            self._stop_loop(min(handler.ends, handler.began + _HANDOVER_S) if name in DETACHABLE else handler.ends)
        if handler.ends - handler.began > _HANDOVER_S:
            self.world.disturbances.counts["slow handlers"] += 1

    def _stop_loop(self, until: float) -> None:
        self.loop_free_at = max(self.loop_free_at, until)
        for mailbox in self._on_loop:
            _delay(mailbox, until + (_YIELD_S if mailbox.name in _CHARGED else 0.0))

    def _running(self, name: str) -> _Handler | None:
        handler = self._handlers.get(name)
        return handler if handler is not None and self.world.now < handler.ends else None

    def watch(self) -> float | None:
        """Run one tick of the watchdog, which stops the core loop while an actor is stuck.

        Return the most CPU seconds that a running handler has used since it was detached from the loop, or None if none
        is using the CPU.
        """
        used_s = []
        for name in DETACHABLE:
            if (handler := self._running(name)) is None:
                continue
            detached_s = max(self.world.now - handler.began - _HANDOVER_S, 0.0)
            if LIMITS.stuck(name, blocked_s=detached_s if handler.is_blocked else 0.0, age_s=detached_s):
                self._stop_loop(handler.ends)
            elif not handler.is_blocked:
                used_s.append(detached_s)
        return max(used_s, default=None)


def _delay(mailbox: AnyMailbox, until: float) -> None:
    mailbox.wakes_at = max(mailbox.wakes_at, until)


class _HeldAddress[M]:
    """An actor's address that holds back each message until the sender's simulated work has ended."""

    def __init__(self, node: ThreadedNode, address: Address[M]) -> None:
        self._node: Final = node
        self._address: Final = address

    def tell(self, message: M, /) -> None:
        """Queue `message` once the sender's work has ended. If it is a `Leadership` message, record its leader now."""
        if isinstance(told := untagged(message), Leadership):
            self._node.leader = told.leader
        self._node.emit(partial(self._address.tell, message), units_in(told))
