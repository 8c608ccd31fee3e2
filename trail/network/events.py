"""What a network's trail holds: an event a line, as JSON. Times `at` are seconds on the machine's monotonic clock."""

from typing import Final, Literal, TypeAlias

import msgspec

FORMAT: Final = 1
"""The version that is written, and the newest that is read. Every earlier one is read for ever."""

FILE: Final = "network.jsonl"
PRINTED: Final = ".printed.txt"
"""How the file ends that has what a replica printed; its name begins with that of the replica."""

Fate: TypeAlias = Literal["delivered", "under way", "dropped", "cut off", "to nobody", "before hello"]
"""What became of a datagram when it was sent. Of one that is under way, `datagram.arrived` tells when it comes."""


class _Event(msgspec.Struct, gc=False, tag_field="event"):
    at: float
    """By the clock of the replicas' trails."""


class RunBegan(_Event, kw_only=True, tag="run.began"):
    """The first line: what is played. The first request is due `start_wait` seconds later."""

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
    """The first request is due now: the simulator's report counts seconds from here."""


class RunNoted(_Event, kw_only=True, tag="run.noted"):
    """Something happened to replicas or network, in words for people."""

    text: str


class ReplicaStarted(_Event, kw_only=True, tag="replica.started"):
    """A process of a replica is started, its `process`-th."""

    replica: str
    process: int


class ReplicaReady(_Event, kw_only=True, tag="replica.ready"):
    """It has said hello."""

    replica: str
    process: int


class ReplicaEnded(_Event, kw_only=True, tag="replica.ended"):
    """Its process is gone."""

    replica: str
    process: int
    how: str
    """`killed` by an event, `died` by itself, `lost` because others spoke to it before its hello, `ended` with all."""
    code: int
    last_words: str


class LeaderNamed(_Event, kw_only=True, tag="leader.named"):
    """A replica begins to say of itself that it leads, in a `term` if its messages name one."""

    leader: str
    term: int | None


class DatagramSent(_Event, kw_only=True, tag="datagram.sent"):
    """A replica has sent a datagram to another; one for everybody has an event for each receiver."""

    number: int
    """Of this copy, from 1."""
    src: str
    dst: str
    type: str
    fate: Fate
    message: msgspec.Raw
    """The JSON object as it was sent; long texts in it are cut."""


class DatagramArrived(_Event, kw_only=True, tag="datagram.arrived"):
    """One that was under way has come, perhaps for a second time; its receiver may be gone by now."""

    number: int
    is_received: bool


class RequestSent(_Event, kw_only=True, tag="request.sent"):
    """A client has asked a replica; `first` is the MID under which it asked for the same thing first."""

    replica: str
    first: str
    message: msgspec.Raw


class RequestAnswered(_Event, kw_only=True, tag="request.answered"):
    """A replica has answered a client; `verdict` is empty where nothing is wrong with that."""

    replica: str
    verdict: str
    """`duplicate`, or a sentence that says what is wrong."""
    message: msgspec.Raw


class DatagramIncorrect(_Event, kw_only=True, tag="datagram.incorrect"):
    """A replica has sent what the contract does not allow, and what reached nobody."""

    src: str
    why: str
    message: msgspec.Raw
    """The JSON value that it was; a text, or `{"base64": ...}`, where it was none."""


class DatagramForged(_Event, kw_only=True, tag="datagram.forged"):
    """A replica is sent a hostile datagram, which no replica wrote."""

    dst: str
    message: msgspec.Raw


class Judgement(msgspec.Struct, kw_only=True, frozen=True):
    """One thing that must hold, and of what did not the few events that explain it, in lines for people."""

    name: str
    held: bool
    detail: str
    explanation: tuple[str, ...] = ()


class RunJudged(msgspec.Struct, kw_only=True, tag_field="event", tag="run.judged"):
    """What the simulator found: the last line. It has no time."""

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
