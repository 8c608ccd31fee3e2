"""The limit on guessing a password with hellos, whose replies cannot be delayed as those to clients are."""

import math
from collections.abc import Callable
from typing import Final

from actors.runtime.clock import now

PAUSE_S: Final = 1.0


class GuessLimit:
    """Checks passwords with `admits`, but none for `PAUSE_S` after a wrong one."""

    def __init__(self, admits: Callable[[str], bool]) -> None:
        self._admits: Final = admits
        self._paused_until = -math.inf

    def check(self, password: str) -> bool | None:
        """Return whether the password is right, or None if the sender must ask again. An empty one is no guess."""
        if password and now() < self._paused_until:
            return None
        if not (is_right := self._admits(password)) and password:
            self._paused_until = now() + PAUSE_S
        return is_right
