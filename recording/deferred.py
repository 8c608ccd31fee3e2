"""A recorder that makes its structlog calls on the trail's thread, so that no reply waits for them."""

from collections.abc import Callable
from contextvars import copy_context
from functools import partial
from typing import Final

from structlog import is_configured

from actors.runtime.logical_clock import LogicalClock
from messages.ids import Instant
from messages.socket_reader import Datagrams
from recording.recorder import Cause, Recorder
from trail.records import Traced
from trail.shipped import runs_on_any_thread
from trail.writer import Trail


class DeferredRecorder(Recorder):
    """Reads the clocks, and queues the log call at its place in the trail. The writer then runs the same processors.

    The actor runs them itself if the list is not the shipped one, if they print or copy the record, if it has context
    variables, or if the writer is busy.
    """

    def __init__(self, trail: Trail, *, node: str, clock: Callable[[], Instant], logical_clock: LogicalClock) -> None:
        super().__init__(trail, node=node, clock=clock, logical_clock=logical_clock)
        self._trail: Final = trail
        self._clock: Final = clock
        self._may_defer: Final = runs_on_any_thread(self._log)
        self._log_later: Final = _WriterSide(node).log

    def took(self, actor: str, n: int, by: Cause | None, message: object) -> None:
        """Record a delivery."""
        self._defer(Recorder.took, (actor, n, by, message), 0)

    def took_datagrams(self, actor: str, n: int, message: Datagrams) -> None:
        """Record a delivery of datagrams."""
        self._defer(Recorder.took_datagrams, (actor, n, message), sum(map(len, message.payloads)))

    def did(self, port: str, call: str, value: object) -> None:
        """Record a port call."""
        self._defer(Recorder.did, (port, call, value), 0)

    def _defer[*Arguments](
        self, method: Callable[[Recorder, *Arguments], None], arguments: tuple[*Arguments], weight_bytes: int
    ) -> None:
        if self._may_defer and not copy_context() and not is_configured():
            call = partial(self._log_later, method, arguments, self._clock(), self.logical_clock.value, self.here.cause)
            if self._trail.defer(call, weight_bytes):
                return
        method(self, *arguments)


class _WriterSide:
    """A recorder for the writer's thread, and its sink. Its clocks show the time at which a call was queued."""

    def __init__(self, node: str) -> None:
        self._at = Instant(0.0)
        self._record: Traced | None = None
        self._recorder: Final = Recorder(self, node=node, clock=lambda: self._at, logical_clock=LogicalClock())

    def log(
        self, method: Callable[..., None], arguments: tuple[object, ...], at: Instant, clock: int, cause: Cause | None
    ) -> Traced | None:
        """Make a queued call, and return its record."""
        recorder = self._recorder
        self._at, recorder.logical_clock.value, recorder.here.cause = at, clock, cause
        method(recorder, *arguments)
        record, self._record = self._record, None
        return record

    def record(self, record: Traced, weight_bytes: int = 0) -> None:  # noqa: ARG002  # the queue has counted it
        """Take the result of the processors."""
        self._record = record
