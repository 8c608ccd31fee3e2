"""The stored form of the timers of replicated objects, and the rules for attempts that fail (docs/objects.md).

An object's timers are in two of its keys, by ID: the records in a hash, and the times of their next attempts in a
sorted set. The store and `Replicated.local()` both change them with the writes that this module returns.
"""

from contextlib import suppress
from typing import Annotated, Final

import msgspec

from protocol.objects import ABORTED, DUE, RAISED, TIMERS, Sent, Write
from util.latin1 import to_text
from util.typed_json import decode_json

FAILED: Final = "inf"
"""The score of a timer that gets no further attempt."""

NO_DELAY_SUFFIX: Final = "-0"
"""The end of the ID of a timer without a delay, which would otherwise look like a `call_id`."""

ATTEMPTS_MAX: Final = 10
ABORTED_ATTEMPTS_MAX: Final = 3
"""Maximum number of attempts of a timer, and of one that hangs or crashes, which delays all clients."""

_FIRST_DELAY_MS: Final = 1000
"""The delay before the second attempt. It doubles with each further one."""

_ERROR_MAX: Final = 500
_SHORT_ERROR_MAX: Final = 80
_TRACEBACK_MAX: Final = 2000
_NO_VERSION: Final = msgspec.Raw()


class TimerRecord(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A scheduled command. `attempts` counts the failed ones, and `error` and `traceback` describe the last."""

    method: str
    arguments: msgspec.Raw
    due_ms: int
    version: msgspec.Raw = _NO_VERSION
    """The version of the class that set the timer (a `CallVersion`). Release 0.4.0 wrote none."""
    attempts: Annotated[int, msgspec.Meta(ge=-(2**62), le=2**62)] = 0
    """Bounded, because the message to the worker has 64 bits for it, and a user can edit the record."""
    error: str = ""
    traceback: str = ""


DAMAGED: Final = TimerRecord(
    method="", arguments=msgspec.Raw(b"{}"), due_ms=0, error=f"The timer's entry in {TIMERS} is missing or damaged."
)
"""The substitute for a record that cannot be read."""


class _Raised(msgspec.Struct):
    type: str
    message: str
    traceback: str


_decoder: Final = msgspec.json.Decoder(TimerRecord)


def decode_timer(text: str | None) -> TimerRecord:
    """Return the record in an entry of the hash of timers, or `DAMAGED`."""
    try:
        return _decoder.decode((text or "").encode("latin-1"))
    except msgspec.DecodeError, UnicodeDecodeError, RecursionError:
        return DAMAGED


def schedule(timer: str, record: TimerRecord, score: str) -> tuple[Write, ...]:
    """Return the writes that store a timer, whose next attempt is at `score`."""
    return Write(TIMERS, {timer: msgspec.json.encode(record).decode("latin-1")}), Write(DUE, {timer: score})


def id_prefix(now_ms: int) -> str:
    """Return the start of the ID of a timer that is set at this time."""
    return f"{now_ms:011x}-"


def call_id(sent: Sent, due_ms: int) -> str:
    """Return the ID of a call with this score. It starts with the score, which tells it from other timers."""
    return id_prefix(due_ms) + sent.timer.partition("-")[2]


def deliver(sent: Sent, due_ms: int) -> tuple[Write, ...]:
    """Return the writes that give a call to its receiver."""
    timer = call_id(sent, due_ms)
    return Write(TIMERS, {timer: sent.record}), Write(DUE, {timer: str(due_ms)})


def remove(timer: str) -> tuple[Write, ...]:
    """Return the writes that delete a timer."""
    return Write(TIMERS, {timer: None}), Write(DUE, {timer: None})


def postpone(timer: str, record: TimerRecord, reply: str, now_ms: int, *, is_full: bool = False) -> tuple[Write, ...]:
    """Return the writes that note an attempt with this error reply, and schedule the next or mark the timer failed.

    If the memory `is_full`, the record gets only the start of the error, because these writes are never refused.
    """
    if record is DAMAGED:
        return (Write(DUE, {timer: FAILED}),)
    attempts, (error, traceback) = max(record.attempts, 0) + 1, describe_error(reply)
    if is_full:
        error, traceback = error[:_SHORT_ERROR_MAX], ""
    score = FAILED if is_last(attempts, reply) else str(now_ms + (_FIRST_DELAY_MS << attempts - 1))
    return schedule(timer, msgspec.structs.replace(record, attempts=attempts, error=error, traceback=traceback), score)


def is_last(attempt: int, reply: str) -> bool:
    """Return True if a timer gets no further attempt after one with this number, from 1, and this error reply."""
    return attempt >= (ABORTED_ATTEMPTS_MAX if reply.startswith(ABORTED) else ATTEMPTS_MAX)


def describe_error(reply: str) -> tuple[str, str]:
    """Return the text of a method's error reply, and its traceback if it has one; both of bounded length."""
    error, traceback = to_text(reply), ""
    if error.startswith(RAISED):
        with suppress(msgspec.DecodeError):
            raised = decode_json(error.removeprefix(RAISED), _Raised)
            error, traceback = f"{raised.type}: {raised.message}".removesuffix(": "), raised.traceback
    return error[:_ERROR_MAX], traceback[-_TRACEBACK_MAX:]
