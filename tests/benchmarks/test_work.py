"""The work of the actors for one request, counted in virtual time, must not grow unnoticed.

`python -m benchmarks work --functions FILE` shows where it goes. Raise a limit only for work that every request needs.
"""

import sys
from collections import Counter

import pytest

from benchmarks.support.counter import Function, WorkCounter
from messages.kvstore.gateway import Received, Traffic
from protocol.net.resp_connection import encode_commands
from server.process import SETTINGS
from tests.kvstore.stage import Stage

REQUESTS = 100


def counted(mode, work) -> Counter[Function]:
    counter, before = WorkCounter(), sys.gettrace()
    counter.switch(mode)
    sys.settrace(counter.trace)
    try:
        work()
    finally:
        sys.settrace(before)
    return counter.switch("off")


def in_product(counts: Counter[Function]) -> dict[Function, int]:
    return {
        (module, name): number
        for (module, name), number in counts.items()
        if module.startswith(("actors.", "kvstore.", "messages.", "protocol.", "util.work"))
    }


class SerialClient:
    """A client of the leader that sends each request when it has the previous reply."""

    def __init__(self, stage: Stage, words: list[str]) -> None:
        self.latest, self.left = 0.0, 0
        self._stage, self._leader = stage, stage.leader().name
        self.request = Received(connection=stage.connect(self, self._leader), data=encode_commands([words], "utf-8"))

    def hears(self, _connection: int, data: bytes) -> None:
        assert not data.startswith(b"-")
        self.left -= 1
        if self.left:
            self._stage.tell(self._leader, self.request)

    def run(self) -> None:
        self.left = REQUESTS
        self._stage.tell(self._leader, self.request)
        while self.left:
            self._stage.cluster.run(0.001)


@pytest.mark.parametrize(
    ("command", "calls_max", "deliveries_max"),
    [("SET k v", 568, 17.2), ("GET k", 292, 11.0), ("idle second", 4160, 208)],
)
def test_work_of_three_nodes_stays_within_its_limit(command: str, calls_max: int, deliveries_max: float) -> None:
    stage = Stage(seed=1, settings=SETTINGS)
    stage.cluster.run(3)
    if command == "idle second":
        counts, times = counted("calls", lambda: stage.cluster.run(5)), 5
    else:
        client = SerialClient(stage, command.split())
        client.run()
        counts, times = counted("calls", client.run), REQUESTS
    calls = sum(in_product(counts).values())
    deliveries = sum(number for (_, name), number in in_product(counts).items() if name.endswith(".on_receive"))
    found = f"{calls / times} calls in {deliveries / times} deliveries"
    assert 0 < calls / times <= calls_max, found
    assert deliveries / times <= deliveries_max, found


@pytest.mark.parametrize(("command", "calls_max"), [("SET k{} v", 37), ("GET k{}", 31)])
def test_work_for_requests_that_arrive_together_stays_within_its_limit(command: str, calls_max: int) -> None:
    stage = Stage(seed=1, settings=SETTINGS)
    stage.cluster.run(3)
    leader, clients = stage.leader(), [SerialClient(stage, command.format(n).split()) for n in range(64)]

    def send_all() -> None:
        for client in clients:
            client.left = 1
        stage.gateways[leader.name].tell(Traffic(events=tuple(each.request for each in clients), at=leader.now()))
        while any(client.left for client in clients):
            stage.cluster.run(0.001)

    send_all()
    calls = sum(in_product(counted("calls", lambda: [send_all() for _ in range(10)])).values()) / 640
    assert 0 < calls <= calls_max


def count_down(number: int) -> None:
    if number:
        count_down(number - 1)


def test_counter_counts_each_call_and_its_bytecodes() -> None:
    function = (__name__, "count_down")
    assert counted("calls", lambda: count_down(4))[function] == 5
    _, one, two, three = (counted("bytecodes", lambda n=n: count_down(n))[function] for n in range(4))
    assert three - two == two - one > 5
