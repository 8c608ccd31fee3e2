"""A node's decisions on each script: its allowance, the throttle that it is charged to, and whether it is reported."""

from collections import deque
from collections.abc import Callable, Hashable
from dataclasses import dataclass
from typing import Final

from kvstore.lua.engine import LONG_S
from kvstore.lua.runner import EXTENSION_S
from kvstore.lua.supervisor import Allowance, Cause, ScriptCall, ScriptTimed, Supervisor
from kvstore.lua.throttle import FLOOR_S, QUICK_S, ScriptThrottle, key_of

QUICK_LINES_MAX: Final = 10
"""Maximum number of reports about one script and key whose aborts take less than `QUICK_S`."""

SHARED_BATCH_S: Final = 0.5
"""CPU seconds after which a script that follows pops is postponed. Clients that wait for 1 s still get their jobs.

If its previous call took that long, it is postponed untried, so that the time is wasted only once.
"""

_SLOW_SCRIPTS_MAX: Final = 16

_COMMAND_LIMITS: Final = frozenset({Cause.MAXMEMORY, Cause.INNER_LIMIT})
"""Applications handle the errors of commands, so only a slow or throttled call counts as aborted at these limits."""


@dataclass(slots=True)
class ScriptRun:
    """A measured call. `address` is that of its client, if this node serves it."""

    call: ScriptCall
    began: float
    address: str | None
    throttled_by: ScriptThrottle | None
    began_abandoned: bool
    """True if its client had left before it began, so that it is not to blame for the timeout."""
    seconds: float = 0.0
    cause: Cause | None = None


class NodeSupervisor(Supervisor):
    """The supervisor of a real node. With `extends`, the commands of a script earn it more time."""

    def __init__(
        self,
        time_limit_ms: int,
        *,
        extends: bool,
        clock: Callable[[], float],
        report: Callable[[ScriptRun], None],
        address_of: Callable[[str, int], str | None],
        record: Callable[[str, str, object], None] | None = None,
        report_eviction: Callable[[str, int], None] = lambda *_: None,
    ) -> None:
        self._report_eviction: Final = report_eviction
        self.throttle: Final = ScriptThrottle(time_limit_ms / 1000)
        self._bystanders: Final = ScriptThrottle(time_limit_ms / 1000)
        """The discarded or slow scripts whose clients had left before they began. Only the calls of departed clients
        are throttled for that, or they could use up the store's time until the waiting clients have left too."""
        self._extends: Final = extends
        self._clock: Final = clock
        self._report: Final = report
        self._address_of: Final = address_of
        self._record: Final = record
        self._number = 0
        self._running: ScriptRun | None = None
        self._runs: list[ScriptRun] = []
        """The calls of the current request that are charged if they fail."""
        self._long: list[ScriptRun] = []
        """The latest long call, if any."""
        self._postpones = self._is_untried = False
        self._evicted: tuple[tuple[str, int], ...] = ()
        self._slow: Final[deque[Hashable]] = deque(maxlen=_SLOW_SCRIPTS_MAX)
        """The scripts, each with a first key, whose previous call took `SHARED_BATCH_S` or more."""

    def begin(self, call: ScriptCall, left_s: float, /) -> Allowance:
        """Return a short limit if the call is throttled or follows pops. An extension counts from its arrival."""
        self._number += 1
        at, caller = self._clock(), call.caller
        throttle, is_abandoned = self._bystanders, caller is not None and caller.is_abandoned
        if not (is_abandoned and (short := throttle.short_limit(call, at, left_s))):
            throttle, short = self.throttle, self.throttle.short_limit(call, at, left_s)
        if left_s > 0 and (short is None or (short.seconds_max or 0) > FLOOR_S):
            address = self._address_of(*caller.origin) if caller else None  # now, before the client times out
            self._running = ScriptRun(call, at, address, throttle if short else None, is_abandoned)
        self._postpones = short is None and call.follows_pops
        self._is_untried, self._evicted = False, ()
        if self._postpones:
            is_slow = self._slow and key_of(call) in self._slow
            self._is_untried = bool(is_slow and call.function)
            seconds_max = 0 if is_slow else min(SHARED_BATCH_S, left_s)
            return Allowance(seconds_max=seconds_max, postpones=True, is_untried=self._is_untried)
        return short or Allowance(extension_s=caller.at + EXTENSION_S - at if caller and self._extends else 0)

    def end(self, commands: int, error: str, /, *, cause: Cause | None, is_long: bool) -> bool:
        """Measure the call, and record it if it is long, or if a replay could end differently."""
        run, self._running, is_timed_out = self._running, None, cause is Cause.TIME
        is_postponed = is_timed_out and self._postpones
        if run is not None and not is_postponed:
            if self._runs and self._runs[-1].call == run.call:  # as when a request that is too large executes again
                run = self._runs.pop()
            run.seconds, run.cause = self._clock() - run.began, cause
            self._runs.append(run)
            if self._slow and key_of(run.call) in self._slow:
                self._slow.remove(key_of(run.call))
            if run.seconds >= SHARED_BATCH_S:
                self._slow.append(key_of(run.call))
            if is_long := is_long or run.seconds >= LONG_S:  # clients count elapsed time
                self._long = [run]
        is_recorded = is_timed_out or is_long or bool(self._evicted)
        if is_recorded and self._record is not None:
            error = error if is_timed_out else ""
            timed = ScriptTimed(
                number=self._number,
                commands=commands,
                error=error,
                is_postponed=is_postponed,
                is_untried=self._is_untried,
                evicted=self._evicted,
            )
            self._record("scripts", "end", timed)
        return is_recorded

    def end_request(self, cause: Cause | None, /) -> None:
        """Charge and report the request's calls. If it has failed as a whole, its longest call is charged for all."""
        runs, self._runs = self._runs, []
        if cause and runs:
            longest = max(runs, key=lambda each: each.seconds)
            longest.began, longest.seconds, longest.cause = runs[0].began, self._clock() - runs[0].began, cause
            runs = [longest]
        for run in runs:
            if run.cause and (run.cause not in _COMMAND_LIMITS or run.seconds >= QUICK_S or run.throttled_by):
                self._note_abort(run, run.cause)
                continue
            if run.began_abandoned and run.seconds >= QUICK_S:
                _charge(self._bystanders, run, Cause.CLIENT_LEFT)
            if run.seconds >= LONG_S:
                self._report(run)

    def note_withdrawal(self) -> None:
        """Count the latest long call as aborted, because its client will send it again."""
        self._runs, self._long = self._long, []
        self.end_request(Cause.CLIENT_LEFT)

    def note_eviction(self, digest: str, size: int, /) -> None:
        """Report that a library has lost its variables, and keep that for the call's record."""
        self._evicted += ((digest, size),)
        self._report_eviction(digest, size)

    def _note_abort(self, run: ScriptRun, cause: Cause) -> None:
        has_left, is_quick = cause is Cause.CLIENT_LEFT, run.seconds < QUICK_S
        throttle = self._bystanders if has_left and run.began_abandoned else run.throttled_by or self.throttle
        count = _charge(throttle, run, cause)
        if (has_left or run.throttled_by is None) and (not is_quick or count <= QUICK_LINES_MAX):
            self._report(run)


def _charge(throttle: ScriptThrottle, run: ScriptRun, cause: Cause) -> int:
    return throttle.note_abort(run.call, run.began, run.seconds, cause, is_throttled=throttle is run.throttled_by)
