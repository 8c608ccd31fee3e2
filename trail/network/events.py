"""The format of the network trail: one JSON event per line. `at` is in seconds of the machine's monotonic clock."""

from typing import Final, Literal, TypeAlias

import msgspec

FORMAT: Final = 1
"""The format version that is written. All earlier versions stay readable."""

FILE: Final = "network.jsonl"
PRINTED: Final = ".printed.txt"
"""Suffix of the file with a replica's stdout and stderr; the file name begins with the replica's ID."""

HINT_PREFIX: Final = "A guess: "
"""Marks the line of a stored explanation that names the likely cause."""

Fate: TypeAlias = Literal["delivered", "under way", "dropped", "cut off", "to nobody", "before hello"]
"""The outcome of sending a datagram. For a delayed one (`under way`), `datagram.arrived` records the arrival.

`cut off` means that a partition blocked it. `to nobody` means that its receiver had stopped.
"""


class _Event(msgspec.Struct, gc=False, tag_field="event"):
    at: float
    """The time, on the same clock as the replicas' trails."""


class RunBegan(_Event, kw_only=True, tag="run.began"):
    """The first line: the run's parameters. The first request is due `start_wait` seconds later."""

    format: int
    wall: float
    """The same moment as `at`, in seconds since 1970."""
    scenario: str
    program: str
    seed: int
    start_wait: float
    replicas: tuple[str, ...]
    clients: tuple[str, ...]


class RequestsBegan(_Event, kw_only=True, tag="requests.began"):
    """The time of the first request, from which the simulator's report counts seconds."""


class RunNoted(_Event, kw_only=True, tag="run.noted"):
    """A journal line: a human-readable description of an injected fault or another change in the run."""

    text: str


class ReplicaStarted(_Event, kw_only=True, tag="replica.started"):
    """The start of a replica's process; `process` counts its starts."""

    replica: str
    process: int


class ReplicaReady(_Event, kw_only=True, tag="replica.ready"):
    """The arrival of a replica's `hello` message."""

    replica: str
    process: int


class ReplicaEnded(_Event, kw_only=True, tag="replica.ended"):
    """The end of a replica's process."""

    replica: str
    process: int
    how: str
    """Why the process ended.

    - `killed`: by an injected fault.
    - `died`: it exited on its own.
    - `lost`: the simulator stopped it because it was sent a message before its `hello`.
    - `ended`: the run was over.
    """
    code: int
    last_words: str
    """The last lines of its stderr, or of its stdout if stderr is empty."""


class LeaderNamed(_Event, kw_only=True, tag="leader.named"):
    """The first message in which a replica names itself as leader, with the `term` if its messages carry one."""

    leader: str
    term: int | None


class DatagramSent(_Event, kw_only=True, tag="datagram.sent"):
    """A datagram from one replica to another; a broadcast has one event per receiver."""

    number: int
    """The datagram's sequence number in the run, from 1. Each receiver's copy of a broadcast has its own."""
    src: str
    dst: str
    type: str
    fate: Fate
    message: msgspec.Raw
    """The JSON object as it was sent, with long strings truncated."""


class DatagramArrived(_Event, kw_only=True, tag="datagram.arrived"):
    """The arrival of a delayed or duplicated datagram; its receiver may have stopped meanwhile."""

    number: int
    is_received: bool


class RequestSent(_Event, kw_only=True, tag="request.sent"):
    """A client's request to a replica; for a retry, `first` is the MID of the first attempt."""

    replica: str
    first: str
    message: msgspec.Raw


class RequestAnswered(_Event, kw_only=True, tag="request.answered"):
    """A replica's reply to a client; `verdict` is empty if the reply is correct."""

    replica: str
    verdict: str
    """For an incorrect reply, `duplicate` or a description of the error."""
    message: msgspec.Raw


class DatagramIncorrect(_Event, kw_only=True, tag="datagram.incorrect"):
    """A datagram that violates the simulator protocol and was not delivered."""

    src: str
    why: str
    message: msgspec.Raw
    """The datagram's JSON value; a string or `{"base64": ...}` if it was not JSON."""


class DatagramForged(_Event, kw_only=True, tag="datagram.forged"):
    """A hostile datagram that the simulator generated and sent to a replica."""

    dst: str
    message: msgspec.Raw


class Judgement(msgspec.Struct, kw_only=True, frozen=True):
    """The result of one check; for a failed check, `explanation` lists the events that led to the failure."""

    name: str
    held: bool
    detail: str
    explanation: tuple[str, ...] = ()
    examined: bool = True


class RunJudged(msgspec.Struct, kw_only=True, tag_field="event", tag="run.judged"):
    """The last line of `network.jsonl`: the simulator's verdict. Unlike the other events, it has no timestamp."""

    passed: bool
    checks: tuple[Judgement, ...]


Event: TypeAlias = (
    RunBegan
    | RequestsBegan
    | RunNoted
    | ReplicaStarted
    | ReplicaReady
    | ReplicaEnded
    | LeaderNamed
    | DatagramSent
    | DatagramArrived
    | RequestSent
    | RequestAnswered
    | DatagramIncorrect
    | DatagramForged
    | RunJudged
)
