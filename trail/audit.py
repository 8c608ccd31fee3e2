"""The structlog loggers of the trail, and their list of processors.

Each node has its own loggers, made with `structlog.wrap_logger`. So they do not depend on `structlog.configure`, which
belongs to the host program, and many nodes can run in one process.

A value that JSON cannot represent is written as its `repr`, and `exception(...)` adds the traceback as `exception`. A
field named `record`, `at`, `clock`, `node`, `level`, `crc` or `fields` gets a trailing underscore. Variables from
`structlog.contextvars` never replace a field. Those that are bound when a replica starts also appear in the records of
its threads.

A processor that you add runs on the thread that makes the record. If it raises, the replica stops, and the trail ends
with `node.failed`.

A call that structlog itself refuses, such as one whose `%` arguments do not fit, raises in the actor and in its test
alike. So pass values as keywords, which may hold anything.

If necessary, `node.failed` is written without your processors. If you add none, `node.py` processes `took` and `did` on
the trail's thread, so that no reply waits.
"""

import logging
import os
from collections.abc import Callable, Container

import structlog
from structlog.contextvars import merge_contextvars
from structlog.processors import StackInfoRenderer, format_exc_info
from structlog.typing import EventDict, FilteringBoundLogger, Processor

from trail import processors
from trail.copies import Show, copy_to_program, print_copy, to_stderr
from trail.levels import LOG_LEVELS, NOTHING, Level, printed_level_from
from trail.records import Traced


def printed_level() -> int:
    """Return the lowest log level that the loggers of this process print; raises TrailError if `RAFT_LOG` is bad."""
    return printed_level_from(os.environ)


def _logger(prepare: list[Processor], write: Processor, level: Level, show: Show | None) -> FilteringBoundLogger:
    """Create a logger that lets a record through if the trail's `level` or `RAFT_LOG` includes it."""
    printed = NOTHING if show is None else printed_level()
    chain: list[Processor] = [
        *prepare,  # the format's own fields come first, so that no context variable replaces them
        merge_contextvars,
        *processors.inherit_contextvars(),
        write,  # before the copies, so that nothing that happens to them affects the trail
        *print_copy(printed, show),
        copy_to_program,
    ]
    logger: FilteringBoundLogger = structlog.wrap_logger(
        structlog.ReturnLogger(),
        processors=chain,
        wrapper_class=structlog.make_filtering_bound_logger(min(LOG_LEVELS[level], printed, logging.CRITICAL)),
        context_class=dict,
    ).bind()
    return logger


def audit_log(
    write: Callable[[EventDict], None],
    *,
    node: str,
    clock: Callable[[], float],
    logical_clock: Callable[[], int],
    level: Level,
    omitted: Container[str] = (),
    show: Show | None = to_stderr,
) -> FilteringBoundLogger:
    """Create the logger of named events, which passes them to `write` with the node's name and clocks.

    Actors bind their own name as `actor`. The events named in `omitted` are dropped. `show` gets the lines that
    `RAFT_LOG` asks for; with None, that variable is ignored. Raises TrailError if it is invalid.
    """
    prepare: list[Processor] = [
        processors.add_event_fields(node, clock, logical_clock, omitted),
        StackInfoRenderer(),
        format_exc_info,
    ]
    return _logger(prepare, processors.write_event(write, LOG_LEVELS[level]), level, show)


def delivery_log(
    record: Callable[[Traced, int], None] | None,
    *,
    node: str,
    clock: Callable[[], float],
    logical_clock: Callable[[], int],
    show: Show | None = to_stderr,
) -> FilteringBoundLogger:
    """Create the logger of deliveries and port calls: `debug("took", ...)` and `debug("did", ...)`.

    It passes each to `record`, with the bytes of payload that it holds. With None, they are not written to a trail.
    """
    prepare = [processors.add_traced_fields(node, clock, logical_clock)]
    return _logger(prepare, processors.write_traced(record), "off" if record is None else "full", show)
