"""The thread for periodic work that may block, such as reading a file."""

import threading
from collections.abc import Callable
from typing import Final, Never

from util.wakeup import Wakeup


class Worker:
    """Calls `step` after `first_s` seconds, and then after the number of seconds that it has returned."""

    def __init__(self, name: str, step: Callable[[], float], first_s: float) -> None:
        self._step: Final = step
        self._wakeup: Final = Wakeup()
        self.wake: Final = self._wakeup.set
        self.start: Final = threading.Thread(target=self._run, args=(first_s,), name=name, daemon=True).start

    def _run(self, wait_s: float) -> Never:
        while True:
            self._wakeup.wait(wait_s)
            wait_s = self._step()
