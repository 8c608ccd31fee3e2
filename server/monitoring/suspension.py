"""The suspension of methods that hang or keep crashing. Each such call stops the store for its duration."""

import math
import re
import time
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from itertools import takewhile
from typing import Final

from protocol.objects import ABORTED, MethodCall, MethodHost, MethodResult, Peeker, Reader
from util.latin1 import to_text
from util.log_message import LogMessage

SUSPENDED: Final = f"{ABORTED} SUSPENDED"
"""The first words of the reply to a call of a suspended method."""

FIRST_S: Final = 10.0
LONGEST_S: Final = 300.0
"""The first suspension in seconds, unless the call took over half of that; and the longest, to which it doubles."""

FORGET_S: Final = 2 * LONGEST_S
"""Seconds without a failure after which a method starts again at `FIRST_S`. A success is not enough, because a method
may hang only for some arguments.
"""

CRASHES_MAX: Final = 3
"""Number of crashes in a row that suspend a method. A single crash may have another cause, such as a lack of memory."""

_ABORTED: Final = re.compile(rf"{ABORTED} [^ ]+ on node [^ ]+ changed nothing: it (exceeded the time limit|crashed)")


@dataclass(slots=True)
class _Failures:
    """The recent failures of one method."""

    crashes: int = 0
    period_s: float = 0.0
    failed_at: float = -math.inf
    suspended_until: float = -math.inf


class SuspendingHost(MethodHost):
    """A `MethodHost` that refuses the calls of a faulty method for a growing period.

    Timers are not refused, since that would use up their attempts. The store spaces slow timers out instead.
    """

    def __init__(
        self, host: MethodHost, node: str, say: Callable[[str], None], clock: Callable[[], float] = time.monotonic
    ) -> None:
        self._host: Final = host
        self._node: Final = node
        self._say: Final = say
        self._clock: Final = clock
        self._failures: Final[dict[tuple[str, str], _Failures]] = {}

    def suspended(self) -> dict[str, int]:
        """Return the seconds that each suspension has left, by `Class.method`. Any thread may call this."""
        at = self._clock()
        return {
            _name(method): math.ceil(failures.suspended_until - at)
            for method, failures in self._failures.copy().items()
            if at < failures.suspended_until
        }

    def call(self, call: MethodCall, read: Reader, used_us: int, /) -> MethodResult:
        """Run a call, unless its method is suspended."""
        method = call.class_name, call.method
        failures = self._failures.get(method)
        if failures is not None and not call.attempt and (left_s := failures.suspended_until - self._clock()) > 0:
            text = (
                f"{call.class_name}.{call.method} on node {self._node} changed nothing: it is refused for another "
                f"{math.ceil(left_s)} s, because an earlier call exceeded the time limit or crashed"
            )
            return MethodResult(reply=f"{SUSPENDED} {text}", is_error=True)
        result = self._host.call(call, read, used_us)
        if result.is_error and (aborted := _ABORTED.match(result.reply)):
            has_crashed = aborted[1] == "crashed"
            if has_crashed or result.elapsed_us > used_us:  # otherwise the request's earlier calls were the slow ones
                self._note_failure(method, result.elapsed_us / 1e6, has_crashed=has_crashed)
        elif failures is not None and not result.reply.startswith(ABORTED):
            failures.crashes = 0
        return result

    def start(self, calls: Iterable[MethodCall], peek: Peeker, /) -> Sequence[MethodCall]:
        """Start the calls before the first of a method that has failed recently. Such a method runs by itself."""
        if self._failures:
            since = self._clock() - FORGET_S
            failed = {method for method, failures in self._failures.items() if failures.failed_at >= since}
            calls = takewhile(lambda call: (call.class_name, call.method) not in failed, calls)
        return self._host.start(calls, peek)

    def _note_failure(self, method: tuple[str, str], elapsed_s: float, *, has_crashed: bool) -> None:
        at, failures = self._clock(), self._failures.get(method)
        if failures is None or at > failures.failed_at + FORGET_S:
            failures = self._failures[method] = _Failures()
        failures.failed_at = at
        failures.crashes += has_crashed
        if has_crashed and failures.crashes < CRASHES_MAX:
            return
        failures.period_s = min(max(FIRST_S, 2 * elapsed_s, 2 * failures.period_s), LONGEST_S)
        failures.suspended_until = at + failures.period_s
        cause = f"crashed {failures.crashes} times in a row" if has_crashed else "exceeded the time limit"
        text = f"{_name(method)} {cause}, so this node refuses its calls for {failures.period_s:.0f} s."
        self._say(LogMessage("warning", "objects.suspended", text, method=_name(method)))


def _name(method: tuple[str, str]) -> str:
    return to_text(".".join(method))
