"""The choice of the process in which a request's Lua scripts run (this one or a child), and their time limit."""

import time
from typing import Final

from kvstore.lua.engine import STEPS_MAX, CommandCallback, ScriptResult, engine
from kvstore.lua.isolated import IsolatedEngine
from kvstore.resp.replies import Protocol

TIME_LIMIT_MS: Final = 5_000
"""Default of `--script-time-limit`, as Redis' `busy-reply-threshold`."""

TIME_LIMIT_RANGE_MS: Final = (100, 30_000)
"""The range of `--script-time-limit`. A store that spends a minute on one request counts as stuck."""


class ScriptRunner:
    """A node's script time limit, and its child process for scripts that may have crashed an earlier leader.

    Without `time_limit_ms`, as in simulations, all scripts run in this process and are limited by `STEPS_MAX`, so no
    result depends on the speed of the machine.
    """

    def __init__(self, time_limit_ms: int | None = None) -> None:
        self.time_limit_ms: Final = time_limit_ms
        self._isolated: IsolatedEngine | None = None

    def for_request(self, version: str, *, is_retry: bool) -> "RequestScripts":
        """Return the runner of one request's scripts; `is_retry` is True if an earlier leader may have begun it."""
        if not is_retry or self.time_limit_ms is None:
            return RequestScripts(version, self.time_limit_ms, None)
        self._isolated = self._isolated or IsolatedEngine(version)
        return RequestScripts(version, self.time_limit_ms, self._isolated)

    def release(self) -> None:
        """End the child process, if there is one."""
        if self._isolated is not None:
            self._isolated.close()


SIMULATED: Final = ScriptRunner()
"""The runner for simulations and tests; it has no state."""


class RequestScripts:
    """The runner of one request's scripts, which share the time limit: a transaction may have several."""

    def __init__(self, version: str, time_limit_ms: int | None, isolated: IsolatedEngine | None) -> None:
        self.time_limit_ms: Final = time_limit_ms
        self._engine: Final = isolated or engine(version)
        self._clock: Final = time.process_time if isolated is None else isolated.cpu_time
        self._used_s = 0.0

    def compile(self, digest: str, text: str) -> str | None:
        """Compile a script. Return the compiler's error message, or None on success."""
        return self._engine.compile(digest, text)

    def run(
        self,
        digest: str,
        keys: tuple[str, ...],
        arguments: tuple[str, ...],
        *,
        execute_command: CommandCallback,
        protocol: Protocol,
        seed: int,
        full_memory: bool,
        function: str | None = None,
    ) -> ScriptResult:
        """Run a compiled script for the time that is left, as `Engine.run` does."""
        began = self._clock()
        left_s = None if self.time_limit_ms is None else self.time_limit_ms / 1000 - self._used_s
        if left_s is None or left_s > 0:
            result = self._engine.run(
                digest,
                keys,
                arguments,
                execute_command=execute_command,
                protocol=protocol,
                seed=seed,
                full_memory=full_memory,
                seconds_max=left_s,
                function=function,
            )
            self._used_s += self._clock() - began
            if result.stopped != "time":
                return result
        return ScriptResult(reply=None, stopped="time", steps=STEPS_MAX)  # replay must count the same steps
