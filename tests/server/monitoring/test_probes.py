"""Probes that measure between actors, and between clients and their gateway."""

from actors.wiring import Addresses
from messages.entry import Entry
from messages.kvstore.batch import Batch
from messages.kvstore.gateway import Connected, Disconnected, Received, Traffic
from messages.leadership import Leadership, Propose
from messages.state_machine import Apply
from protocol.http.histogram import BOUNDS_S, Histogram
from protocol.resp import notices
from protocol.resp.circuits import CLOSE, DATA, OPEN, POSITION, frame
from server.monitoring.probes import CommitProbe, RequestProbe
from tests.actors.probes import Probe
from tests.kvstore.gateway.single_gateway import ConnectionsProbe


def test_histogram_buckets_are_cumulative() -> None:
    durations = Histogram()
    for seconds in (0.001, 0.0011, 99.0):
        durations.observe(seconds)
    cumulative_counts = dict(zip((*BOUNDS_S, None), durations.cumulative_counts(), strict=True))
    assert (
        cumulative_counts[0.0005],
        cumulative_counts[0.001],
        cumulative_counts[0.002],
        cumulative_counts[5.0],
        cumulative_counts[None],
    ) == (0, 1, 2, 2, 3)
    assert (durations.count, durations.total_s) == (3, 99.0021)


class ProbedActors:
    """A fake store and Consensus, with the instrumentation wrapper between them."""

    def __init__(self) -> None:
        self.commits, self.to = CommitProbe(), Addresses()
        self.store, self.consensus = Probe(), Probe()
        self.to.consensus.bind(self.consensus)

        def application(_runtime, _replica, to) -> None:
            self.says = to.consensus.tell
            to.store.bind(self.store)

        self.commits.around(application)(None, None, self.to)

    def propose(self, term: int, after: int) -> None:
        self.says(Propose(term=term, after=after, batch=Batch(changes=(), answers=())))

    def commit(self, first: int, *terms: int) -> None:
        self.to.store.tell(Apply(first=first, entries=tuple(Entry(term=term) for term in terms)))


def test_commit_metric_counts_committed_entries_but_not_overwritten_ones() -> None:
    measured = ProbedActors()
    measured.propose(term=1, after=4)
    measured.commit(4, 1)
    assert measured.commits.durations.count == 0
    measured.commit(5, 1)
    assert measured.commits.durations.count == 1
    measured.propose(term=1, after=5)
    measured.commit(6, 2, 2)
    measured.commit(8, 2)
    assert measured.commits.durations.count == 1
    assert (len(measured.consensus.told), len(measured.store.told)) == (2, 4), "every message was forwarded"


def test_leader_change_metric_counts_once_per_term() -> None:
    measured = ProbedActors()
    for term, leader in ((1, None), (1, "0001"), (2, None), (2, "0001")):
        measured.to.store.tell(Leadership(term=term, leader=leader))
    assert measured.commits.leaders_seen == 2


def test_request_latency_is_measured_from_request_to_reply() -> None:
    sent, gateway = [], Probe()

    class FakeConnections:
        def set_paused(self, connection, paused) -> None:
            pass

        def send(self, connection, data) -> None:
            sent.append((connection, data))

        def close(self, connection) -> None:
            sent.append((connection, None))

    turns = RequestProbe(FakeConnections()).to(gateway)
    events = (Connected(connection=1, address=""), Received(connection=1, data=b"a"), Received(connection=2, data=b"b"))
    turns.tell(Traffic(events=events, at=0.0))
    turns.tell(Traffic(events=(Received(connection=1, data=b"c"), Disconnected(connection=2)), at=0.0))
    turns.send(1, b"x")
    turns.send(1, b"y")
    turns.send(2, b"z")
    turns.tell(Traffic(events=(Received(connection=1, data=b""),), at=0.0))  # it has read what it was sent
    turns.send(1, b"w")
    turns.close(1)
    assert (turns.durations.count, turns.connected) == (1, 1)
    assert sent == [(1, b"x"), (1, b"y"), (2, b"z"), (1, b"w"), (1, None)]
    assert len(gateway.told) == 3


def test_served_latencies_leave_out_failed_requests_whether_they_are_fast_or_slow(monkeypatch) -> None:
    probe, expected = RequestProbe(ConnectionsProbe()).to(Probe()), Histogram()
    monkeypatch.setattr("server.monitoring.probes.now", lambda: 10.0)
    for seconds, reply, is_served in (
        (0.0003, b"+OK\r\n", True),
        (0.03, b"-WRONGTYPE not a list\r\n", True),
        (0.0, b"-UNAVAILABLE no leader\r\n", False),
        (3.5, b"-UNKNOWN leader lost\r\n", False),
        (0.0, b"", False),
    ):
        probe.tell(Traffic(events=(Received(connection=1, data=b"a"),), at=10.0 - seconds))
        probe.send(1, reply)
        if is_served:
            expected.observe(seconds)
    assert (probe.served_counts(), probe.durations.count) == (expected.counts, 5)


def test_each_circuit_is_timed_from_its_request_to_its_reply(monkeypatch) -> None:
    probe, served = RequestProbe(ConnectionsProbe()).to(Probe(), multiplexed={1}), Histogram()
    monkeypatch.setattr("server.monitoring.probes.now", lambda: 10.0)
    opening = b"".join(frame(OPEN, number) for number in (1, 2, 3)) + frame(POSITION, 0)
    request = frame(DATA, 2, b"GET b\r\n")
    for at, data in (
        (7.0, opening + frame(DATA, 1, b"GET a\r\n") + request[:5]),
        (9.0, request[5:] + frame(DATA, 3, b"GET c\r\n") + frame(CLOSE, 3)),
    ):
        probe.tell(Traffic(events=(Received(connection=1, data=data),), at=at))
        probe.send(1, b"")
    probe.send(1, frame(POSITION, 0, b"\n"))
    probe.send(1, frame(DATA, 1, notices.ALIVE.encode()))
    assert probe.durations.count == 0
    for number, reply in ((2, b"$-1\r\n"), (1, b"-UNKNOWN leader lost\r\n"), (2, b"+message\r\n"), (3, b"$-1\r\n")):
        probe.send(1, frame(DATA, number, reply))
    served.observe(1.0)
    assert (probe.durations.count, probe.durations.total_s, probe.served_counts()) == (2, 4.0, served.counts)


def test_notice_that_the_node_is_alive_is_no_reply() -> None:
    probe = RequestProbe(ConnectionsProbe()).to(Probe())
    probe.tell(Traffic(events=(Received(connection=1, data=b"a"),), at=0.0))
    probe.send(1, notices.ALIVE.encode())
    before = probe.durations.count
    probe.send(1, b"+OK\r\n")
    assert (before, probe.durations.count) == (0, 1)
