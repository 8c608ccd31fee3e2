"""A runtime without threads, for the tests of wiring and recording."""

from collections.abc import Callable

from actors.runtime.interface import Interceptors, Receives
from messages.address import Address
from messages.ids import Instant
from messages.socket_reader import Datagrams
from messages.timer import TimerFired
from tests.actors.probes import FakeTimer


class Direct:
    """The address of an actor whose messages wait until the test lets them be handled."""

    def __init__(self, runtime: StillRuntime, handle: Callable[[object], object]) -> None:
        self._runtime = runtime
        self.handle = handle

    def tell(self, message: object, /) -> None:
        self._runtime.waiting.append((self, message))


class StillRuntime:
    """A runtime that builds actors, and delivers messages only when the test says so."""

    def __init__(self) -> None:
        self.interceptors = Interceptors()
        self.names: list[str] = []
        self.built: list[object] = []
        self.timers: list[FakeTimer] = []
        self.waiting: list[tuple[Direct, object]] = []

    def spawn[**P, M](
        self, name: str, actor: Callable[P, Receives[M]], /, *args: P.args, **kwargs: P.kwargs
    ) -> Address[M]:
        built = actor(*args, **kwargs)
        self.names.append(name)
        self.built.append(built)
        return Direct(self, self.interceptors.around(name, built.on_receive))

    def spawn_shared[**P, M](
        self, name: str, actor: Callable[P, Receives[M]], /, *args: P.args, **kwargs: P.kwargs
    ) -> Address[M]:
        return self.spawn(name, actor, *args, **kwargs)

    def spawn_core[**P, M](
        self, name: str, actor: Callable[P, Receives[M]], /, *args: P.args, **kwargs: P.kwargs
    ) -> Address[M]:
        return self.spawn(name, actor, *args, **kwargs)

    def spawn_reader[**P, M](
        self, name: str, reader: Callable[P, Receives[Datagrams | M]], /, *args: P.args, **kwargs: P.kwargs
    ) -> Address[M]:
        self.reader = reader(*args, **kwargs)
        self.names.append(name)
        self.built.append(self.reader)
        self.read = self.interceptors.around(name, self.reader.on_receive)
        return Direct(self, self.read)

    def timer(self, owner: Address[TimerFired], /) -> FakeTimer:
        self.timers.append(FakeTimer())
        return self.timers[-1]

    def dues(self) -> list[Instant]:
        """Return the due time of each timer that is set."""
        return [timer.due for timer in self.timers if timer.alarms]

    def settle(self) -> None:
        """Deliver all pending messages, in order."""
        while self.waiting:
            address, message = self.waiting.pop(0)
            address.handle(message)
