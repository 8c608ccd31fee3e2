"""Diagnosis of replicas that crashed or ignored SIGTERM, from their last messages and their output."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from simulator.explain.formatting import Diagnosis, Step, counted, truncated
from simulator.explain.replica_output import last_error, last_printed, summarize_error
from simulator.explain.trace import Received, Trace
from trail.network import events

_KILLED: Final = -9

_COMMON_ERRORS: Final = (
    (
        "KeyError",
        "it looks for something that a dictionary does not have{word}: a field that this message lacks, a type "
        "that it does not know, or an entry that it never made. Look with `.get()`, or ask with `in` first.",
    ),
    (
        "JSONDecodeError",
        "what came is no JSON. A datagram is one whole message, so take it by one `recv(65535)`. Drop what is "
        "malformed.",
    ),
    ("UnicodeDecodeError", "what came is no text in UTF-8: drop what is malformed."),
    ("IndexError", "it looks behind the end of a list: perhaps a log that is shorter than the leader believes."),
    ("RecursionError", "a function calls itself without end: perhaps each message is handled by handling it again."),
    ("TypeError", "a value is of another type than it expects: perhaps None, where nothing is known yet."),
    ("AttributeError", "a value is of another type than it expects: perhaps None, where nothing is known yet."),
    ("TimeoutError", "where a socket has a timeout, `recv` raises this when nothing comes: catch it, and go on."),
    (
        "ConnectionRefusedError",
        "nobody listens at the port that it sends to: that is its first argument, on localhost.",
    ),
    ("OSError: [Errno 90]", "a datagram holds 65,507 bytes at most: perhaps it sends its whole log each time."),
    ("MemoryError", "something in it grows without end."),
)


def deaths(trace: Trace) -> Diagnosis | None:
    """Explain the first replica that exited on its own, and count the others; None if there is none."""
    died = [each for each in trace.events if isinstance(each, events.ReplicaEnded) and each.how == "died"]
    if not died:
        return None
    first = died[0]
    error_lines = _error_output(trace, first)
    received = _last_received(trace, first, error_lines)
    steps = []
    if received is not None:
        steps.append(
            Step(received.at, f"{received.words}: {truncated(bytes(received.message).decode(errors='replace'))}")
        )
    steps.append(Step(first.at, f"{first.replica} ends by itself, with exit code {first.code}"))
    steps += [Step(None, f"| {truncated(line)}") for line in summarize_error(error_lines)]
    if len(died) > 1:
        steps.append(Step(died[-1].at, f"{counted(len(died), 'replica')} have ended by themselves by now"))
    return Diagnosis(steps, _guess(error_lines, first, received))


def _error_output(trace: Trace, death: events.ReplicaEnded) -> list[str]:
    """Return a dead replica's error from its output log, falling back to the shorter output tail in the exit event."""
    printed = [line.text for line in last_printed(trace.directory, death.replica)]
    whole = last_error(printed)
    words = death.last_words.splitlines()
    return whole if words and words[-1].strip() in {line.strip() for line in whole} else last_error(words)


def _last_received(trace: Trace, death: events.ReplicaEnded, error_lines: Sequence[str]) -> Received | None:
    """Return the last received datagram of a type that the error names, else the last of all, which may be unread."""
    received = [each for each in trace.received() if each.replica == death.replica and each.at <= death.at]
    named = (each for each in reversed(received) if error_lines and each.type and f"'{each.type}'" in error_lines[-1])
    return next(named, received[-1] if received else None)


def _guess(error_lines: Sequence[str], death: events.ReplicaEnded, received: Received | None) -> str:
    last = error_lines[-1] if error_lines else ""
    for error, usual in _COMMON_ERRORS:
        if last.startswith(error) or f".{error}" in last:
            return usual.format(word=_missing(last, received))
    if death.code == 0:
        return "its program came to its end: the loop that waits for messages must go on until the process is ended."
    if death.code < 0:
        return f"signal {-death.code} ended it: 9 is what the system sends when memory runs out, 11 a wrong pointer."
    return "an error that nobody caught ends the process; the last line says which, those above it where."


def _missing(last: str, received: Received | None) -> str:
    """Describe the missing key of a `KeyError`, noting if it is the type of the last received message."""
    missing = last.partition(":")[2].strip().strip("'\"")
    if not missing:
        return ""
    is_type = received is not None and missing == received.type
    return f", '{truncated(missing)}'" + (", which is the type of a message that it had heard" if is_type else "")


def forced(trace: Trace, names: str) -> Diagnosis | None:
    """Explain the first replica in `names` that ignored SIGTERM and had to be killed."""
    ends = [
        each
        for each in trace.events
        if isinstance(each, events.ReplicaEnded) and each.code == _KILLED and each.replica in names
    ]
    if not ends:
        return None
    first = ends[0]
    sent = [each for each in trace.events if isinstance(each, events.DatagramSent) and each.src == first.replica]
    steps = [Step(each.at, f"{each.src} sends its last message, {each.type} to {each.dst}") for each in sent[-1:]]
    printed = last_printed(trace.directory, first.replica)
    steps += [Step(line.at + trace.zero, f"{first.replica} prints: {truncated(line.text)}") for line in printed[-2:]]
    steps.append(Step(first.at, f"{first.replica} is gone: it did not end on SIGTERM, and was killed"))
    return Diagnosis(
        steps,
        "a program ends on SIGTERM by itself. Perhaps it has a handler for that signal which does not exit, or catches "
        "every exception in its loop (a bare `except:`), or waits for a thread that never ends.",
    )
