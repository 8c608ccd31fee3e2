"""The throttling of scripts that keep exceeding a limit. Queue libraries send such a script again for ever.

After two aborts with the same first key, the script's calls with that key get a short time limit for a while, so only
those with little work finish. That limit shrinks with each call that exceeds it, down to `FLOOR_S`, and slowly grows
back. The periods of several throttled scripts add up, so together they take no more time than one.
"""

import math
import re
from collections import deque
from collections.abc import Hashable
from dataclasses import dataclass, field
from itertools import zip_longest
from typing import Final

from kvstore.lua.engine import LIBRARY_PREFIX
from kvstore.lua.supervisor import RAISE_TIMEOUT, Allowance, Cause, ScriptCall

THROTTLED_S_PER_ABORTED_S: Final = 6
"""Seconds of throttling per second of an aborted call. Five would suffice if all of the call's work were measured."""

REFILL_RATE: Final = 1 / 40
"""Refill rate of the token bucket that limits the run time of failing throttled calls, in seconds per second.

Each such call extends the throttling, which ends only if this rate is well below `1 / THROTTLED_S_PER_ABORTED_S`.
"""

FLOOR_S: Final = 0.002
"""CPU seconds that every throttled call gets. With `RETRY_PACE_S`, a retry loop leaves others half of their rate.

Calls that fail within this time are not charged, or such a loop would never get another full attempt.
"""

QUICK_S: Final = 0.1
"""Seconds below which a failed call does no harm."""

_SLOW_COMMAND_UNITS: Final = 10_000
"""Units of work, about 10 ms, from which a command of a throttled call is slow."""

_CHARGED_MAX_S: Final = 60.0
"""Maximum seconds charged for one call. A longer one means that the process was paused."""

FORGET_S: Final = 600.0
REPORT_S: Final = 60.0
"""Seconds after the end of the throttling for which a script is remembered, and for which it is reported."""

HISTORIES_MAX: Final = 100
VARIANTS_MAX: Final = 16
_EXACT_SHAPES_MAX: Final = 8
_WORDS_MAX: Final = 32
_TIMESTAMP: Final = re.compile(r"\(?\d{10,}(\.\d*)?")

_THROTTLED: Final = (
    "ERR script changed nothing: it has repeatedly {}, so it is throttled; "
    "this call had {:.0f} ms, and for at least {} s, only calls with little work can finish"
)


@dataclass(slots=True)
class _History:
    """The recent aborts of a script with one first key."""

    first: tuple[tuple[int, int], ...]
    """The fingerprint of the first aborted call."""
    description: str = ""
    """The script and its cause, without key or function: health reports have this, and `INFO` can read them."""
    reason: str = ""
    aborts: int = 0
    has_varied: bool = False
    """True if a call with other keys or arguments than the first was aborted too."""
    throttled_until: float = -math.inf
    refilled_at: dict[Hashable, float] = field(default_factory=dict)
    """By variant, the time at which its budget for failing calls is full again, as in a token bucket."""
    slow_commands: deque[int] = field(default_factory=lambda: deque(maxlen=VARIANTS_MAX))

    def variant(self, call: ScriptCall) -> Hashable:
        """Return where a call differs from the first.

        A retry loop always differs in the same places, such as a timestamp. So it cannot use up the budget of a call
        with a smaller count, or of another operation of the same script.
        """
        variant = tuple(own and own != first and own[1] for own, first in zip_longest(_fingerprint(call), self.first))
        return variant if variant in self.refilled_at or len(self.refilled_at) < VARIANTS_MAX else None

    def is_throttled(self, at: float) -> bool:
        return self.aborts > 1 and at < self.throttled_until


@dataclass(frozen=True, slots=True)
class _SlowCommands:
    """The watch of a throttled call. A command cannot be interrupted, so a call that has only `FLOOR_S` is stopped
    before one that was slow. If many different ones were, as with a counter in them, their names suffice.
    """

    shapes: deque[int]
    is_enforced: bool

    def admits(self, command: tuple[str, ...]) -> bool:
        return not (self.is_enforced and (_shape(command[:1]) in self.shapes or _shape(command) in self.shapes))

    def note(self, command: tuple[str, ...], units: int) -> None:
        if units >= _SLOW_COMMAND_UNITS:
            shape = _shape(command if len(self.shapes) < _EXACT_SHAPES_MAX else command[:1])
            if shape not in self.shapes:
                self.shapes.append(shape)


class ScriptThrottle:
    """The recent aborts of a node's scripts. All times are monotonic."""

    def __init__(self, time_limit_s: float) -> None:
        self._budget_s: Final = min(time_limit_s / 2, 1.0)
        self._histories: Final[dict[Hashable, _History]] = {}

    def short_limit(self, call: ScriptCall, at: float, left_s: float) -> Allowance | None:
        """Return the allowance of a throttled call, which is at most `left_s`; None if it is not throttled."""
        history = self._histories.get(key_of(call)) if self._histories else None
        if history is None or not history.is_throttled(at):
            return None
        if not history.has_varied and _fingerprint(call)[1:] != history.first[1:]:
            return None
        used_s = max(history.refilled_at.get(history.variant(call), at) - at, 0) * REFILL_RATE
        limit_s = min(max((self._budget_s - used_s) / 3, FLOOR_S), left_s)
        error = _THROTTLED.format(history.reason, max(limit_s, 0) * 1000, math.ceil(history.throttled_until - at))
        watch = _SlowCommands(history.slow_commands, is_enforced=limit_s <= FLOOR_S)
        return Allowance(seconds_max=limit_s, error=error, watch=watch)

    def note_abort(self, call: ScriptCall, began: float, seconds: float, cause: Cause, *, is_throttled: bool) -> int:
        """Note an aborted call. Return the number of recent aborts with its script and first key."""
        seconds = min(seconds, _CHARGED_MAX_S)
        histories, fingerprint = self._histories, _fingerprint(call)
        for old in [key for key, each in histories.items() if began > each.throttled_until + FORGET_S]:
            del histories[old]
        history = histories.pop(key_of(call), _History(fingerprint))
        others = [each for each in histories.values() if each.is_throttled(began)]
        histories[key_of(call)] = history
        if not is_throttled:
            name = call.digest.removeprefix(LIBRARY_PREFIX) + (f" in database {call.db}" if call.db else "")
            problem = f"it {cause.reason}: {RAISE_TIMEOUT}" if cause is Cause.CLIENT_LEFT else f"{cause.limit} limit"
            history.description, history.reason = f"{name} ({problem})", cause.reason
        history.aborts += 1
        history.has_varied |= fingerprint[1:] != history.first[1:]
        ahead = [each.throttled_until for each in others if history.aborts > 1 and not is_throttled]
        history.throttled_until = max(history.throttled_until, began, *ahead) + THROTTLED_S_PER_ABORTED_S * seconds
        if is_throttled:
            for other in others:
                other.throttled_until += THROTTLED_S_PER_ABORTED_S * seconds
            variant = history.variant(call)
            refilled_at = {variant: began} | {each: at for each, at in history.refilled_at.items() if at > began}
            refilled_at[variant] += seconds * len(refilled_at) * (1 + len(others)) / REFILL_RATE
            history.refilled_at = refilled_at
        if len(histories) > HISTORIES_MAX:
            del histories[next(iter(histories))]
        return history.aborts

    def repeated(self, at: float) -> tuple[str, ...]:
        """Describe up to three scripts that were aborted repeatedly. Any thread may call this."""
        recent = [each for each in self._histories.copy().values() if each.is_throttled(at - REPORT_S)]
        return tuple(sorted({each.description for each in recent[-3:]}))


def _shape(command: tuple[str, ...]) -> int:
    """Return a hash of a command without its timestamps. Shorter numbers count, because they may name a customer."""
    return hash((*command[:2], *(_TIMESTAMP.fullmatch(word) is not None or word for word in command[2:_WORDS_MAX])))


def key_of(call: ScriptCall) -> Hashable:
    """Return what the calls of one script with one first key have in common."""
    return call.digest, call.function, call.db, hash(call.keys[:1])


def _fingerprint(call: ScriptCall) -> tuple[tuple[int, int], ...]:
    """Return a hash and a magnitude for the client, for each leading key or argument, and for the remaining ones."""
    words = call.keys + call.arguments
    leading = ((hash(word), len(word) if word.isdigit() else -1) for word in words[:_WORDS_MAX])
    return (hash(call.caller and call.caller.origin), -1), *leading, (hash(words[_WORDS_MAX:]), len(str(len(words))))
