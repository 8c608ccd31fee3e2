"""Our replicas under the simulator: their own trails, combined with the network trail."""

import re
from pathlib import Path

import pytest

from audit.reading.directory import read
from audit.reading.whole_run import whole_run
from simulator.scenarios.config import Config, Virtual
from simulator.scenarios.events import KillLeader, PartEnd, PartHard
from simulator.virtual import simulate
from tests.audit.timelines import shown
from tests.simulator.play.sessions import new_session, output
from trail.network.events import FILE, RequestSent
from trail.network.reader import lines_of

LOSSY = Config(
    lifetime=6,
    replicas=3,
    requests=90,
    mix=0.5,
    start_wait=3.0,
    drops=0.2,
    virtual=Virtual(),
    events=(PartHard(time=1), PartEnd(time=2), KillLeader(time=3)),
)


@pytest.fixture(scope="module")
def run(tmp_path_factory: pytest.TempPathFactory) -> Path:
    directory = tmp_path_factory.mktemp("own")
    simulate(LOSSY, 1, trails=directory)
    return directory


def test_audit_timeline_counts_from_the_first_request_and_matches_scenario_times(
    run: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    lines = shown(capsys, run, "--node", "net")
    notes = {" ".join(line.split()[3:]): float(line.split()[0]) for line in lines}
    assert notes["requests.began"] == 0.0
    assert notes["run.noted all partitions end"] == 2.0
    assert any(re.search(r"killed \d{4}, the leader", note) and at == 3.0 for note, at in notes.items())


def test_audit_timeline_says_why_a_sent_message_was_lost(run: Path, capsys: pytest.CaptureFixture[str]) -> None:
    lines = shown(capsys, run, "--kind", "append", "--kind", "append_accepted")
    lost = {line.rpartition(", lost: ")[2] for line in lines if ", lost: " in line}
    assert lost == {"dropped", "cut off", "to nobody"}


def test_audit_timeline_shows_a_request_with_all_its_attempts(run: Path, capsys: pytest.CaptureFixture[str]) -> None:
    asked = [seen for _, seen in lines_of(run) if isinstance(seen, RequestSent)]
    first = next(seen.first for seen in asked if f'"MID":"{seen.first}"'.encode() not in bytes(seen.message))
    attempts = [bytes(seen.message) for seen in asked if seen.first == first]
    lines = shown(capsys, run, "--mid", first, "--kind", "Inbound")
    assert len(attempts) > 1
    assert len([line for line in lines if "← 00" in line]) >= len(attempts)


def test_audit_timeline_merges_network_records_with_replica_records_by_time(run: Path) -> None:
    trails = read(run)
    order = list(whole_run(trails))
    ended = next(place for place, each in enumerate(order) if getattr(each.record, "event", "") == "process.ended")
    before = [each for each in order[:ended] if each.record.node == order[ended].record.node]
    after = [each for each in order[ended + 1 :] if each.record.node == order[ended].record.node]
    assert before
    assert after == []


@pytest.mark.parametrize(
    ("commands", "order"),
    [
        (["kill 4"], ["role leader", "killed 0004", "node.stopped"]),
        (["partition 4"], ["role leader", "a partition"]),
        (["pause 4", "wait 1", "resume"], ["role leader", "paused 0004", "resumed 0004"]),
        (["restart 4"], ["role leader", "killed 0004", "0004 is started again", "0004.2"]),
    ],
)
def test_fault_is_listed_between_the_election_of_the_same_instant_and_its_effects(commands, order, tmp_path, capsys):
    session = new_session()
    output(session, "timeout 4 &", "wait until became leader", *commands)
    session.replay(tmp_path).finish()
    lines = shown(capsys, tmp_path, "--node", "0004", "--node", "net")
    places = [next(place for place, line in enumerate(lines) if words in line) for words in order]
    assert places == sorted(places)
    times = [float(line.split()[0]) for line in lines]
    assert times == sorted(times)
    if "resume" in commands:
        assert times[places[-1] - 1] < times[places[-1]] == times[places[-1] + 1]


def test_audit_timeline_without_a_network_trail_counts_seconds_from_the_first_record(
    run: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    for path in run.glob("*.jsonl"):
        if path.name != FILE:
            (tmp_path / path.name).write_bytes(path.read_bytes())
    times = [float(line.split()[0]) for line in shown(capsys, tmp_path)]
    assert min(times) == 0.0
