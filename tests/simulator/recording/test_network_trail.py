"""The network trail does not change a run, and records the fate of each message."""

from collections import Counter, defaultdict
from dataclasses import replace

import msgspec
import pytest

from simulator.recording.network_trail import NetworkTrail
from simulator.report.report import Report
from simulator.scenarios.built_in import SCENARIOS
from simulator.scenarios.events import Delay, Duplicate, Reorder, Restart
from simulator.virtual.runner import simulate
from tests.simulator.stage import Stage, config
from trail.network import events
from trail.network.reader import lines_of

RESTLESS = msgspec.structs.replace(
    SCENARIOS["everything"].config,
    extra_events=(Duplicate(time=0), Delay(time=0, rate=0.3), Reorder(time=0), Restart(time=1)),
)


def told(directory):
    return [line.event for line in lines_of(directory)]


def of(kind, found):
    return [event for event in found if isinstance(event, kind)]


@pytest.fixture(scope="module")
def recorded(tmp_path_factory):
    """A run with loss, delays, duplicates and a restart: its report, and its trail."""
    directory = tmp_path_factory.mktemp("run")
    report: Report = simulate(RESTLESS, 7, trails=directory).report
    return report, told(directory)


def test_recording_the_network_trail_does_not_change_the_simulation(recorded):
    report, _ = recorded
    assert simulate(RESTLESS, 7).report == replace(report, trail="")


def test_network_trail_counts_match_the_simulator_report(recorded):
    report, found = recorded
    sent = of(events.DatagramSent, found)
    fates = Counter(event.fate for event in sent)
    assert len(sent) == report.traffic.total
    assert Counter(event.type for event in sent) == report.traffic.by_type
    assert fates["dropped"] == report.traffic.network.dropped > 0
    assert fates["cut off"] == report.traffic.network.partitioned > 0
    assert fates["to nobody"] == report.traffic.to_gone > 0
    asked, answered = of(events.RequestSent, found), of(events.RequestAnswered, found)
    assert len({event.first for event in asked}) == report.requests.sent
    assert len(answered) == report.requests.ok + report.requests.redirects + report.requests.fails


def test_network_trail_shows_each_message_in_flight_arriving_once_or_twice(recorded):
    report, found = recorded
    under_way = {event.number for event in of(events.DatagramSent, found) if event.fate == "under way"}
    arrivals = Counter(event.number for event in of(events.DatagramArrived, found))
    assert under_way >= arrivals.keys()
    twice = sum(count == 2 for count in arrivals.values())
    last = sum(event.at > found[-1].at - 0.1 for event in of(events.DatagramSent, found))  # may not have come yet
    assert 0 < twice <= report.traffic.network.duplicated <= twice + last


def test_network_trail_records_processes_leaders_and_events(recorded):
    report, found = recorded
    named = of(events.LeaderNamed, found)
    assert [(each.leader, each.term) for each in named] == [(each.leader, each.term) for each in report.leaders]
    assert [each.text for each in of(events.RunNoted, found)] == [each.text for each in report.journal]
    (zero,) = of(events.RequestsBegan, found)
    assert zero.at == pytest.approx(found[0].at + found[0].start_wait)
    assert max(event.process for event in of(events.ReplicaStarted, found)) == 1 + max(
        replica.restarts for replica in report.replicas
    )


def test_network_trail_records_why_a_reply_is_incorrect(tmp_path):
    """A duplicate reply, a reply to no request, and bytes that are not a message."""
    observer = NetworkTrail(tmp_path)
    observer.begin(config(), scenario="x", program="y", seed=1)
    stage = Stage(config(), observer=observer)
    request = stage.first_request()
    stage.answer(request)
    stage.answer(request)
    stage.say("0000", str(request["src"]), "ok", MID="never-asked")
    stage.run.receive(stage.now, "0000", b"\xffgarbage")
    observer.close()
    answers = of(events.RequestAnswered, told(tmp_path))
    assert [answer.verdict for answer in answers[:2]] == ["", "duplicate"]
    assert "never sent" in answers[2].verdict
    (incorrect,) = of(events.DatagramIncorrect, told(tmp_path))
    assert msgspec.json.decode(incorrect.message) == {"base64": "/2dhcmJhZ2U="}


def test_network_trail_gives_all_attempts_of_a_request_its_first_message_id(recorded):
    _, found = recorded
    wishes = defaultdict(set)
    for event in of(events.RequestSent, found):
        message = msgspec.json.decode(event.message)
        wishes[event.first].add((message["src"], message["key"], message.get("value")))
    assert {len(each) for each in wishes.values()} == {1}
    assert len(of(events.RequestSent, found)) > len(wishes)
