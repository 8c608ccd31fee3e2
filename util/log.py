"""The operator's log of `typed-raft start`: structlog lines on stderr, as text or JSON."""

import contextlib
import io
import logging
import os
import re
import threading
import traceback
from collections.abc import Iterator
from typing import Final, Literal, Never, TextIO, TypeAlias, cast

import structlog
from structlog.typing import EventDict, Processor

from util.log_message import Level, LogMessage
from util.log_stream import STDERR, LogStream
from util.terminal import as_text
from util.threads import stop_on_thread_failure

Format: TypeAlias = Literal["text", "json"]

_CONTROL: Final = re.compile(r"[\x00-\x1f\x7f-\x9f]")
"""Control characters, which the text format escapes. Log messages may quote text from a peer, which must not be able to
forge log lines or control a terminal.
"""

_PRIORITIES: Final[dict[Level, int]] = {"critical": 2, "error": 3, "warning": 4, "info": 6}
"""The syslog priorities, which systemd's journal takes from a prefix of each line, such as `<4>` (sd-daemon(3))."""


class Log:
    """The log of one node. Logging works from any thread, and never blocks or raises."""

    def __init__(self, log_format: Format = "text", descriptor: int = STDERR) -> None:
        render: Processor = _json if log_format == "json" else _text
        self._renderer = structlog.wrap_logger(
            structlog.ReturnLogger(),
            processors=[structlog.processors.add_log_level, structlog.processors.TimeStamper("iso", utc=True), render],
            wrapper_class=structlog.BoundLogger,
        ).bind()
        self._is_journal: Final = _is_journal(descriptor)
        self.stream: Final = LogStream(descriptor, report=self._dropped)

    def bind(self, **fields: object) -> None:
        """Add `fields` to all later lines."""
        self._renderer = self._renderer.bind(**fields)

    def say(self, message: str) -> None:
        """Log a `LogMessage`; a plain string is logged as a warning."""
        if not isinstance(message, LogMessage):
            message = LogMessage("warning", "notice", message)
        self.stream.write(self._line(message))

    def failure(self, error: BaseException) -> None:
        """Log the exception that stops the node."""
        thread = threading.current_thread().name
        text = f"Stopping after an unexpected error in thread {thread!r}: {error!r}"
        self.say(LogMessage("critical", "node.failed", text, thread=thread, exception=traceback_text(error)))

    def fail(self, error: BaseException) -> Never:
        """Log `error` and exit with code 1."""
        try:
            self.failure(error)
            self.stream.drain()
        finally:
            os._exit(1)

    def _line(self, message: LogMessage) -> str:
        text: str = getattr(self._renderer, message.level)(message.event, message=str(message), **message.fields)
        prefix = f"<{_PRIORITIES[message.level]}>" if self._is_journal else ""
        return "".join(f"{prefix}{line}\n" for line in text.split("\n"))

    def _dropped(self, count: int) -> str:
        text = f"Dropped {count} log lines: stderr was full or closed."
        return self._line(LogMessage("warning", "log.dropped", text, lines=count))


def _is_journal(descriptor: int) -> bool:
    """Return True if systemd has connected `descriptor` to its journal. A redirected child inherits the variable."""
    try:
        status = os.fstat(descriptor)
    except OSError:
        return False
    return os.environ.get("JOURNAL_STREAM") == f"{status.st_dev}:{status.st_ino}"


@contextlib.contextmanager
def process_log(log_format: Format) -> Iterator[Log]:
    """Yield a `Log` that also captures `sys.stderr`, the `logging` module, and uncaught exceptions of threads."""
    log = Log(log_format)
    handler, hook = _Handler(log), threading.excepthook
    logging.root.addHandler(handler)
    stop_on_thread_failure(log.fail)
    try:
        with contextlib.redirect_stderr(cast("TextIO", _Stderr(log))):
            yield log
    finally:
        threading.excepthook = hook
        logging.root.removeHandler(handler)
        log.stream.drain()
        log.stream.stop()


class _Handler(logging.Handler):
    """A `logging` handler that forwards records to the node's `Log`, with the logger's name as the event name."""

    def __init__(self, log: Log) -> None:
        super().__init__(logging.WARNING)
        self._log: Final = log

    def emit(self, record: logging.LogRecord) -> None:
        level: Level = "error" if record.levelno >= logging.ERROR else "warning"
        error = record.exc_info[1] if record.exc_info else None
        fields = {} if error is None else {"exception": traceback_text(error)}
        self._log.say(LogMessage(level, record.name, record.getMessage(), **fields))


class _Stderr(io.TextIOBase):
    """Logs each line that is written to `sys.stderr`, such as Python's warnings."""

    def __init__(self, log: Log) -> None:
        self._log: Final = log
        self._unfinished = ""

    def write(self, text: str, /) -> int:
        *lines, self._unfinished = (self._unfinished + text).split("\n")
        for line in filter(None, lines):
            self._log.say(LogMessage("warning", "stderr", line))
        return len(text)


def traceback_text(error: BaseException) -> str:
    """Return the value for the field `exception` of a `LogMessage`."""
    return "".join(traceback.format_exception(error)).rstrip()


def _text(_logger: object, _method: str, event: EventDict) -> str:
    """Render a log event as a text line with time, level and message; a traceback follows on further lines."""
    message = _CONTROL.sub(lambda found: f"\\x{ord(found[0]):02x}", event["message"])
    line = f"{event['timestamp']} {event['level'].upper():<7} {message}"
    return f"{line}\n{as_text(event['exception'])}" if "exception" in event else line


_RENDER_JSON: Final = structlog.processors.JSONRenderer(default=str)


def _json(logger: object, method: str, event: EventDict) -> str:
    first = {key: event[key] for key in ("timestamp", "level", "event", "message")}
    return str(_RENDER_JSON(logger, method, {**first, **event}))
