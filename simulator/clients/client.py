"""State of one simulated client, request encoding, and reply counters for all clients."""

from collections import Counter
from dataclasses import dataclass, field

from msgspec import json
from msgspec.structs import asdict

from simulator.clients.requests import Attempt
from simulator.network.wire import Cas, Get, Put, write_request
from simulator.scenarios.ids import NOBODY, NodeId


@dataclass(slots=True)
class Client:
    """State of one simulated client: its presumed leader and the keys it has written."""

    name: NodeId
    leader: NodeId | None = None
    keys: list[str] = field(default_factory=list)
    """This client's keys that have an acknowledged put, without duplicates."""
    writes: dict[str, list[Attempt]] = field(default_factory=dict)
    """Put attempts per key of this client, in send order."""


@dataclass(slots=True)
class Answers:
    """Reply counters for all clients; latencies are seconds from sending an attempt to its reply."""

    by_type: Counter[str] = field(default_factory=Counter)
    latencies_s: list[float] = field(default_factory=list)
    duplicates: int = 0
    storms: int = 0
    """Number of requests caught in a redirect loop."""
    ungenerated_gets: int = 0
    """Number of gets that were sent as puts because no client had a key to read yet."""


class AnswerError(Exception):
    """A reply that counts as an incorrect response; the message gives the reason."""


def datagram(client: Client, attempt: Attempt, replica: NodeId) -> bytes:
    """Encode an attempt as the datagram that the client sends to `replica`."""
    request, leader = attempt.request, client.leader or NOBODY
    if request.fields is not None:
        envelope = {"src": client.name, "dst": replica, "leader": leader, "MID": attempt.mid}
        return json.encode(request.fields | envelope if request.is_for_machine else envelope | request.fields)
    if request.kind == "get":
        return write_request(Get(src=client.name, dst=replica, leader=leader, mid=attempt.mid, key=request.key))
    put = Put(src=client.name, dst=replica, leader=leader, mid=attempt.mid, key=request.key, value=request.value)
    return write_request(put if request.expected is None else Cas(**asdict(put), expected=request.expected))
