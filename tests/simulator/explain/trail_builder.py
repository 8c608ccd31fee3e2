"""A builder of short network trails for tests."""

import json
from pathlib import Path

import msgspec

from simulator.explain.trace import Trace, build_trace
from trail.network.events import (
    DatagramSent,
    Event,
    Fate,
    ReplicaEnded,
    ReplicaReady,
    ReplicaStarted,
    RequestAnswered,
    RequestsBegan,
    RequestSent,
    RunBegan,
    RunNoted,
)

REPLICAS = ("0000", "0001", "0002")
CLIENT = "0013"
NOWHERE = Path("/nowhere")


def raw(**fields: object) -> msgspec.Raw:
    return msgspec.Raw(json.dumps(fields).encode())


class TrailBuilder:
    """Records events in order. Times are seconds from the first request; the trail's clock starts at 100."""

    def __init__(self, replicas: tuple[str, ...] = REPLICAS) -> None:
        self.replicas = replicas
        self.events: list[Event] = [
            RunBegan(
                at=95.0,
                format=1,
                wall=0.0,
                scenario="test",
                program="test",
                seed=1,
                start_wait=5.0,
                replicas=replicas,
                clients=(CLIENT,),
            )
        ]
        self._number = 0

    def begin(self) -> TrailBuilder:
        """Start all replicas and send their hellos, up to the first request."""
        for name in self.replicas:
            self.starts(-5.0, name).hello(-4.5, name)
        self.events.append(RequestsBegan(at=100.0))
        return self

    def starts(self, at: float, replica: str) -> TrailBuilder:
        return self.add(ReplicaStarted(at=100 + at, replica=replica, process=1))

    def hello(self, at: float, replica: str) -> TrailBuilder:
        return self.add(ReplicaReady(at=100 + at, replica=replica, process=1))

    def ends(self, at: float, replica: str, how: str, last_words: str = "", code: int = 1) -> TrailBuilder:
        return self.add(
            ReplicaEnded(at=100 + at, replica=replica, process=1, how=how, code=code, last_words=last_words)
        )

    def notes(self, at: float, text: str) -> TrailBuilder:
        return self.add(RunNoted(at=100 + at, text=text))

    def sends(
        self, at: float, src: str, dst: str, kind: str, leader: str = "FFFF", fate: Fate = "delivered", **fields: object
    ) -> TrailBuilder:
        self._number += 1
        message = raw(src=src, dst=dst, type=kind, leader=leader, **fields)
        return self.add(
            DatagramSent(at=100 + at, number=self._number, src=src, dst=dst, type=kind, fate=fate, message=message)
        )

    def asks(
        self, at: float, replica: str, mid: str, key: str, value: str | None = None, first: str = ""
    ) -> TrailBuilder:
        """Send a client's put, or a get if there is no value."""
        what = {"type": "get"} if value is None else {"type": "put", "value": value}
        message = raw(src=CLIENT, dst=replica, leader="FFFF", MID=mid, key=key, **what)
        return self.add(RequestSent(at=100 + at, replica=replica, first=first or mid, message=message))

    def answers(
        self,
        at: float,
        replica: str,
        mid: str,
        kind: str = "ok",
        leader: str = "0000",
        verdict: str = "",
        **fields: object,
    ) -> TrailBuilder:
        message = raw(src=replica, dst=CLIENT, leader=leader, type=kind, MID=mid, **fields)
        return self.add(RequestAnswered(at=100 + at, replica=replica, verdict=verdict, message=message))

    def add(self, event: Event) -> TrailBuilder:
        self.events.append(event)
        return self

    @property
    def trace(self) -> Trace:
        return build_trace(self.events, NOWHERE)
