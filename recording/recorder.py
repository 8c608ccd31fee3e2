"""The recorder, which logs deliveries and port calls, and tracks which message each thread is handling."""

import threading
from collections.abc import Callable
from typing import Final, Protocol, TypeAlias

from actors.runtime.logical_clock import LogicalClock
from messages.ids import Instant
from messages.recorded_names import recorded_name
from messages.socket_reader import Datagrams
from trail.audit import delivery_log
from trail.copies import Show, to_stderr
from trail.records import Did, Payloads, Took

Cause: TypeAlias = tuple[str, int]
"""The ID of a message delivery: the actor's name and its delivery number, starting at 1."""


class Sink(Protocol):
    """A destination for traced records. It must not block."""

    def record(self, record: Took | Did, weight_bytes: int = 0) -> None:
        """Queue a record that keeps `weight_bytes` of payload in memory, or drop and count it."""


class _ThreadContext(threading.local):
    """Thread-local state: the delivery that this thread is handling, or None outside an actor."""

    cause: Cause | None = None


class Recorder:
    """The logger of one replica's deliveries and port calls, at the level `debug`.

    Without a `sink`, they are not written to a trail. `show` gets the lines that `RAFT_LOG=debug` asks for.
    """

    def __init__(
        self,
        sink: Sink | None,
        *,
        node: str,
        clock: Callable[[], Instant],
        logical_clock: LogicalClock,
        show: Show = to_stderr,
    ) -> None:
        self.node: Final = node
        self.logical_clock: Final = logical_clock
        self.here: Final = _ThreadContext()
        record = None if sink is None else sink.record
        self._log: Final = delivery_log(
            record, node=node, clock=clock, logical_clock=lambda: logical_clock.value, show=show
        )

    def took(self, actor: str, n: int, by: Cause | None, message: object) -> None:
        """Record the `n`th delivery to `actor`, of a message that was sent during the delivery `by`."""
        self._log.debug("took", actor=actor, n=n, by=by, type=recorded_name(type(message).__name__), message=message)

    def took_datagrams(self, actor: str, n: int, message: Datagrams) -> None:
        """Record the `n`th delivery to `actor`, of datagrams from the network."""
        payloads = Payloads(payloads=message.payloads, at=message.at)
        self._log.debug("took", actor=actor, n=n, by=None, type="Datagrams", message=payloads)

    def did(self, port: str, call: str, value: object) -> None:
        """Record a port call by the current actor."""
        actor, n = self.here.cause or ("node", 0)
        self._log.debug("did", actor=actor, n=n, port=port, call=call, value=value)
