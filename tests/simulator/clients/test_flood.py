"""Many requests at once, beside those of the workload."""

from simulator.report.report import make_report
from simulator.report.request_stats import count_requests
from simulator.scenarios.events import AnyEvent, Flood, Restart
from tests.simulator.stage import Message, Stage, broken, config, play, requests_in


def staged(*events: AnyEvent, mix: float = 0.5, burst: int = 0, shared_keys: int = 0) -> Stage:
    return Stage(config(*events, requests=1, mix=mix, burst=burst, shared_keys=shared_keys))


def flooded(event: Flood, *, mix: float, shared_keys: int = 5) -> list[Message]:
    """The requests of a flood."""
    stage = staged(event, mix=mix, shared_keys=shared_keys)
    stage.until(event.time - 0.001)
    return requests_in(stage.until(event.time))


def kinds(requests: list[Message]) -> list[object]:
    return [request["type"] for request in requests]


def test_simulated_request_flood_sends_its_number_of_requests_at_its_time() -> None:
    assert len(flooded(Flood(time=1, requests=37), mix=0.5)) == 37


def test_simulated_request_flood_has_the_configured_share_of_gets() -> None:
    found = kinds(flooded(Flood(time=1, requests=40), mix=0.3))
    assert (found.count("get"), found.count("put")) == (12, 28)


def test_simulated_request_flood_interleaves_gets_and_puts() -> None:
    found = kinds(flooded(Flood(time=1, requests=40), mix=0.5))
    assert found not in (sorted(map(str, found)), sorted(map(str, found), reverse=True))


def test_simulated_request_flood_of_gets_before_any_write_sends_puts_and_counts_them() -> None:
    stage = staged(Flood(time=1, requests=10), mix=1.0)
    stage.until(1.0)
    assert {request.kind for request in stage.run.clients.requests} == {"put"}
    assert stage.run.clients.answers.ungenerated_gets == 1 + 10


def test_requests_of_a_simulated_flood_count_as_sent_and_leave_none_unsent() -> None:
    report = play(config(Flood(time=2, requests=100), requests=20))
    assert report.passed, broken(report)
    assert (report.requests.sent, report.requests.unsent) == (120, 0)
    assert report.requests.gets + report.requests.ungenerated_gets == 10 + 50


def test_simulated_request_flood_ignores_the_burst_limit() -> None:
    stage = staged(Flood(time=1, requests=30), burst=2)
    stage.until(1.0)
    assert stage.run.clients.in_flight == 1 + 30


def test_simulated_request_flood_without_a_live_replica_counts_as_failed_requests() -> None:
    restarts = [Restart(time=0.5, replica=name, after_s=600) for name in ("0000", "0001", "0002")]
    stage = staged(*restarts, Flood(time=1, requests=10))
    stage.until(0.5)
    assert requests_in(stage.until(1.0)) == []
    assert [request.attempts for request in stage.run.clients.requests[1:]] == [[]] * 10
    figures = count_requests(stage.run)
    assert (figures.sent, figures.unasked, figures.unanswered_other) == (1, 10, 0)
    assert figures.gets + figures.puts == 11
    assert figures.failures == 11


def test_simulated_request_flood_is_logged_and_counted() -> None:
    stage = staged(Flood(time=1, requests=200))
    stage.until(1.0)
    (entry,) = stage.run.journal.entries
    assert (entry.at, entry.text) == (1.0, "200 requests more, all at once")
    assert stage.run.injected == {"flood": 1}


def test_simulated_request_flood_depends_only_on_the_seed() -> None:
    def asked(seed: int) -> list[str]:
        stage = Stage(config(Flood(time=1, requests=30), requests=1), seed)
        stage.until(60.0)
        assert make_report(stage.run, "x", "y").requests.sent == 31
        return [request.kind + request.key for request in stage.run.clients.requests]

    assert asked(1) == asked(1) != asked(2)
