"""The instrumentation of replicated objects: metrics per method, the slow log, and the log of failing timers."""

import math
import time
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Final

from kvstore.connections.diagnostics.slow_log import logged_words
from messages.kvstore.gateway import SlowMethodRan
from protocol.objects import (
    NO_METHOD,
    PAUSED,
    RELOADING,
    UNKNOWN_VERSION,
    MethodCall,
    MethodHost,
    MethodResult,
    Peeker,
    Reader,
    lacks_class,
    lacks_worker,
    without_marks,
)
from protocol.timers import DAMAGED, describe_error, is_last
from util.latin1 import to_text
from util.log_message import Level, LogMessage

METHODS_MAX: Final = 1000
"""Maximum number of methods with metrics of their own."""

OTHER: Final = "other"
"""The label of all further methods, and of names that the node's code lacks, which clients can choose freely."""

LOG_INTERVAL_S: Final = 10.0
"""Minimum seconds between two log lines of the same kind about the timers of one method."""


@dataclass(slots=True)
class MethodCounts:
    """The totals of one method since the node started."""

    calls: int = 0
    errors: int = 0
    seconds: float = 0.0


class MonitoredHost(MethodHost):
    """A `MethodHost` that observes the calls of another. It passes the slow ones to `on_slow`."""

    def __init__(
        self,
        host: MethodHost,
        say: Callable[[str], None],
        suspended: Callable[[], dict[str, int]] = dict,
        slow_threshold_s: Callable[[], float] = lambda: math.inf,
        on_slow: Callable[[SlowMethodRan], None] = lambda _: None,
    ) -> None:
        self.suspended: Final = suspended
        """Returns the seconds for which each suspended method is still refused."""
        self.counts: Final[dict[str, MethodCounts]] = {}
        """The totals by `Class.method`. Another thread must copy the dictionary before it iterates."""
        self.has_worker = True
        """False if the latest attempt of a timer found no worker, and no method has succeeded since."""
        self._slow_threshold_s: Final = slow_threshold_s
        self._on_slow: Final = on_slow
        self._host: Final = host
        self._say: Final = say
        self._logged_at: Final[dict[tuple[str, bool], float]] = {}

    def call(self, call: MethodCall, read: Reader, used_us: int, /) -> MethodResult:
        """Run and count a call."""
        result = self._host.call(call, read, used_us)
        if not result.is_error:
            self.has_worker = True
        elif call.attempt:
            self.has_worker = not (result.reply.startswith(RELOADING) or lacks_worker(result.reply))
        if result.is_error and result.reply.startswith((RELOADING, UNKNOWN_VERSION)):  # it has not run, and is repeated
            return result
        method, seconds = f"{call.class_name}.{call.method}", result.elapsed_us / 1e6
        label = to_text(method)
        if label not in self.counts:
            is_unknown = result.is_error and result.reply.startswith(NO_METHOD)
            label = OTHER if is_unknown or len(self.counts) >= METHODS_MAX else label
            self.counts.setdefault(label, MethodCounts())
        counts = self.counts[label]
        counts.calls += 1
        counts.errors += result.is_error
        counts.seconds += seconds
        if seconds >= self._slow_threshold_s():
            words = tuple(logged_words((method, call.key, without_marks(call.arguments))))
            self._on_slow(SlowMethodRan(words=words, is_timer=bool(call.attempt), seconds=seconds, unix_s=time.time()))
        if result.is_error and call.attempt:
            self._log_failure(call, label, result.reply)
        return result

    def start(self, calls: Iterable[MethodCall], peek: Peeker, /) -> Sequence[MethodCall]:
        """Start calls. Each is counted when the store executes it."""
        return self._host.start(calls, peek)

    def note_refusal(self, call: MethodCall, reply: str, /) -> None:
        """Count a call whose changes the store has refused, or a timer that it cannot read."""
        label = to_text(f"{call.class_name}.{call.method}")
        label = label if label in self.counts else OTHER
        self.counts.setdefault(label, MethodCounts()).errors += 1
        if call.attempt and not reply.startswith(PAUSED):  # that timer only waits
            self._log_failure(call, label, reply)

    def _log_failure(self, call: MethodCall, label: str, reply: str) -> None:
        waits = lacks_class(reply) or lacks_worker(reply)
        is_damaged = reply == DAMAGED.error
        is_final = is_damaged or (not waits and is_last(call.attempt, reply))
        if time.monotonic() < self._logged_at.get((label, is_final), -math.inf) + LOG_INTERVAL_S:
            return
        self._logged_at[label, is_final] = time.monotonic()
        method, name = to_text(f"{call.class_name}.{call.method}"), to_text(call.name)
        subject, error = f"A timer for {method} of {name!r}", " ".join(describe_error(reply)[0].split()).rstrip(".")
        if waits:
            text = f"{subject} waits for a leader that can run it: {error}."
        elif is_damaged:
            text = f"A timer of {to_text(call.class_name)} {name!r} cannot run: {error}. See list_timers(failed=True)."
        elif is_final:
            text = (
                f"{subject} has failed for good after {call.attempt} attempts: {error}. See list_timers(failed=True)."
            )
        else:
            text = f"{subject} failed in attempt {call.attempt}, and will be retried: {error}."
        level: Level = "error" if is_final else "warning"
        self._say(LogMessage(level, "objects.timer_failed", text, method=method, attempt=call.attempt))
