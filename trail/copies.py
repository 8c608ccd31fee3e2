"""The structlog processors that pass masked copies of the records on: to stderr, and to the host program.

With `render_to_log_kwargs`, a field that `logging` reserves gets a trailing underscore, as in `message_`. A
configuration that equals structlog's defaults counts as none, because `capture_logs` leaves one behind.

- The copy is plain data. Passwords, `SecretStr` values and all strings of 64 or more hexadecimal digits are masked, and
  bytes from the network are replaced by their length. Keys and values are not masked.
- Whatever the host's processors change, drop or raise, the trail stays whole. They run on the actor's thread, so a slow
  processor slows the replica down.
"""

import contextlib
import logging
import signal
import sys
import threading
from collections.abc import Callable
from contextvars import ContextVar
from types import FrameType
from typing import Final, TypeAlias

import structlog
from structlog.dev import ConsoleRenderer
from structlog.stdlib import render_to_log_args_and_kwargs, render_to_log_kwargs
from structlog.typing import EventDict, Processor

from trail.levels import LEVEL_NUMBERS, NOTHING
from trail.masking import masked_copy
from trail.values import printable

Show: TypeAlias = Callable[[str], None]
"""A function that prints one line."""

LOGGER_NAME: Final = "typed_raft.trail"
"""The name under which the host program gets the records, for example in `logging`."""

_DEFAULTS: Final = None if structlog.is_configured() else structlog.get_config()
if _DEFAULTS is not None:
    _DEFAULTS["processors"] = list(_DEFAULTS["processors"])  # `capture_logs` changes the list in place

_FILTERS: Final = {structlog.make_filtering_bound_logger(level): level for level in LEVEL_NUMBERS.values()}
"""The lowest level that each of structlog's filtering loggers lets through."""

_LOG_RECORD_FIELDS: Final = frozenset({"message", "asctime", *vars(logging.makeLogRecord({}))})
"""The names that `logging` refuses in a record's `extra`."""

_CALLER: Final[ContextVar[FrameType]] = getattr(structlog.contextvars, "_ASYNC_CALLING_STACK", ContextVar("unused"))
"""The frame from which structlog searches for the call site. Its public API cannot hide a frame from other loggers."""

_reported_failures: Final[set[type[BaseException]]] = set()


def to_stderr(line: str) -> None:
    """Print a line to stderr, unless that is closed or fails."""
    with contextlib.suppress(AttributeError, OSError, ValueError):
        sys.stderr.write(f"{line}\n")


def print_copy(level_min: int, show: Show | None) -> list[Processor]:
    """Return a processor, if any is needed, that passes the records from `level_min` up to `show`, as lines."""
    if show is None or level_min == NOTHING:
        return []
    render = ConsoleRenderer(colors=False, sort_keys=False, repr_native_str=True)

    def process(logger: object, method: str, record: EventDict) -> EventDict:
        if LEVEL_NUMBERS[method] >= level_min:
            copy = masked_copy(record)
            del copy["record"]
            copy |= {"timestamp": f"{copy.pop('at'):.6f} {copy.pop('node')}", "level": method}
            show(printable(copy, lambda _: render(logger, method, copy)))
        return record

    return [process]


def copy_to_program(_logger: object, method: str, record: EventDict) -> str:
    """Log a copy of the record with the host program's configuration, if it has one. This is the last processor.

    An exception of the program's processors does not reach the actor. The first of each class is reported on stderr.
    """
    if structlog.is_configured():
        token = _CALLER.set(_CALLER.get(sys._getframe(1)))  # a documented function
        try:
            _log_copy(method, record)
        except BaseException as error:
            if isinstance(error, KeyboardInterrupt) and _can_be_interrupted():
                raise
            if type(error) not in _reported_failures:
                _reported_failures.add(type(error))
                to_stderr(f"The program's structlog configuration failed on a trail record: {printable(error, repr)}")
        finally:
            _CALLER.reset(token)
    return ""


def _log_copy(method: str, record: EventDict) -> None:
    config = structlog.get_config()
    if config == _DEFAULTS:  # after `capture_logs`, structlog counts as configured, and would print everything
        return
    if LEVEL_NUMBERS[method] < _FILTERS.get(config["wrapper_class"], logging.NOTSET):
        return
    copy = masked_copy(record)
    if any(each in (render_to_log_kwargs, render_to_log_args_and_kwargs) for each in config["processors"]):
        copy = {f"{name}_" if name in _LOG_RECORD_FIELDS else name: value for name, value in copy.items()}
    event = copy.pop("event")
    getattr(structlog.get_logger(LOGGER_NAME).bind(**copy), method)(event)  # a call refuses a field `method_name`


def _can_be_interrupted() -> bool:
    """Return True if Ctrl-C raises KeyboardInterrupt on this thread, as in the simulator. A node blocks SIGINT."""
    if sys.platform != "win32" and signal.SIGINT in signal.pthread_sigmask(signal.SIG_BLOCK, ()):
        return False
    return threading.current_thread() is threading.main_thread()
