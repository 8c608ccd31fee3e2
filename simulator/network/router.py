"""Routing of messages between replicas: counts each message and applies the network's faults to it."""

from collections import Counter
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import TypeAlias

from simulator.network.cluster import GONE, Cluster, State
from simulator.network.network import Loss, Network
from simulator.network.observer import NULL_OBSERVER, RunObserver
from simulator.network.scheduler import Scheduler
from simulator.scenarios.ids import BROADCAST, NodeId
from trail.network.events import Fate

Link: TypeAlias = tuple[NodeId, NodeId]
"""A directed link, as (sender, receiver)."""
Packet: TypeAlias = tuple[str, bytes, int]
"""A message in transit, as (type, payload, number assigned by the observer)."""

_FATES: Mapping[Loss, Fate] = {"dropped": "dropped", "partitioned": "cut off"}


@dataclass(slots=True)
class Traffic:
    """Counters of messages between replicas. A broadcast counts once per receiver; hello is not counted."""

    total: int = 0
    to_gone: int = 0
    """Number of the messages in `total` that were addressed to a replica that had exited."""
    by_type: Counter[str] = field(default_factory=Counter)


class Router:
    """Router that passes messages between replicas to `deliver`, unless and until network faults drop or delay them."""

    def __init__(
        self,
        cluster: Cluster,
        network: Network,
        scheduler: Scheduler,
        deliver: Callable[[NodeId, bytes], None],
        observer: RunObserver = NULL_OBSERVER,
    ) -> None:
        self._cluster = cluster
        self._network = network
        self._scheduler = scheduler
        self._deliver = deliver
        self._observer = observer
        self._held: dict[Link, Packet] = {}
        names = tuple(cluster.replicas)
        self._others = {name: tuple(other for other in names if other != name) for name in names}
        self.traffic = Traffic()

    def route(self, now: float, src: NodeId, dst: NodeId, kind: str, payload: bytes) -> tuple[NodeId, ...]:
        """Route one message; return the receivers that have not sent hello yet, to which sending violates the
        protocol.
        """
        receivers = self._others[src] if dst == BROADCAST else (dst,)
        self.traffic.total += len(receivers)
        self.traffic.by_type[kind] += len(receivers)
        return tuple(name for name in receivers if not self._send(now, (src, name), kind, payload))

    def _send(self, now: float, link: Link, kind: str, payload: bytes) -> bool:
        """Route one copy of a message; return False if the receiver has never sent hello."""
        dst = link[1]
        state = self._cluster.replicas[dst].state
        if state in GONE:
            self.traffic.to_gone += 1
            self._observer.sent(*link, kind, payload, "to nobody")
        elif state is State.WAITING or state is State.STARTING:
            was_there = self._was_there_before(dst)
            self._observer.sent(*link, kind, payload, "to nobody" if was_there else "before hello")
            return was_there
        elif (loss := self._network.lose(*link, kind)) is None:
            self._forward(now, link, kind, payload)
        else:
            self._observer.sent(*link, kind, payload, _FATES[loss])
        return True

    def _was_there_before(self, dst: NodeId) -> bool:
        """Return True if `dst` is restarting rather than starting for the first time, and then count the message as
        lost.

        Sending to a replica before its hello violates the simulator protocol only at its first start.
        """
        if self._cluster.replicas[dst].incarnation == 1:
            return False
        self.traffic.to_gone += 1
        return True

    def _forward(self, now: float, link: Link, kind: str, payload: bytes) -> None:
        if self._network.faults.harmless and not self._held:
            self._observer.sent(*link, kind, payload, "delivered")
            self._deliver(link[1], payload)
            return
        packet = (kind, payload, self._observer.sent(*link, kind, payload, "under way"))
        overtaken = self._held.pop(link, None)
        wait_s = self._network.hold_back_s() if overtaken is None else None
        if wait_s is not None:
            self._hold_back(now, link, packet, wait_s)
            return
        self._arrive(now, link[1], packet)
        if overtaken is not None:
            self._arrive(now, link[1], overtaken)

    def _hold_back(self, now: float, link: Link, packet: Packet, wait_s: float) -> None:
        self._held[link] = packet

        def release(then: float) -> None:
            if self._held.get(link) is packet:
                del self._held[link]
                self._arrive(then, link[1], packet)

        self._scheduler.at(now + wait_s, release)

    def _arrive(self, now: float, dst: NodeId, packet: Packet) -> None:
        kind, payload, number = packet
        for delivery in self._network.deliveries(kind, payload):
            if delivery.delay_s == 0:
                self._deliver_now(dst, delivery.payload, number)
            else:
                self._deliver_at(now + delivery.delay_s, dst, delivery.payload, number)

    def _deliver_at(self, time_s: float, dst: NodeId, payload: bytes, number: int) -> None:
        self._scheduler.at(time_s, lambda _: self._deliver_now(dst, payload, number))

    def _deliver_now(self, dst: NodeId, payload: bytes, number: int) -> None:
        self._observer.arrived(number, is_received=self._cluster.is_living(dst))
        self._deliver(dst, payload)
