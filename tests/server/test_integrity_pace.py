"""Only requested checks speed up, and only as far as the load, the disk and the slowest member allow."""

from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from messages.kvstore.integrity import DigestComputed
from protocol.health.report import Integrity, State
from server import scrubber as module
from server.comparison import Comparison
from storage.files.markers import Markers
from tests.server.member_health import member


@pytest.mark.parametrize(
    ("is_requested", "requests", "is_slow", "pause_s"),
    [
        (False, 0, False, 9),
        (False, 50, False, 100),
        (True, 0, False, 0.25),
        (True, 50, False, 6.5),
        (True, 5000, False, 100),
        (True, 0, True, 9),
    ],
)
def test_pause_after_a_second_of_scrubbing(tmp_path, monkeypatch, is_requested, requests, is_slow, pause_s):
    clock, pauses = [0.0], []
    monkeypatch.setattr(module, "now", lambda: clock[0])
    monkeypatch.setattr(module, "time", SimpleNamespace(thread_time=lambda: clock[0], sleep=pauses.append))

    def scrub(_):
        clock[0] += 1
        yield 40
        assert scrubber.percent == 40

    storage = SimpleNamespace(damage="", loss="", scrub=scrub, is_slow_and_busy=lambda: is_slow)
    scrubber = module.Scrubber(storage, tmp_path, SimpleNamespace(repair=bool), print)
    scrubber.client_requests = requests
    clock[0] += module.INTERVAL_S[1]
    if is_requested:
        scrubber.request()
    scrubber.work(None, None)
    assert (pauses, scrubber.percent) == ([pause_s], None)


@pytest.mark.parametrize(
    ("is_awaited", "requests", "third", "records"),
    [
        (False, 0, {}, 2500),
        (True, 0, {}, 30_000),
        (True, 50, {}, 4800),
        (True, 5000, {}, 600),
        (True, 0, {"state": State.UNREACHABLE, "lag": 100}, 30_000),
        (True, 0, {"state": State.CATCHING_UP}, 2500),
        (True, 0, {"lag": 100}, 2500),
        (True, 0, {"slow_sync_ms": 200}, 2500),
    ],
)
def test_records_compared_per_health_report(is_awaited, requests, third, records):
    asking = member("2", Integrity(wants_digest=True, is_awaited=is_awaited))
    members = [member("1", Integrity()), asking, replace(member("3", Integrity()), **third)]
    health = SimpleNamespace(node="1", leader="1", members=members)
    step = Comparison(Markers(), 0).next_step(health, 1, is_running=True, requests=requests)
    assert step.slice_records * (1 + step.extra_slices) == records
    assert step.slice_records * min(2, 1 + step.extra_slices) <= 2500


def test_comparison_is_awaited_until_one_has_begun_after_the_request_and_ended():
    comparison = Comparison(Markers(), 0)
    comparison.request(5, is_awaited=True)
    for first, is_awaited in ((5, True), (9, False)):
        comparison.latest = DigestComputed(first=first, last=first + 3, digest="a")
        comparison.request(first + 3)
        assert (comparison.is_wanted, comparison.is_awaited) == (True, is_awaited)


@pytest.mark.parametrize(("failure", "has_restarted", "begins_at"), [("", False, 6), ("I/O", False, 0), ("", True, 0)])
def test_requested_comparison_follows_the_scrubs_unless_another_node_needs_it(failure, has_restarted, begins_at):
    comparison = Comparison(Markers(), 0)

    def step(at):
        own = Integrity(wants_digest=True, is_awaited=True, is_scrubbing=at in {0, 1, 3, 4}, failure=failure)
        members = [member("1", own), member("2", Integrity(wants_digest=has_restarted))]
        health = SimpleNamespace(node="1", leader="1", members=members)
        return comparison.next_step(health, at, is_running=False, requests=0)

    assert next(filter(step, range(10))) == begins_at
