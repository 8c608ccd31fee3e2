"""The supervision of a node's scripts: their allowances, and the log of the long and the aborted ones."""

import re
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from kvstore.lua.engine import LIBRARY_PREFIX, LONG_S
from kvstore.lua.runner import EXTENSION_S
from kvstore.lua.supervisor import Allowance, ScriptCall, ScriptTimed, Supervisor
from server.monitoring.script_throttle import ScriptThrottle
from util.admin_line import WORD_CHARACTERS_MAX, quoted
from util.log_message import LogMessage

QUICK_S: Final = 0.1
QUICK_LINES_MAX: Final = 10
"""Maximum number of log lines about one script and key whose aborts take less than `QUICK_S`."""

_CHARGED_MAX_S: Final = 60.0
"""Maximum seconds charged for one call. A longer one means that the process was paused."""

_ABORTS: Final = re.compile(r"exceeded its (time|memory|size) limit|(?:write|reply) is too large")
_OTHER_LIMITS: Final = re.compile(r"'max(memory)'|[( ]maximum (?:allowed size|\d)|too many results|stack overflow")
"""The limits of single commands and of Lua. Applications handle these errors, so only slow calls count as aborts."""


@dataclass(slots=True)
class _Run:
    call: ScriptCall
    began: float
    address: str | None
    is_throttled: bool
    seconds: float = 0.0
    error: str = ""


class ScriptMonitor(Supervisor):
    """The supervisor of a real node. With `extends`, the commands of a script earn it more time.

    `address_of` returns the address of a client of this `node` by its connection ID, or None if it has left.
    """

    def __init__(
        self,
        time_limit_ms: int,
        *,
        extends: bool,
        clock: Callable[[], float],
        say: Callable[[str], None],
        node: str,
        address_of: Callable[[int], str | None],
        record: Callable[[str, str, object], None] | None = None,
    ) -> None:
        self.throttle: Final = ScriptThrottle(time_limit_ms / 1000)
        self._extends: Final = extends
        self._clock: Final = clock
        self._say: Final = say
        self._node: Final = node
        self._address_of: Final = address_of
        self._record: Final = record
        self._number = 0
        self._running: _Run | None = None
        self._runs: list[_Run] = []
        """The calls of the current request that got any time."""
        self._slow: list[_Run] = []
        """The latest slow call, if any."""

    def begin(self, call: ScriptCall, left_s: float, /) -> Allowance:
        """Return a short limit for a throttled call. Otherwise the extension counts from the request's arrival."""
        self._number += 1
        at, caller = self._clock(), call.caller
        short = self.throttle.short_limit(call, at, left_s)
        if left_s > 0 and (short is None or short.seconds_max):
            node, connection = caller.origin if caller else ("", 0)
            address = self._address_of(connection) if node == self._node else None  # now, before the client times out
            self._running = _Run(call, at, address, short is not None)
        return short or Allowance(extension_s=caller.at + EXTENSION_S - at if caller and self._extends else 0)

    def end(self, commands: int, error: str, /, *, is_timed_out: bool, is_long: bool) -> bool:
        """Measure the call, and record it if a replay could end differently."""
        run, self._running = self._running, None
        if run is not None:
            if self._runs and self._runs[-1].call == run.call:  # as when a request that is too large executes again
                run = self._runs.pop()
            run.seconds, run.error = self._clock() - run.began, error
            self._runs.append(run)
        if (is_timed_out or is_long) and self._record is not None:
            timed = ScriptTimed(number=self._number, commands=commands, error=error if is_timed_out else "")
            self._record("scripts", "end", timed)
        return is_timed_out or is_long

    def end_request(self, error: str, /) -> None:
        """Charge and log the request's calls. If it has failed as a whole, its longest call is charged for all."""
        runs, self._runs = self._runs, []
        if error and runs:
            longest = max(runs, key=lambda each: each.seconds)
            longest.began, longest.seconds, longest.error = runs[0].began, self._clock() - runs[0].began, error
            runs = [longest]
        for run in runs:
            if run.error and (limit := _exceeded_limit(run)):
                seconds, name = min(run.seconds, _CHARGED_MAX_S), _name(run.call)
                count = self.throttle.note_abort(
                    run.call, run.began, seconds, name=name, limit=limit, is_throttled=run.is_throttled
                )
                if not run.is_throttled and (run.seconds >= QUICK_S or count <= QUICK_LINES_MAX):
                    self._log(run, "script.aborted", f"exceeded its {limit} limit, and was aborted after", limit=limit)
            elif run.seconds >= LONG_S:
                self._log(run, "script.slow", "kept other clients waiting for")
                self._slow = [run]

    def note_withdrawal(self) -> None:
        """Count the latest slow call as aborted, because its client will send it again."""
        self._runs, self._slow = self._slow, []
        self.end_request("exceeded its time limit")

    def _log(self, run: _Run, event: str, outcome: str, **more: str) -> None:
        call = run.call
        node, connection = call.caller.origin if call.caller else ("unknown", 0)
        client = run.address or f"connection {connection} of node {node}"
        text = f"Script {_name(call)}, of user {quoted(call.user)} at {client}, {outcome} {run.seconds:.1f} s."
        key, user = "".join(call.keys[:1])[:WORD_CHARACTERS_MAX], call.user[:WORD_CHARACTERS_MAX]
        fields = {
            "script": call.digest.removeprefix(LIBRARY_PREFIX),
            "key": key,
            "user": user,
            "client": client,
            **more,
        }
        self._say(LogMessage("warning", event, text, db=call.db, duration_ms=round(run.seconds * 1000), **fields))


def _exceeded_limit(run: _Run) -> str | None:
    found = _ABORTS.search(run.error) or (
        (run.seconds >= QUICK_S or run.is_throttled) and _OTHER_LIMITS.search(run.error)
    )
    return found[1] or "size" if found else None


def _name(call: ScriptCall) -> str:
    function = f" (function {quoted(call.function)})" if call.function else ""
    key = f" on key {quoted(call.keys[0])}" if call.keys else ""
    return call.digest.removeprefix(LIBRARY_PREFIX) + function + key + (f" in database {call.db}" if call.db else "")
