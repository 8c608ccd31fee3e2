"""A subclass of structlog's filtering logger that records an invalid call instead of raising.

No processor can do this, because structlog applies the `%` arguments before it runs the processors.
"""

from collections.abc import Callable
from functools import cache, wraps
from typing import Final

import structlog
from structlog.typing import FilteringBoundLogger

from trail.values import printable

_METHODS: Final = ("debug", "info", "msg", "warning", "warn", "error", "exception", "critical", "fatal", "log")


@cache
def tolerant_logger_class(level: int) -> type[FilteringBoundLogger]:
    """Return the class of a logger from `level` up, which logs an invalid call as `trail.invalid_call`."""
    base = structlog.make_filtering_bound_logger(level)
    silent = structlog.wrap_logger(structlog.ReturnLogger(), [lambda *_: ""], base, dict).bind()

    def tolerant(method: Callable[..., object]) -> Callable[..., object]:
        @wraps(method)
        def call(self: FilteringBoundLogger, /, *arguments: object, **fields: object) -> object:
            try:
                return method(self, *arguments, **fields)
            except Exception:
                try:
                    method(silent, *arguments, **fields)
                except Exception as error:  # noqa: BLE001 # no log call may stop an actor
                    cause = printable(error, ascii)
                    return base.error(self, "trail.invalid_call", arguments=arguments, keywords=fields, error=cause)
                raise  # the call is valid, so the trail itself has failed

        return call

    return type(base.__name__, (base,), {name: tolerant(getattr(base, name)) for name in _METHODS})
