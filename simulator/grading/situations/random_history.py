"""Random requests of concurrent clients to all replicas, as in Maelstrom's own test. They need no known leader."""

from collections.abc import Collection
from contextlib import suppress
from typing import Final

from simulator.grading.director import Director, listed
from simulator.grading.history import Request
from simulator.grading.outcomes import NotReachedError
from simulator.grading.proof import Proof
from simulator.scenarios.ids import NodeId

_PAUSE_MAX_S: Final = 0.05
_BACKOFF_S: Final = 0.3
"""Seconds that a client waits after an error."""
_REQUEST_TIMEOUT_S: Final = 1.0
_CALM_REPLIES: Final = 30
_CALM_S: Final = 3.0
_PHASE_REPLIES: Final = 15
_PHASE_S: Final = 10.0
"""A phase ends after this number of successful replies or of seconds. Few requests keep the log within a datagram."""
_USUAL_SHARE: Final = 0.75
"""Share of the requests that use the newest key, and of the cas requests that expect its newest known value."""


class _Clients:
    """One client per replica, each with one request at a time."""

    def __init__(self, director: Director) -> None:
        self._run: Final = director.run
        self._requests: Final[dict[str, list[Request]]] = {}
        """The requests for each key; the newest key is the last."""
        self._latest: Final[dict[NodeId, Request]] = {}

    @property
    def written_keys(self) -> list[str]:
        """The keys with an acknowledged put."""
        return [key for key, sent in self._requests.items() if any(each.is_ok and each.kind == "put" for each in sent)]

    async def play(self, group: Collection[NodeId], replies: int, timeout_s: float) -> None:
        """Begin a new key, and send to all replicas until those of `group` have served `replies` requests."""
        run, deadline = self._run, self._run.now + timeout_s
        self._requests[run.history.new_key()] = []
        sent: list[Request] = []
        while run.now < deadline and sum(each.is_ok and each.replica in group for each in sent) < replies:
            sent += [self._send(name) for name in run.names if self._is_ready(name)]
            await run.sleep(run.rng.uniform(0, _PAUSE_MAX_S))

    async def probe(self, replicas: Collection[NodeId]) -> None:
        """Send a get and a cas of the last key that was written. The clients of a minority have mostly been waiting."""
        run = self._run
        puts = [each for sent in self._requests.values() for each in sent if each.is_ok and each.kind == "put"]
        if put := max(puts, key=lambda each: each.replied_at, default=None):
            for name in replicas:
                run.request(name, "get", put.key, None, run.CLIENTS[run.names.index(name)])
            await run.sleep(_BACKOFF_S)
            for name in list(replicas)[: run.HAS_CAS]:
                run.request(name, "put", put.key, put.value, run.CLIENTS[run.names.index(name)])
                await run.sleep(_BACKOFF_S)

    def _is_ready(self, replica: NodeId) -> bool:
        last, now = self._latest.get(replica), self._run.now
        if last is None or last.is_ok or last.is_rejected:
            return True
        return now > (last.sent_at + _REQUEST_TIMEOUT_S if last.reply is None else last.replied_at + _BACKOFF_S)

    def _send(self, replica: NodeId) -> Request:
        run, rng, keys = self._run, self._run.rng, list(self._requests)
        key = keys[-1] if rng.random() < _USUAL_SHARE else rng.choice(keys)
        client, puts = run.CLIENTS[run.names.index(replica)], [r for r in self._requests[key] if r.kind == "put"]
        done = [each for each in puts if each.is_ok]
        # The simulator protocol promises that clients read only keys that have been written.
        kind = rng.choice(["put", *["get"] * bool(done or run.HAS_CAS), *["cas"] * bool(puts and run.HAS_CAS)])
        expected = None
        if kind == "cas":
            expected = (done[-1] if done and rng.random() < _USUAL_SHARE else rng.choice(puts)).value
        request = run.request(replica, "get" if kind == "get" else "put", key, expected, client)
        self._requests[key].append(request)
        self._latest[replica] = request
        return request


async def without_faults(director: Director) -> None:
    """Wait until the cluster serves, and then send random requests."""
    await director.await_service()
    director.run.narrate("no fault is injected; clients send random requests to all replicas")
    await _Clients(director).play(director.run.names, _CALM_REPLIES, _CALM_S)


async def with_partitions(director: Director, _: NodeId) -> Proof:
    """Send random requests, first without faults and then during partitions, and finally read every key."""
    run, clients = director.run, _Clients(director)
    await without_faults(director)
    with suppress(NotReachedError):  # a known leader only improves the partitions and the report
        await director.start()
    for size, has_bridge in ((2, False), (1, False), (2, True)):
        await clients.play(run.names, _PHASE_REPLIES, _PHASE_S)
        leader = director.likely_leader(run.names)
        names = [*([leader] if leader else []), *director.others(*([leader] if leader else []))]
        minority, majority = names[:size], names[size:]
        director.connect([*minority, *majority[:has_bridge]], majority)
        bridge = f", except for {majority[0]}, which reaches all" * has_bridge
        run.narrate(f"a partition separates {listed(minority)} from {listed(majority)}{bridge}")
        await clients.play(majority, _PHASE_REPLIES, _CALM_S if has_bridge else _PHASE_S)
        if not has_bridge:
            await director.commit(majority)  # the phase may have ended before the majority had a leader
        await clients.probe(minority)
        director.connect(run.names)
        run.narrate("the partition ends")
    await clients.play(run.names, _PHASE_REPLIES, _PHASE_S)
    return await director.read_back(run.names, clients.written_keys)
