"""The interface of a runtime. Real threads, the simulator and replay implement it, and run the same actors."""

from collections.abc import Callable
from typing import Any, Final, Protocol, TypeAlias

from msgspec import Struct

from actors.ports import Timer
from messages.address import Address
from messages.socket_reader import Datagrams
from messages.timer import TimerFired

Handler: TypeAlias = Callable[[Any], object]
"""A function that takes the items of one mailbox. Their type was checked when they were sent."""


class Receives[M](Protocol):
    """Any actor, typed by the messages that its `on_receive` accepts."""

    def on_receive(self, message: M, /) -> object:
        """Handle one message."""


class Interceptors:
    """The functions that a runtime calls between a mailbox and `on_receive`, like Akka's `aroundReceive`."""

    def __init__(self) -> None:
        self._by_actor: Final[dict[str, list[Callable[[Handler], Handler]]]] = {}

    def add(self, name: str, wrap: Callable[[Handler], Handler]) -> None:
        """Wrap the deliveries to the actor that is next spawned as `name`. The last one added runs first."""
        self._by_actor.setdefault(name, []).append(wrap)

    def around(self, name: str, handle: Handler) -> Handler:
        """Return the handler of the new actor `name`, wrapped in its interceptors."""
        for wrap in self._by_actor.pop(name, ()):
            handle = wrap(handle)
        return handle


class Tagged[M](Struct, frozen=True):
    """A queued message with the delivery that caused it. The recorder adds the tag, and its interceptor removes it."""

    cause: tuple[str, int]
    message: M


def untagged(item: object) -> object:
    """Return the message in an item of a mailbox."""
    return item.message if isinstance(item, Tagged) else item


class AfterDatagrams(Struct, frozen=True):
    """The address of a timer's owner whose timeouts must not overtake the datagrams that have already arrived."""

    owner: Address[TimerFired]

    def tell(self, message: TimerFired, /) -> None:
        """Pass the expiry on."""
        self.owner.tell(message)


class Runtime(Protocol):
    """Runs actors and their timers.

    Each actor has a name, unique within its replica, because pykka's own URNs are random. The four ways to spawn
    declare what an actor needs, and the runtime chooses the threads.
    """

    @property
    def interceptors(self) -> Interceptors:
        """The interceptors for actors that are about to be spawned."""

    def spawn[**P, M](
        self, name: str, actor: Callable[P, Receives[M]], /, *args: P.args, **kwargs: P.kwargs
    ) -> Address[M]:
        """Create an actor of the class `actor` with a thread of its own, and return its typed address."""

    def spawn_shared[**P, M](
        self, name: str, actor: Callable[P, Receives[M]], /, *args: P.args, **kwargs: P.kwargs
    ) -> Address[M]:
        """Create an actor that never blocks, and so may share a thread."""

    def spawn_core[**P, M](
        self, name: str, actor: Callable[P, Receives[M]], /, *args: P.args, **kwargs: P.kwargs
    ) -> Address[M]:
        """Create Consensus, which must get the datagrams that have arrived before it gets an election timeout."""

    def spawn_reader[**P, M](
        self, name: str, reader: Callable[P, Receives[Datagrams | M]], /, *args: P.args, **kwargs: P.kwargs
    ) -> Address[M]:
        """Create the actor that receives the network's datagrams."""

    def timer(self, owner: Address[TimerFired], /) -> Timer:
        """Create a timer that sends its expiries to `owner`."""
