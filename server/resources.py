"""Python's garbage collector, which would look at all that a node holds many times an hour, while everybody waits.

With a million members of sorted sets, each time takes a tenth of a second. Nearly all is freed without it, as soon as
nobody refers to it. Only what refers to itself needs it, as an error may with its traceback; and that is not old.
"""

import gc
from typing import Final

_YOUNG: Final = 700
_MIDDLE: Final = 10
"""As Python has them."""

_NEVER: Final = 2**31 - 1

ANEW_EVERY_S: Final = 3600.0
"""Clients that leave in the middle of a request let some kilobytes lie until then."""


def begin() -> None:
    """From now on, nothing that is there is looked at, and what comes only while it is new, or by `go_on`."""
    gc.freeze()
    gc.set_threshold(_YOUNG, _MIDDLE, _NEVER)


def go_on() -> None:
    """Look at what has come since the last time, and then no more; best when nothing is worked out."""
    gc.collect()
    gc.freeze()


def begin_anew() -> None:
    """Look at everything: what refers to itself, and was in use whenever this has gone on, is free by now."""
    gc.unfreeze()
    go_on()
