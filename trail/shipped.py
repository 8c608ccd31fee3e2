"""The behaviour that depends on whether the list of processors in `trail/audit.py` has been edited.

A processor is recognized by its code, wherever it was added and whatever its name is.
"""

from contextlib import suppress

import structlog
from structlog.contextvars import merge_contextvars
from structlog.typing import FilteringBoundLogger, Processor

from trail.copies import copy_to_program
from trail.processors import add_event_fields, add_traced_fields, write_event, write_traced


def runs_on_any_thread(deliveries: FilteringBoundLogger) -> bool:
    """Return True if a logger of deliveries has exactly the shipped processors, and prints nothing.

    Any other processor may read its thread or the time, be slow, or raise. So it must run where the record is made.
    """
    shipped = [add_traced_fields("", float, int), merge_contextvars, write_traced(None), copy_to_program]
    return [*map(_code, _processors(deliveries))] == [*map(_code, shipped)]


def log_failure(audit: FilteringBoundLogger, **fields: object) -> None:
    """Log `node.failed`. If a processor raises or drops it, log it again with only those that write the trail."""
    with suppress(BaseException):  # the processor may be the cause of the failure
        if audit.critical("node.failed", **fields) is not None:
            return
    needed = {_code(add_event_fields("", float, int, ())), _code(write_event(print, 0))}
    chain = [each for each in _processors(audit) if _code(each) in needed]
    structlog.wrap_logger(structlog.ReturnLogger(), chain, structlog.BoundLogger).critical("node.failed", **fields)


def _processors(logger: FilteringBoundLogger) -> list[Processor]:
    return list(getattr(logger, "_processors", ()))  # structlog has no public way to ask


def _code(processor: Processor) -> object:
    return getattr(processor, "__code__", None)
