"""Clients that go on asking while something else is tried."""

import threading
from collections.abc import Callable, Iterable
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Self


class Background:
    """Each of these works in a thread of its own, until it sees that it is over: when the `with` statement ends."""

    def __init__(self, works: Iterable[Callable[[threading.Event], None]]) -> None:
        self._works = tuple(works)
        self._is_over = threading.Event()
        self._threads = ThreadPoolExecutor(len(self._works))
        self._working: list[Future[None]] = []

    def __enter__(self) -> Self:
        """Begin."""
        self._working = [self._threads.submit(work, self._is_over) for work in self._works]
        return self

    def __exit__(self, *_: object) -> None:
        """Wait for the last of them; raise what one has died of."""
        self._is_over.set()
        self._threads.shutdown()
        for each in self._working:
            each.result()
