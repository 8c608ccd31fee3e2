"""Queries from other threads that run on the core thread between two messages, so that actor state needs no locks."""

import queue
from collections.abc import Callable
from typing import Final

TIMEOUT_S: Final = 2.0
"""Maximum wait in seconds for the core thread. If it is blocked for longer, it is not serving clients either."""


class CoreQuery:
    """Runs functions on the core thread and waits for the result. `on_core` schedules a call on that thread."""

    def __init__(self, on_core: Callable[[Callable[[], object]], None]) -> None:
        self.schedule: Final = on_core

    def run[T](self, look: Callable[[], T]) -> T:
        """Return the result of `look` or raise its exception; raise TimeoutError if the core thread does not run it in
        time.
        """
        found: queue.SimpleQueue[tuple[T | None, Exception | None]] = queue.SimpleQueue()

        def do() -> None:
            try:
                found.put((look(), None))
            except Exception as error:  # noqa: BLE001 # re-raised in the caller, so the node keeps running
                found.put((None, error))

        self.schedule(do)
        try:
            seen, error = found.get(timeout=TIMEOUT_S)
        except queue.Empty:
            raise TimeoutError(f"the core thread did not respond within {TIMEOUT_S:.0f} s") from None
        if error is not None:
            raise error
        return seen  # type: ignore[return-value] # without an error, it is the result of `look`
