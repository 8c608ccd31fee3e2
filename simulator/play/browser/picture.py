"""The data that the page draws: the state of the nodes at an instant, and the messages between them."""

from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from functools import lru_cache
from itertools import takewhile
from typing import Final, TypeAlias

from actors.machines.machine import Machine
from audit.timeline.describe_messages import by_write, describe_actor_message
from messages.codec import Rejection, decode
from messages.consensus import Inbound
from messages.descriptions import outcome_of
from messages.socket_reader import Datagrams
from messages.wire import ClientRequest, PeerMessage
from simulator.manual.any_reply import reply_fields
from simulator.manual.cluster import Cluster
from simulator.manual.traffic import CLIENT, Flight
from simulator.network.wire import MalformedError, read_header
from simulator.play.browser.machine import state_text
from simulator.virtual.stepped.activity import KEPT, Activity, Delivery
from simulator.virtual.stepped.cluster import SteppedCluster
from simulator.virtual.stepped.narration import Narrator, message_text
from util.terminal import as_text

Data: TypeAlias = dict[str, object]

_ENTRIES_MAX: Final = 50
_FRAMES_MAX: Final = 1500
_REAL_FLIGHTS_MAX: Final = 60
_PAYLOAD_BYTES_MAX: Final = 4000
_VIRTUAL_FLIGHT_S: Final = 0.002
_REAL_FLIGHT_S: Final = 0.5
"""Seconds for which a message is drawn if it has no time of arrival: a lost one, a reply, or any in real time."""


@dataclass(slots=True)
class _Deliveries:
    """The described deliveries of one process, up to its `count`th."""

    activity: Activity
    count: int = 0
    rows: list[tuple[float, str, str, str, str]] = field(default_factory=list)

    def update(self) -> None:
        if new := self.activity.count - self.count:
            self.rows += map(_delivery, list(self.activity.deliveries)[-new:])
            self.count += new


class Film:
    """The states of a cluster since a command began. Each frame has only the parts that have changed."""

    def __init__(self) -> None:
        self.latest: Data | None = None
        """The first film taken since `clear`: that of the latest command, which a reloaded page needs again."""
        self._frames: list[Data] = []
        self._shown: Data = {}
        self._began: float | None = None
        self._logs: Final[dict[str, tuple[object, object]]] = {}
        self._states: Final[dict[str, tuple[object, str]]] = {}
        self._deliveries: Final[dict[str, _Deliveries]] = {}
        """Those of all nodes, because the viewer may open any of them at any moment of the film."""

    def clear(self) -> None:
        """Forget the frames."""
        self._frames, self._shown, self._began, self.latest = [], {}, None, None
        for each in self._deliveries.values():
            del each.rows[:-KEPT]

    def capture(self, cluster: Cluster, *, is_last: bool = False) -> None:
        """Add a frame. Of a very long command, the end is left out, except for its last frame."""
        if is_last or len(self._frames) < _FRAMES_MAX:
            state = dict(self._parts(cluster), said=None if is_last else len(cluster.transcript))
            state["growing"] = [] if is_last else list(map(as_text, cluster.transcript.growing(cluster.now)))
            changed = {key: part for key, part in state.items() if (key, part) not in self._shown.items()}
            self._frames.append(changed | {"at": cluster.now})
            self._shown, self._began = state, cluster.now if self._began is None else self._began
            for name, activity in cluster.activities.items() if isinstance(cluster, SteppedCluster) else ():
                if name not in self._deliveries or self._deliveries[name].activity is not activity:
                    self._deliveries[name] = _Deliveries(activity)
                self._deliveries[name].update()

    def take(self, cluster: Cluster) -> Data:
        """Return the frames up to now with their messages, and start afresh."""
        self.capture(cluster, is_last=True)
        film: Data = {"frames": self._frames, "flights": list(_flights(cluster, self._began or 0.0))}
        film["deliveries"] = {name: tuple(each.rows) for name, each in self._deliveries.items()}
        latest = self.latest or film
        self.clear()
        self.latest = latest
        return film

    def _parts(self, cluster: Cluster) -> Iterator[tuple[str, object]]:
        yield "cut", sorted(cluster.cut_off) if cluster.sides() else []
        attempt, outcome = cluster.last_request or (None, "")
        yield "client", attempt and (cluster.text_of(attempt), as_text(outcome), as_text(attempt.reply))
        header, *rows = cluster.status()
        keys = ("name", "state", "role", "term", "vote" if "voted for" in header else "committed")
        yield "nodes", [dict(zip(keys, row, strict=False)) for row in rows]
        if isinstance(cluster, SteppedCluster):
            yield "profile", {"name": cluster.profile.name, "rules": cluster.profile.rules}
            yield "progress", [(name, cluster.activities[name].follower_indexes()) for name in cluster.leaders()]
            yield "timers", {name: _timer(cluster, name) for name in cluster.nodes}
            yield from ((f"log {name}", self._log(each)) for name, each in cluster.nodes.items())
            if cluster.machine is not None:
                yield "states", [self._state(cluster.machine, cluster.nodes[name]) for name in cluster.replicas]

    def _state(self, machine: Machine, narrator: Narrator) -> tuple[str, int, str | None]:
        """Return a node's name, its last applied index, and its state, which is None while it is down."""
        node = narrator.node
        if node.is_dead:
            return node.name, 0, None
        if self._states.get(node.name, (None,))[0] != (version := (node, node.last_applied)):
            self._states[node.name] = version, state_text(machine, node)
        return node.name, node.last_applied, self._states[node.name][1]

    def _log(self, narrator: Narrator) -> object:
        node = narrator.node
        last = node.storage.last_index()
        version = (
            node,
            node.is_dead,
            narrator.commit_index,
            last,
            node.storage.read(max(last, node.storage.first_index()), 1),
        )
        if self._logs.get(node.name, (None,))[0] != version:
            self._logs[node.name] = version, list(narrator.cells().items())[-_ENTRIES_MAX:]
        return self._logs[node.name][1]


def _timer(cluster: SteppedCluster, name: str) -> Data | None:
    narrator, activity = cluster.nodes[name], cluster.activities[name]
    if narrator.role == "leader" or name not in cluster.running() or (due := activity.timeout_at()) is None:
        return None
    return {
        "due": due,
        "full": cluster.profile.settings.election_timeout_max_ms / 1000,
        "retries": activity.is_retrying,
    }


def _delivery(delivery: Delivery) -> tuple[float, str, str, str, str]:
    """Return the time, the sender, the receiver, the class of the message, and its main fields."""
    at, sender, receiver, message = delivery
    if isinstance(message, bytes):
        return at, sender, receiver, *_described(message)
    if isinstance(message, Datagrams):
        details = ", ".join(_described(each)[0] for each in message.payloads)
    elif isinstance(message, Inbound):
        details = ", ".join(map(message_text, (*message.peers, *message.requests)))
    else:
        details = describe_actor_message(message, by_write)
    return at, sender, receiver, type(message).__name__, details


@lru_cache(maxsize=1000)
def _described(payload: bytes) -> tuple[str, str]:
    """Return the class and the description of a datagram of `node.py`. Replies to clients have no decoder."""
    message = decode(payload)
    if isinstance(message, Rejection):
        return read_header(payload).type, "the reply to a client"
    return type(message).__name__, message_text(message) if isinstance(message, PeerMessage | ClientRequest) else ""


def _flights(cluster: Cluster, since: float) -> Iterator[Data]:
    """Yield the messages that are drawn after `since`. One that can still be dropped has the command for that."""
    if not isinstance(cluster, SteppedCluster):
        latest = list(cluster.traffic.flights)[-_REAL_FLIGHTS_MAX:]
        drawn = (each for each in latest if each.sent_at > since - _REAL_FLIGHT_S)
        yield from (_flight(each, _REAL_FLIGHT_S) | _outcome(each, cluster) for each in drawn)
        return
    links, commands, in_flight = Counter[tuple[str, str]](), {}, cluster.in_flight()
    for each in in_flight:
        links[each.src, each.dst] += 1
        place = links[each.src, each.dst]
        commands[each.payload] = f"drop {each.src} {each.dst}" + f" {place}" * (place > 1)
    recent = takewhile(lambda each: each.sent_at > since - 3 * _VIRTUAL_FLIGHT_S, reversed(cluster.traffic.flights))
    for each in (*reversed(list(recent)), *(each for each in in_flight if not each.number)):
        kind, text = _described(each.payload)
        details: Data = {"class": kind, "text": text, "drop": commands.get(each.payload)}
        yield _flight(each, _VIRTUAL_FLIGHT_S) | details | _outcome(each, cluster)


def _outcome(flight: Flight, cluster: Cluster) -> Data:
    """Describe a machine's reply, whose type is `ok` even if the machine has refused the request."""
    if flight.dst == CLIENT and cluster.machine is not None:
        with suppress(MalformedError):
            outcome = outcome_of(reply_fields(flight.payload), of_machine=True)
            return {"outcome": outcome.kind, "text": as_text(str(outcome))}
    return {}


def _flight(flight: Flight, duration_s: float) -> Data:
    return {
        "id": f"{flight.src} {flight.dst} {flight.sent_at} {hash(flight.payload)}",
        "src": flight.src,
        "dst": flight.dst,
        "type": read_header(flight.payload).type[:100],
        "json": flight.payload[:_PAYLOAD_BYTES_MAX].decode(errors="replace"),
        "sent": flight.sent_at,
        "arrives": flight.arrives_at or flight.sent_at + duration_s,
        "fate": flight.fate,
        "unsent": not flight.number,
    }
