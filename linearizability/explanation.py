"""The readable description of a linearizability violation."""

import math
from collections.abc import Hashable, Sequence
from dataclasses import dataclass, replace
from enum import Enum

from linearizability.minimize import shown
from linearizability.requests import Model, Request

_SHOWN_REQUESTS = 8


@dataclass(frozen=True, slots=True, kw_only=True)
class Unexplained:
    """A minimal counterexample to the linearizability of a request history.

    `requests`, in invocation order, are not linearizable by themselves. Each reply is necessary: if any one were
    unknown, some initial values of the keys would explain the others. Requests without a reply are included where other
    replies would be inexplicable without them. `keys` are those of the earliest inconsistent reply.
    """

    keys: tuple[str, ...]
    requests: tuple[Request, ...]
    explanation: str


def explain(core: Sequence[Request], model: Model, *, zero_s: float) -> Unexplained:
    """Describe a counterexample: the latest reply in `core` conflicts with its other requests."""
    culprit = max(core, key=lambda each: -math.inf if each.returned_at is None else each.returned_at)
    others = [each for each in sorted(core, key=lambda each: each.invoked_at) if each is not culprit]
    keys = model.action(culprit).keys
    answer = f"{'key' if len(keys) == 1 else 'keys'} {', '.join(map(shown, keys))}: {_describe(culprit, zero_s)}"
    if others:
        beside = [_describe(each, zero_s) for each in others[:_SHOWN_REQUESTS]]
        if len(others) > _SHOWN_REQUESTS:
            beside.append(f"{len(others) - _SHOWN_REQUESTS} more requests")
        explanation = f"{answer}, which is not linearizable together with {'; '.join(beside)}"
    else:
        explanation = f"{answer}, which no request invoked by then can explain"
    requests = sorted([culprit, *others], key=lambda each: each.invoked_at)
    return Unexplained(
        keys=keys, requests=tuple(_relative_to(zero_s, each) for each in requests), explanation=explanation
    )


def _relative_to(zero_s: float, request: Request) -> Request:
    """Return the request with its times relative to `zero_s`."""
    returned_at = None if request.returned_at is None else request.returned_at - zero_s
    return replace(request, invoked_at=request.invoked_at - zero_s, returned_at=returned_at)


def _describe(request: Request, zero_s: float) -> str:
    is_transaction = bool(request.asked) and all(isinstance(each, tuple) for each in request.asked)
    commands = request.asked if is_transaction else (request.asked,)
    asked = ", ".join(
        " ".join(_format_argument(each) for each in command) for command in commands if isinstance(command, tuple)
    )
    invoked_at = f"{request.invoked_at - zero_s:.6f} s"
    if request.returned_at is None:
        return f"{asked} of client {request.client} (from {invoked_at}, with any outcome)"
    answered = _format_reply(request.answered)
    return (
        f"{asked} of client {request.client} answered {answered} ({invoked_at} to {request.returned_at - zero_s:.6f} s)"
    )


def _format_reply(answered: Hashable) -> str:
    match answered:
        case str():
            return shown(answered)
        case bytes():
            return shown(answered.decode("utf-8", "backslashreplace"))
        case tuple():
            return f"({', '.join(map(_format_reply, answered))})"
        case Enum():
            return answered.name
        case None:
            return "nothing"
        case _:
            return str(answered)


def _format_argument(argument: Hashable) -> str:
    """Format a command argument, quoted if it is empty, long, unprintable or contains a space."""
    text = argument.decode("utf-8", "replace") if isinstance(argument, bytes) else str(argument)
    return text if text.isprintable() and text and " " not in text and len(text) <= 40 else shown(text)
