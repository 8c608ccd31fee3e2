"""A program that checks the `Evidence` on its stdin with its clocks set ahead, and exits with the contradiction."""

import gc
import os
import sys
import time
from collections.abc import Callable
from datetime import UTC, date, datetime
from typing import Final

from actors.machines.errors import MachineError
from actors.machines.machine import machine_from
from audit.rules.model.single_copy import Evidence, contradiction
from util.typed_json import decode_json

_AHEAD_S: Final = 3_800 * 86_400 + 27_431
"""Over ten years, so that the month, the weekday and the time of day differ too."""


def _ahead(clock: Callable[..., float], amount: int) -> Callable[..., float]:
    return lambda *arguments: clock(*arguments) + amount


def _of_now(convert: Callable[[float], object]) -> Callable[..., object]:
    return lambda seconds=None: convert(time.time() if seconds is None else seconds)


def _set_clocks_ahead() -> None:
    for name in {"time", "monotonic", "perf_counter", "clock_gettime"} & vars(time).keys():
        setattr(time, name, _ahead(getattr(time, name), _AHEAD_S))
        setattr(time, f"{name}_ns", _ahead(getattr(time, f"{name}_ns"), _AHEAD_S * 10**9))
    for name in "gmtime", "localtime", "ctime":
        setattr(time, name, _of_now(getattr(time, name)))
    strftime, asctime = time.strftime, time.asctime
    vars(time)["strftime"] = lambda pattern, at=None: strftime(pattern, at or time.localtime())
    vars(time)["asctime"] = lambda at=None: asctime(at or time.localtime())
    # These classes read the clock in C, and are immutable. Subclasses in their place would change `type` and `repr`.
    (of_date,), (of_datetime,) = gc.get_referents(vars(date)), gc.get_referents(vars(datetime))
    of_date["today"] = classmethod(lambda cls: cls.fromtimestamp(time.time()))
    of_datetime["now"] = classmethod(lambda cls, tz=None: cls.fromtimestamp(time.time(), tz))
    of_datetime["utcnow"] = classmethod(lambda cls: cls.now(UTC).replace(tzinfo=None))
    sys._clear_internal_caches()


def _main() -> str | None:
    _set_clocks_ahead()  # before the machine's module can import a clock by name
    try:
        machine = machine_from(os.environ)
    except MachineError as error:
        return str(error)
    assert machine is not None, "RAFT_MACHINE is not set"
    return contradiction(machine, decode_json(sys.stdin.buffer.read(), Evidence))


if __name__ == "__main__":
    sys.exit(_main())
