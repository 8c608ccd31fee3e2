"""Diagnosis of startup failures: messages sent before the receiver's hello, and replicas that never sent hello."""

from collections.abc import Iterator
from typing import Final

from simulator.explain.formatting import Diagnosis, Step, in_order, listed, shortened, truncated
from simulator.explain.replica_output import last_error, summarize_error
from simulator.explain.trace import Trace
from trail.network import events

_HELLOS_SHOWN: Final = 6
_SLOWNESS_FACTOR: Final = 3
"""A replica that takes this many times longer to send hello than all others is considered stuck, not slow."""
_HELLO: Final = (
    "A replica's first message must have the type `hello`, from its own ID to 'FFFF', sent as one datagram "
    "to the localhost port given as its first argument."
)


def too_early(trace: Trace) -> Diagnosis | None:
    """Explain the first message sent to a replica before its hello, listing each replica's hello time."""
    early = [each for each in trace.events if isinstance(each, events.DatagramSent) and each.fate == "before hello"]
    if not early:
        return None
    first = early[0]
    hellos = _hellos(trace)
    said = hellos.get(first.src, first.at)
    waited_s = first.at - _started(trace, first.dst)
    slowest_s = max((at - _started(trace, name) for name, at in hellos.items()), default=waited_s)
    steps = shortened(
        [
            Step(at, f"{name} says hello, {at - _started(trace, name):.2f} s after its start")
            for name, at in hellos.items()
        ],
        _HELLOS_SHOWN,
    )
    steps += [Step(first.at, f"{first.src} sends {first.type} to {first.dst}, which has not said hello")]
    lost = [each for each in trace.events if isinstance(each, events.ReplicaEnded) and each.how == "lost"]
    if lost:
        steps.append(
            Step(
                lost[-1].at,
                f"because of such messages, the simulator has stopped {listed(each.replica for each in lost)}",
            )
        )
    if waited_s > _SLOWNESS_FACTOR * slowest_s:
        return Diagnosis(
            in_order(steps),
            f"{first.dst} had {waited_s:.1f} s to send hello, and the others took at most {slowest_s:.1f} s: "
            f"perhaps it never would have. {_HELLO}",
        )
    return Diagnosis(
        in_order(steps),
        f"{first.src} sends {first.type} {first.at - said:.2f} s after its own hello, and does not wait for the "
        "others, which may need seconds to start. Delay the first election by 2 or 3 s, or until the first "
        "message arrives.",
    )


def _hellos(trace: Trace) -> dict[str, float]:
    """Return the time of each replica's first hello."""
    first: dict[str, float] = {}
    for each in trace.events:
        if isinstance(each, events.ReplicaReady):
            first.setdefault(each.replica, each.at)
    return first


def _started(trace: Trace, replica: str) -> float:
    begun = (each.at for each in trace.events if isinstance(each, events.ReplicaStarted) and each.replica == replica)
    return next(begun, 0.0)


def missing_hello(trace: Trace) -> Diagnosis | None:
    """Explain what happened to the replicas that never sent hello; None if all did."""
    hellos = _hellos(trace)
    silent = [name for name in trace.replicas if name not in hellos]
    if not silent:
        return None
    early = too_early(trace)
    ends = [each for each in trace.events if isinstance(each, events.ReplicaEnded) and each.replica in silent]
    if early is not None and any(each.how == "lost" for each in ends):
        return early
    steps = [step for name in silent[:2] for step in _life(trace, name)]
    if len(silent) > 2:
        steps.append(Step(None, f"and {len(silent) - 2} more that never said hello"))
    if any(each.how == "died" for each in ends):
        return Diagnosis(
            steps,
            "it exits before sending hello. Check its output for the reason, and whether the program can start at all.",
        )
    return Diagnosis(steps, f"perhaps it waits for a message first, or sends to the wrong port. {_HELLO}")


def _life(trace: Trace, replica: str) -> Iterator[Step]:
    yield Step(_started(trace, replica), f"{replica} is started")
    for event in trace.events:
        match event:
            case events.DatagramIncorrect() if event.src == replica:
                shown = truncated(bytes(event.message).decode(errors="replace"))
                yield Step(event.at, f"{replica}'s datagram {event.why}: {shown}")
                return
            case events.ReplicaEnded() if event.replica == replica:
                how = "exits on its own" if event.how == "died" else "is stopped without having sent hello"
                yield Step(event.at, f"{replica} {how} (exit code {event.code})")
                printed = last_error(event.last_words.splitlines())
                yield from (Step(None, f"| {truncated(line)}") for line in summarize_error(printed))
                return
            case _:
                continue
