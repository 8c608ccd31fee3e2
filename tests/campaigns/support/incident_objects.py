"""A replicated class with faulty methods, for the campaign `incidents`."""

import os
from datetime import timedelta

from typed_raft import Replicated, command


class Faulty(Replicated):
    """An object whose methods fail."""

    @command
    def set_failing_timer(self) -> None:
        self.call_later(timedelta(0), self.fail)

    @command
    def fail(self) -> None:
        raise ValueError("a bug")

    @command
    def crash(self) -> None:
        os._exit(1)
