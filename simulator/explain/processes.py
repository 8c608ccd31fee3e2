"""Diagnosis of replicas that crashed or ignored SIGTERM, from their last messages and their output."""

from collections.abc import Sequence
from typing import Final

from simulator.explain.formatting import Diagnosis, Step, truncated
from simulator.explain.replica_output import last_error, last_printed, summarize_error
from simulator.explain.trace import Received, Trace
from trail.network import events
from util.crash_reports import error_in
from util.wording import counted

_KILLED: Final = -9

_COMMON_ERRORS: Final = (
    (
        "KeyError",
        "it reads a missing dictionary key{word}: a field that this message lacks, an unknown message type, or "
        "an entry that was never created. Use `.get()`, or test with `in` first.",
    ),
    (
        "JSONDecodeError",
        "the received data is not valid JSON. A datagram is one whole message, so read it with a single "
        "`recv(65535)`, and drop malformed ones.",
    ),
    ("UnicodeDecodeError", "the received data is not valid UTF-8. Drop malformed datagrams."),
    ("IndexError", "it indexes past the end of a list. Perhaps a log is shorter than the leader assumes."),
    ("RecursionError", "infinite recursion. Perhaps a message handler calls itself with the same message."),
    ("TypeError", "a value has an unexpected type, perhaps None for something that is not known yet."),
    ("AttributeError", "a value has an unexpected type, perhaps None for something that is not known yet."),
    ("TimeoutError", "`recv` raises this when a socket's timeout expires. Catch it and continue."),
    (
        "ConnectionRefusedError",
        "it sends to a port that is not open. The right port is its first argument, on localhost.",
    ),
    ("OSError: [Errno 90]", "a datagram holds at most 65,507 bytes. Perhaps it sends its whole log each time."),
    ("MemoryError", "a data structure grows without bound."),
)


def deaths(trace: Trace) -> Diagnosis | None:
    """Explain the first replica that exited on its own, and count the others; None if there is none."""
    died = [each for each in trace.events if isinstance(each, events.ReplicaEnded) and each.how == "died"]
    if not died:
        return None
    first = died[0]
    error_lines = _error_output(trace, first)
    inbox = [each for each in trace.received() if each.replica == first.replica and each.at <= first.at]
    received = _named_in_error(inbox, error_lines)
    steps = _suspects(trace, inbox) if received is None else [_delivery(received)]
    steps.append(Step(first.at, f"{first.replica} exits on its own with exit code {first.code}"))
    steps += [Step(None, f"| {truncated(line)}") for line in summarize_error(error_lines)]
    replicas = len({each.replica for each in died})
    if replicas < len(died):  # some were restarted
        exited = f"{len(died):,} processes of {counted(replicas, 'replica')}"
        steps.append(Step(died[-1].at, f"{exited} have exited on their own by now"))
    elif replicas > 1:
        steps.append(Step(died[-1].at, f"{replicas} replicas have exited on their own by now"))
    return Diagnosis(steps, _guess(error_lines, first, received))


def _error_output(trace: Trace, death: events.ReplicaEnded) -> list[str]:
    """Return a dead replica's error from its output log, falling back to the shorter output tail in the exit event."""
    printed = [line.text for line in last_printed(trace.directory, death.replica)]
    whole = last_error(printed)
    words = death.last_words.splitlines()
    return whole if words and words[-1].strip() in {line.strip() for line in whole} else last_error(words)


def _named_in_error(inbox: Sequence[Received], error_lines: Sequence[str]) -> Received | None:
    """Return the last datagram whose type appears in the error message, or None."""
    error = error_in("\n".join(error_lines))
    named = (each for each in reversed(inbox) if each.type and f"'{each.type}'" in error)
    return next(named, None)


def _suspects(trace: Trace, inbox: Sequence[Received]) -> list[Step]:
    """List the datagrams most likely to have crashed a replica: an unanswered client request, and the last one.

    Datagrams keep arriving while a process exits, so the replica may never have read the last one.
    """
    if not inbox:
        return []
    last, request = inbox[-1], _unanswered_request(trace, inbox)
    if request is None:
        return [_delivery(last)]
    steps = [_delivery(request, " and never replies")]
    if last is not request:
        steps.append(Step(last.at, f"{last.words}, its last datagram, which it may not have read"))
    return steps


def _unanswered_request(trace: Trace, inbox: Sequence[Received]) -> Received | None:
    """Return the first client request after the replica's last reply, or else the last one that it did not reply to."""
    replica = inbox[-1].replica
    replies = {
        (mid, each.at) for mid, attempt in trace.attempts.items() for each in attempt.answers if each.replica == replica
    }
    answered = {mid for mid, _ in replies}
    replied_at = max((at for _, at in replies), default=trace.began)
    pending = [each for each in inbox if each.mid and each.mid not in answered]
    return next((each for each in pending if each.at >= replied_at), pending[-1] if pending else None)


def _delivery(received: Received, remark: str = "") -> Step:
    return Step(received.at, f"{received.words}{remark}: {truncated(bytes(received.message).decode(errors='replace'))}")


def _guess(error_lines: Sequence[str], death: events.ReplicaEnded, received: Received | None) -> str:
    last = error_in("\n".join(error_lines))
    for error, usual in _COMMON_ERRORS:
        if last.startswith(error) or f".{error}" in last:
            return usual.format(word=_missing(last, received))
    if death.code == 0:
        return "the program returned normally. The receive loop must run until the process is terminated."
    if death.code < 0:
        return (
            f"it was killed by signal {-death.code}. Signal 9 usually means out of memory, and 11 an invalid memory "
            "access."
        )
    return "an uncaught error terminated the process. Its output names the error and shows where."


def _missing(last: str, received: Received | None) -> str:
    """Describe the missing key of a `KeyError`, noting if it is the type of the last received message."""
    missing = last.partition(":")[2].strip().strip("'\"")
    if not missing:
        return ""
    is_type = received is not None and missing == received.type
    return f", '{truncated(missing)}'" + (", which is the type of a message that it received" if is_type else "")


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
    steps.append(Step(first.at, f"{first.replica} did not exit on SIGTERM and was killed"))
    return Diagnosis(
        steps,
        "by default, a process exits on SIGTERM. Perhaps it has a handler for that signal that does not exit, "
        "catches every exception in its loop (a bare `except:`), or waits for a thread that never ends.",
    )
