"""Tasks without I/O, and the clients that run them on a thread or in an event loop."""

import inspect
import random
import time
from collections.abc import Callable, Generator, Iterator
from typing import Any, ClassVar, Final, Protocol, TypeAlias, TypeVar, cast

from typed_raft.objects.errors import ObjectError
from util.method_context import in_method

R = TypeVar("R")
Exchange: TypeAlias = Generator[tuple[object, ...] | float, Any, R]
"""A task without I/O, for threads and asyncio alike. It yields commands, which return their replies, and pauses.

An exception is passed in both directions as a value.
"""

_TIMEOUT_S: Final = 10.0
"""The failover timeout of a client that is not from `connect`."""
_DELAY_S: Final = 0.05
_DELAY_MAX_S: Final = 1.0


class Client(Protocol):
    """A client of `typed_raft.connect` or `typed_raft.asyncio.connect`, or any other redis-py client."""

    def execute_command(self, *arguments: Any, **options: Any) -> Any:  # noqa: ANN401  # as in redis-py
        """Send a command, and return its reply or an awaitable of it."""


class Connection:
    """A client that runs exchanges. `label` names the caller in an error about the client."""

    is_in_worker: ClassVar = False
    """True once a worker serves calls. Unlike `in_method`, it covers the threads that a method starts."""

    def __init__(self, store: Client, label: str) -> None:
        if not callable(getattr(store, "execute_command", None)) or hasattr(store, "command_stack"):
            raise TypeError(f"{label} needs a client from typed_raft.connect(), not {type(store).__name__}.")
        self.store: Final = store
        self._is_async: Final = inspect.iscoroutinefunction(store.execute_command)

    @property
    def close_count(self) -> int:
        """The number of times that a client from `connect` was closed. Another request would open it again."""
        return getattr(self.store, "close_count", 0)

    def _check_outside(self, label: str) -> None:
        if self.is_in_worker or in_method.get():
            remedy = "use self for the same object, and call_on for another"
            raise ObjectError(f"{label} cannot be called from a method, because methods run one at a time: {remedy}.")

    def retry_delays(self) -> Iterator[float]:
        """Yield the seconds before each retry, until the client's failover timeout has passed.

        The delays grow, and have jitter, because each retry takes the leader's time from the work that it waits for.
        """
        options = getattr(getattr(self.store, "connection_pool", None), "connection_kwargs", {})
        deadline = time.monotonic() + getattr(options.get("nodes"), "failover_timeout_s", _TIMEOUT_S)
        delay_s = _DELAY_S
        while (left_s := deadline - time.monotonic()) > 0:
            yield min(delay_s * random.SystemRandom().uniform(0.5, 1), left_s)
            delay_s = min(2 * delay_s, _DELAY_MAX_S)

    def run(self, exchange: Exchange[R], label: str) -> R:
        """Run an exchange with a blocking client."""
        self._check_outside(label)
        if self._is_async:
            raise TypeError(
                f"{label} would block: with an asyncio client, write 'await obj.method.aio(...)', and read fields in a "
                "query. Read a watch with 'async for'."
            )
        return unless_exception(self._outcome(exchange))

    def _outcome(self, exchange: Exchange[R]) -> R:
        """Return an exchange's result or exception. A thread must not raise that: no future takes a StopIteration."""
        reply: object = None
        while True:
            try:
                step = exchange.send(reply)
            except StopIteration as end:
                return cast("R", end.value)
            try:
                if isinstance(step, tuple):
                    reply = self.store.execute_command(*step, NEVER_DECODE=True)
                else:
                    time.sleep(step)
            except Exception as error:  # noqa: BLE001  # the exchange raises it
                reply = error

    async def run_async(self, exchange: Exchange[R], label: str, *, is_long: bool = False) -> R:
        """Run an exchange with an asyncio client, or with a blocking one on another thread.

        One that `is_long` gets its own thread, so that it does not keep others out of the event loop's small pool.
        """
        import asyncio  # noqa: PLC0415  # slow to import, and a node's worker does not need it
        from concurrent.futures import ThreadPoolExecutor  # noqa: PLC0415  # likewise

        self._check_outside(label)
        if not self._is_async and is_long:
            result = (thread := ThreadPoolExecutor(1)).submit(self._outcome, exchange)
            thread.shutdown(wait=False)
            return unless_exception(await asyncio.wrap_future(result))
        if not self._is_async:
            return unless_exception(await asyncio.to_thread(self._outcome, exchange))
        reply: object = None
        while True:
            try:
                step = exchange.send(reply)
            except StopIteration as end:
                reply = end.value
                break
            try:
                if isinstance(step, tuple):
                    reply = await self.store.execute_command(*step, NEVER_DECODE=True)
                else:
                    await asyncio.sleep(step)
            except Exception as error:  # noqa: BLE001  # the exchange raises it
                reply = error
        return unless_exception(cast("R", reply))


def unless_exception[R](result: R) -> R:
    """Return a result, or raise it if it is an exception."""
    if isinstance(result, Exception):
        raise result
    return result


class Operation[R]:
    """A built-in operation on an object: call it, or await its `aio`."""

    def __init__(self, connection: Connection, label: str, exchange: Callable[[], Exchange[R]]) -> None:
        self._connection, self._label, self._exchange = connection, label, exchange

    def __call__(self) -> R:
        """Run the operation."""
        return self._connection.run(self._exchange(), self._label)

    async def aio(self) -> R:
        """Run the operation without blocking the event loop."""
        return await self._connection.run_async(self._exchange(), self._label)
