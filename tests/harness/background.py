"""Background threads that generate load while a test or benchmark does something else."""

import threading
from collections.abc import Callable, Iterable
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Self


class Background:
    """Context manager that runs each function on its own thread, and passes it an event that is set on exit."""

    def __init__(self, works: Iterable[Callable[[threading.Event], None]]) -> None:
        self.works = list(works)
        self._is_over = threading.Event()
        self._threads: ThreadPoolExecutor
        self._working: list[Future[None]] = []

    def __enter__(self) -> Self:
        """Start the threads."""
        self._threads = ThreadPoolExecutor(len(self.works))
        self._working = [self._threads.submit(work, self._is_over) for work in self.works]
        return self

    def __exit__(self, *_: object) -> None:
        """Stop the threads, wait for them, and re-raise any exception from them."""
        self._is_over.set()
        self._threads.shutdown()
        for each in self._working:
            each.result()
