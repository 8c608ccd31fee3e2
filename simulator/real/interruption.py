"""Deferred handling of SIGINT, SIGTERM and SIGHUP, so that a run stops only where it can clean up its processes."""

import signal
from collections.abc import Callable
from types import FrameType, TracebackType
from typing import Final, Self, TypeAlias

from util.signals import TERMINATING

Handler: TypeAlias = Callable[[int, FrameType | None], object] | int | signal.Handlers | None

_SIGNALS: Final = (signal.SIGINT, *TERMINATING)


class InterruptedRunError(Exception):
    """The simulator received a termination signal; `exit_code` is 128 plus the signal number."""

    def __init__(self, number: int) -> None:
        super().__init__(f"ended by {signal.Signals(number).name}")
        self.exit_code = 128 + number


class Interruption:
    """Context manager that defers termination signals: `check`, or leaving the context, raises
    `InterruptedRunError`.
    """

    def __init__(self) -> None:
        self._number: int | None = None
        self._before: dict[signal.Signals, Handler] = {}

    def __enter__(self) -> Self:
        for number in _SIGNALS:
            self._before[number] = signal.signal(number, self._note)
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        for number, handler in self._before.items():
            signal.signal(number, handler)
        if error is None:
            self.check()

    @property
    def is_requested(self) -> bool:
        """True if a termination signal has been received."""
        return self._number is not None

    def check(self) -> None:
        """Raise `InterruptedRunError` if a termination signal has been received."""
        if self._number is not None:
            raise InterruptedRunError(self._number)

    def _note(self, number: int, _: FrameType | None) -> None:
        self._number = number
