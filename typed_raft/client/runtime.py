"""The I/O that the protocols need, so that one implementation serves threads and asyncio."""

import logging
import time
from collections.abc import Callable, Coroutine
from typing import Any, Final, Protocol, TypeAlias

Word: TypeAlias = str | bytes | int | float

log: Final = logging.getLogger("typed_raft")


class Signal(Protocol):
    """An event that is set once."""

    def set(self) -> None:
        """Wake all waiters. This is safe in any thread, in a signal handler and in a finalizer."""

    async def wait(self, timeout_s: float) -> bool:
        """Return True as soon as the signal is set, or False after `timeout_s`."""


class Runtime(Protocol):
    """A client, a clock and background work. With threads, these coroutines block instead of suspending."""

    def now(self) -> float:
        """Return the seconds of a monotonic clock."""

    def random(self) -> float:
        """Return a random number between 0 and 1."""

    def replacements(self) -> int:
        """Return the number of times that the client has followed its cluster to a restored or recovered one."""

    def close_count(self) -> int:
        """Return a number that grows whenever the client is closed. As in redis-py, it can be used again afterwards."""

    async def execute(self, *command: Word, timeout_s: float = ...) -> Any:  # noqa: ANN401  # any reply
        """Send a command once, and return its undecoded reply. `timeout_s` excludes the time that it may block."""

    async def sleep(self, seconds: float) -> None:
        """Wait."""

    def signal(self) -> Signal:
        """Return a new signal."""

    def spawn(self, work: Coroutine[object, None, None]) -> None:
        """Run `work` in the background."""

    async def call(self, callback: Callable[[], object]) -> None:
        """Call a function of the application; with asyncio, await its result if that is awaitable."""

    async def shield(self, work: Callable[[], Coroutine[object, None, None]]) -> None:
        """Run `work`, which must be repeatable, to its end, even if the caller is cancelled or interrupted."""


def monotonic() -> float:
    """Return the seconds of a monotonic clock that includes a system suspend, where the system has one."""
    return time.clock_gettime(time.CLOCK_BOOTTIME) if hasattr(time, "CLOCK_BOOTTIME") else time.monotonic()


def run_blocking[T](work: Coroutine[object, None, T]) -> T:
    """Return the result of a coroutine that never suspends, without an event loop."""
    try:
        work.send(None)
    except StopIteration as end:
        result: T = end.value
        return result
    work.close()
    raise RuntimeError("A blocking coroutine was suspended.")
