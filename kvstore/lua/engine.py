"""Runs scripts in Lua 5.1, which is what Redis has: one after the other, each within its bounds."""

import hashlib
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from functools import cache
from pathlib import Path
from threading import get_ident
from typing import Any, Final, NamedTuple, Protocol

from lupa import lua51

from kvstore.lua import bit
from kvstore.resp.replies import Protocol as Version

STEPS_MAX: Final = 5_000_000
"""A script may take so many instructions of Lua; a command counts as 1,000."""

SECONDS_MAX: Final = 0.2
"""Maximum CPU time of a script, in seconds: a single instruction may copy much memory."""

_seconds_max: Final = ContextVar("seconds_max", default=SECONDS_MAX)

MEMORY_BYTES_MAX: Final = 64 * 2**20
FIRST_BYTES_MAX: Final = 2 * 2**20
"""Nearly all scripts need less. With more, one is looked at often, which is slow, for it may copy much at a time."""

TEXT_BYTES_MAX: Final = 1_000_000
"""Nothing ends a compiler that is at work."""

_UNBOUND: Final = 2**40
_PARTS: Final = ("bounds", "varargs", "guards", "replies", "redis", "patterns", "json", "sandbox")
"""Files of Lua beside this one; each adds to the table `house`, which no script sees."""


class CommandCallback(Protocol):
    """Works out a command that a script calls."""

    def __call__(self, protocol: Version, arguments: tuple[str, ...], /) -> str:
        """The answer; what it raises ends the script."""


class ScriptResult(NamedTuple):
    """What came of a script."""

    answer: str | None
    """None when it was ended."""
    stopped: str | None
    """Why it was: `steps` or `memory`."""
    steps: int
    """About so many instructions it took."""


class Engine:
    """One interpreter. Its texts are ours: a character for each byte.

    Python holds no lock while Lua runs, and Lua sees nothing of Python but functions that are upvalues of its own. None
    of these raises, for scripts could catch that; and none runs while memory is bounded, for an error of memory would
    leave Python by a jump.
    """

    def __init__(self, version: str) -> None:
        self._runtime: Final = lua51.LuaRuntime(
            encoding="latin-1",
            source_encoding="latin-1",
            attribute_filter=_refuse,
            register_eval=False,
            register_builtins=False,
            max_memory=_UNBOUND,
        )
        self._execute_command: CommandCallback = _nobody
        self._raised: BaseException | None = None
        self._memory_max = 0
        self._arguments: tuple[str, ...] = ()
        """The first arguments of a command that has too many for one call from Lua."""
        house = self._runtime.table_from(
            {
                "work_out": self._safe(self._execute),
                "add_arguments": self._safe(self._add_arguments),
                "bound": lambda: self._runtime.set_max_memory(self._memory_max),
                "unbound": self._unbind,
                "sha1hex": self._safe(sha1hex),
                "bits": self._safe(lambda name, *numbers: bit.FUNCTIONS[name](*numbers)),
                "version": version,
                "source": "<python>",
                "steps_max": STEPS_MAX,
                "text_max": TEXT_BYTES_MAX,
            }
        )
        for part in _PARTS:
            self._runtime.execute(Path(__file__).with_name(f"{part}.lua").read_text("latin-1"), house)
        self._compile: Final[Callable[[str, str], str | None]] = house["compile"]
        self._run: Final = house["run"]
        self._finish: Final = house["finish"]
        self._reset: Final = house["reset"]

    def _add_arguments(self, *arguments: str) -> int:
        self._arguments += arguments
        return len(self._arguments)

    def _execute(self, protocol: Version, *last: str) -> str:
        arguments, self._arguments = self._arguments + last, ()
        return self._execute_command(protocol, arguments)

    def _unbind(self) -> None:
        self._runtime.set_max_memory(_UNBOUND)

    def _safe(self, function: Callable[..., str | int]) -> Callable[..., str | int | None]:
        """What Lua may call: nothing but None comes of an error, and ends the script."""

        def called(*arguments: Any) -> str | int | None:  # noqa: ANN401 - what Lua gives
            self._unbind()
            try:
                return function(*arguments)
            except BaseException as error:  # noqa: BLE001 - raised again when the script has ended
                self._raised = error
                return None

        return called

    def compile(self, digest: str, text: str) -> str | None:
        """Get a script ready to run, by its digest; what is wrong with it, if anything is."""
        return self._compile(digest, text)

    def run(
        self,
        digest: str,
        keys: Iterable[str],
        arguments: Iterable[str],
        *,
        execute_command: CommandCallback,
        protocol: Version,
        seed: int,
        full_memory: bool,
    ) -> ScriptResult:
        """Run a script that was compiled; `seed` is for its random numbers.

        One that was stopped for its memory may run again with more: let it be `full_memory` then.
        """
        self._execute_command, self._raised = execute_command, None
        room = MEMORY_BYTES_MAX if full_memory else FIRST_BYTES_MAX
        self._memory_max = self._runtime.get_memory_used() + room
        table = self._runtime.table_from
        try:
            answer, stopped, steps = self._run(
                digest, table(tuple(keys)), table(tuple(arguments)), protocol, seed, full_memory, _seconds_max.get()
            )
        except BaseException:
            self._unbind()
            self._finish()
            self._reset()
            raise
        finally:
            self._execute_command, self._arguments = _nobody, ()
            self._unbind()
        if self._raised is not None:
            raise self._raised
        return ScriptResult(answer=None if stopped else answer, stopped=stopped, steps=int(steps))


@contextmanager
def cpu_time_limit(seconds: float) -> Iterator[None]:
    """Replace `SECONDS_MAX` for the scripts that this thread runs inside the block.

    With `math.inf`, only steps and memory end a script, so its result does not depend on the speed of the machine.
    """
    token = _seconds_max.set(seconds)
    try:
        yield
    finally:
        _seconds_max.reset(token)


def _refuse(_: object, name: object, __: bool) -> str:
    raise AttributeError(f"Lua asks a Python object for {name!r}")


def _nobody(_: Version, __: tuple[str, ...]) -> str:
    raise AssertionError("no script runs")


def sha1hex(text: str) -> str:
    """What scripts are known by."""
    return hashlib.sha1(text.encode("latin-1"), usedforsecurity=False).hexdigest()


def engine(version: str) -> Engine:
    """The one of this thread, made when it is first needed: a process may run several nodes."""
    return _of_thread(version, get_ident())


@cache
def _of_thread(version: str, _: int) -> Engine:
    return Engine(version)
