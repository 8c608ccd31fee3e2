"""The store's port `scripts`, which decides how long a script may run. The trail records what depended on a clock."""

import math
from collections.abc import Callable, Iterable
from enum import Enum, auto
from typing import Final, Protocol

from msgspec import Struct

from messages.kvstore.call import Call

_REPLAY_S: Final = 3600.0
"""Maximum CPU seconds for the replay of a script whose end is recorded."""

RAISE_TIMEOUT: Final = "raise the client's timeout, such as socket_timeout in redis-py, to 35 s"


class Cause(Enum):
    """The reason why a script was rolled back."""

    TIME = auto()
    MEMORY = auto()
    SIZE = auto()
    """The request's changes or its reply are too large."""
    CLIENT_LEFT = auto()
    """Its client has timed out, and would have needed the reply."""
    MAXMEMORY = auto()
    INNER_LIMIT = auto()
    """It has failed at a limit of its last command, or of Lua's stack."""

    @property
    def limit(self) -> str:
        """The name of the limit in errors and in the log."""
        if self in {Cause.TIME, Cause.CLIENT_LEFT}:
            return "time"
        return "memory" if self in {Cause.MEMORY, Cause.MAXMEMORY} else "size"

    @property
    def reason(self) -> str:
        """The reason for the abort, as errors and the log state it."""
        return "outlasted its client's timeout" if self is Cause.CLIENT_LEFT else f"exceeded its {self.limit} limit"


class Caller(Protocol):
    """The request that runs a script."""

    @property
    def at(self) -> float:
        """The monotonic time at which it reached the leader."""

    @property
    def origin(self) -> tuple[str, int]:
        """The client's node, and its connection ID there."""

    @property
    def is_abandoned(self) -> bool:
        """True if its client has timed out."""

    @property
    def discarded(self) -> Call | None:
        """Its command that has executed already, and was discarded when the client timed out."""


class ScriptCall(Struct, frozen=True):
    """One call of a script, or of a library's `function`."""

    digest: str
    function: str | None
    db: int
    keys: tuple[str, ...]
    arguments: tuple[str, ...]
    user: str
    caller: Caller | None
    follows_pops: bool = False
    """True if earlier requests of its batch have taken data. Their clients must not time out while it runs."""


class ScriptTimed(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The trail's record of the process's `number`th script call, if it was long, ran out of time, or evicted."""

    number: int
    commands: int
    """The number of commands that it ran. Even those of an aborted script delete expired keys."""
    error: str
    """The error with which it was stopped; empty if it had enough time."""
    is_postponed: bool = False
    is_untried: bool = False
    """True if it is a function that was postponed before it began, so that its library has kept its variables."""
    evicted: tuple[tuple[str, int], ...] = ()
    """The digests and sizes of the libraries that lost their variables after it, for lack of memory."""


class CommandWatch(Protocol):
    """The observer of one call's commands."""

    def admits(self, command: tuple[str, ...], /) -> bool:
        """Return False if the call's time is over, because this command would take too long."""

    def note(self, command: tuple[str, ...], units: int, /) -> None:
        """Note the units of work that a command has taken."""


class Allowance(Struct, frozen=True, kw_only=True):
    """The deviations of one call from the request's time limit."""

    extension_s: float = 0.0
    """The elapsed seconds during which its commands earn it more time."""
    seconds_max: float | None = None
    """The CPU seconds that replace the limit."""
    steps_max: int | None = None
    """The Lua instructions that replace `STEPS_MAX`, in simulations."""
    commands_max: float = math.inf
    error: str = ""
    """The error at any of these limits."""
    postpones: bool = False
    """True if a call that reaches them gets no error, but starts again in the next batch."""
    is_untried: bool = False
    """True if the call is a function's, and is postponed before it begins."""
    evicted: tuple[tuple[str, int], ...] | None = None
    """In a replay, the recorded evictions after the call. Sizes depend on the garbage collector, so they may differ."""
    watch: CommandWatch | None = None


class Supervisor:
    """The port. This base class leaves the time limit as it is, and records nothing."""

    def begin(self, call: ScriptCall, left_s: float, /) -> Allowance:
        """Return the allowance of a call whose request has `left_s` of its time limit left."""
        del call, left_s
        return Allowance()

    def end(self, commands: int, error: str, /, *, cause: Cause | None, is_long: bool) -> bool:
        """Note the end of that call, with its error if any. Return True if it has a `ScriptTimed` record."""
        del commands, error, cause, is_long
        return False

    def end_request(self, cause: Cause | None, /) -> None:
        """Note the end of a request that ran scripts, with the cause if it was rolled back as a whole."""

    def note_withdrawal(self) -> None:
        """Note that the changes of the latest long call were discarded, because its client had timed out."""

    def note_eviction(self, digest: str, size: int, /) -> None:
        """Note that a library of this many bytes has lost its variables at the memory limit."""


class ReplayedSupervisor(Supervisor):
    """A supervisor that ends each script where the trail says, whatever the speed of this machine."""

    def __init__(self, recorded: Iterable[ScriptTimed], record: Callable[[str, str, object], None]) -> None:
        self._recorded: Final = {each.number: each for each in recorded}
        self._record: Final = record
        self._number = 0

    def begin(self, _call: ScriptCall, _left_s: float, /) -> Allowance:
        """Return the allowance that reproduces the next call."""
        self._number += 1
        if (timed := self._recorded.get(self._number)) is None:
            return Allowance(evicted=())
        commands_max = timed.commands if timed.error else math.inf
        return Allowance(
            seconds_max=_REPLAY_S,
            commands_max=commands_max,
            error=timed.error,
            postpones=timed.is_postponed,
            is_untried=timed.is_untried,
            evicted=timed.evicted,
        )

    def end(self, _commands: int, _error: str, /, **_: object) -> bool:
        """Repeat the call's record, if it has one."""
        if (timed := self._recorded.get(self._number)) is not None:
            self._record("scripts", "end", timed)
        return timed is not None
