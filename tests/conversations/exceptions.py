"""Every way in which a client of a failing cluster may notice that it is not one healthy node.

Anything else is a finding. The texts are those of the table in `docs/proxy.md`, where a test looks for them.
"""

import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

_NULLS: Final = (b"*-1\r\n", b"_\r\n")

_MASKS: Final = (
    (re.compile(rb"(\$2\r\nid\r\n):\d+"), rb"\1:<client ID>"),
    (re.compile(rb"\$\d+\r\n\d+-\d+-[0-9a-f]{8}\r\n"), rb"<cursor>\r\n"),
    (re.compile(rb"\A\*2\r\n:\d+\r\n\*"), rb"*2\r\n:<log index>\r\n*"),
    (re.compile(rb":\d+(\r\n\$11\r\nconfig:mode)"), rb":<log index>\1"),
    (re.compile(rb"\A-RESYNC changes up to .*"), rb"-RESYNC changes up to <log index>"),
)


def masked(frame: bytes) -> bytes:
    """Return a reply without client IDs and log positions, which differ between any two clusters."""
    for pattern, replacement in _MASKS:
        frame = pattern.sub(replacement, frame)
    return frame


@dataclass(frozen=True, slots=True, kw_only=True)
class Difference:
    """A reply that differs, and what has happened to its client."""

    request: Sequence[str]
    """Its request; empty if that is not known."""
    expected: bytes
    actual: bytes
    has_faults: bool
    has_failover_since_watch: bool
    interruptions: int
    """The number of lost connections and lost leaders in this step."""


def _is_lost_watch(found: Difference) -> bool:
    return found.request == ["EXEC"] and found.actual in _NULLS and found.has_failover_since_watch


def _is_subscriber_count(found: Difference) -> bool:
    is_count = found.expected[:1] == found.actual[:1] == b":"
    return found.request[:1] in (["PUBLISH"], ["SPUBLISH"]) and is_count and found.has_faults


def _is_suspected_request(found: Difference) -> bool:
    return found.actual.startswith(b"-UNAVAILABLE the request is not sent again") and found.interruptions >= 2


EXCEPTIONS: Final[Mapping[str, Callable[[Difference], bool]]] = {
    "A failover between `WATCH` and `EXEC`": _is_lost_watch,
    "`PUBLISH` during a failover": _is_subscriber_count,
    "Two nodes fail with the same request in flight": _is_suspected_request,
}
"""The differences that occur in conversations."""

ENDING: Final = frozenset({"Two nodes fail with the same request in flight"})
"""The exceptions after which the data differ, so that the conversation ends."""

AVOIDED: Final[Mapping[str, str]] = {
    "An outage outlasts the timeout": "A fault lasts a tenth of the timeout at most.",
    "A client of the proxy times out first, and resends a write": "Only those of `busy` do, which checks them itself.",
    "No node still has the messages that a subscriber missed": "No fault comes within 2.5 s of a flood of writes.",
    "A blocked client fails over, or has waited for 150 s": "One client at a time waits for a key.",
    "The password was changed after the login": "The client of a deleted user reconnects.",
    "`INFO`, `CLIENT ID`, `MONITOR` and the like": "The operator looks up a client's ID; `masked` hides that of HELLO.",
    "`SYNC`; through the proxy, `CLUSTER` and `SENTINEL`": "They are not generated.",
}
"""The other documented differences, each with the reason why no conversation has it."""
