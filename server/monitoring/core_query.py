"""Asks the core's thread, from another one: what it owns is looked at between two messages, and nothing is locked."""

import queue
from collections.abc import Callable
from typing import Final, TypeVar

TIMEOUT_S: Final = 2.0
"""A core that is busy for longer serves nobody."""

T = TypeVar("T")


class CoreQuery:
    """`on_core` has the core's thread do something soon."""

    def __init__(self, on_core: Callable[[Callable[[], object]], None]) -> None:
        self._on_core: Final = on_core

    def run(self, look: Callable[[], T]) -> T:
        """What `look` finds there; raises what it raises, and TimeoutError when the core does not get to it."""
        found: queue.SimpleQueue[tuple[T | None, Exception | None]] = queue.SimpleQueue()

        def do() -> None:
            try:
                found.put((look(), None))
            except Exception as error:  # noqa: BLE001  # whoever asks is told, and the node goes on
                found.put((None, error))

        self._on_core(do)
        try:
            seen, error = found.get(timeout=TIMEOUT_S)
        except queue.Empty:
            raise TimeoutError(f"the core has not answered for {TIMEOUT_S:.0f} s") from None
        if error is not None:
            raise error
        return seen  # type: ignore[return-value]  # it is what `look` has returned
