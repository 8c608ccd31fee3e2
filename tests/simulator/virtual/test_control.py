"""Nodes with their control actors in virtual time: the fuzzer's scenarios, and the trails that they leave."""

from itertools import count, islice

import msgspec
import pytest

from audit.__main__ import main
from audit.reading.directory import read
from audit.reading.records import Event
from audit.replaying.comparison import check_replay
from simulator.explore.generation.generator import generate_scenario, situation
from simulator.explore.generation.situations.control import CONTROL
from simulator.scenarios.config import Redis
from simulator.scenarios.events import DiskFull, Heal
from simulator.scenarios.limits import problems
from simulator.virtual import simulate
from tests.sizes import sized


def seeds_of(name: str, number: int) -> list[int]:
    return list(islice((seed for seed in count() if situation(seed) == name), number))


def calm(*events, **redis):
    """Return a short scenario of three nodes with only these events."""
    config = generate_scenario(seeds_of("health", 1)[0])
    options = Redis(clients=2, control=True, **redis)
    return msgspec.structs.replace(config, replicas=3, founders=3, lifetime=5.0, extra_events=events, redis=options)


@pytest.mark.parametrize("seed", [seed for name in CONTROL for seed in seeds_of(name, sized(20, sample=2))])
def test_control_actors_keep_their_rules(seed: int) -> None:
    findings = simulate(generate_scenario(seed), seed).findings
    assert not findings, f"{findings[0]}: typed-raft simulate --virtual random --seed {seed}"


def test_node_with_wrong_data_is_outvoted() -> None:
    played = simulate(calm(wrong_data=1), 1)
    assert (played.findings, played.faults["nodes outvoted"]) == ((), 1)


def test_trail_shows_and_replays_why_a_node_was_called_unhealthy(tmp_path, capsys) -> None:
    assert not simulate(calm(DiskFull(time=1.0, replica="0001"), Heal(time=3.0)), 1, trails=tmp_path).findings
    for trail in read(tmp_path).nodes:
        replayed = check_replay(trail)
        assert (replayed.divergence, replayed.stopped) == (None, None)
        events = [each for each in trail.records if isinstance(each.record, Event) and each.record.actor == "health"]
        states = {(each.record.fields["state"], bool(each.record.fields["why"])) for each in events}
        assert ("no_leader", True) in states
        assert all((state == "healthy") != has_reason for state, has_reason in states)
        change = next(each for each in events if each.record.fields["state"] == "disk_full")
        assert (change.record.fields["member"], "is full" in change.record.fields["why"]) == ("0001", True)
        assert events[-1].record.at < trail.records[-1].record.at - 3, "an idle node writes no events"
    assert main(["state", str(tmp_path), "--at", change.place, "--node", trail.name, "--json"]) == 0
    verdict = msgspec.json.decode(capsys.readouterr().out)[trail.name]["health"]["latest"]["cluster"]
    assert ([each["kind"] for each in verdict["problems"]], verdict["failure_tolerance"]) == (["disk_full"], 0)


@pytest.mark.parametrize(
    ("changes", "problem"),
    [
        ({"founders": 2}, "`founders` equals `replicas`"),
        ({"redis": Redis(wrong_data=1)}, "requires `redis.control`"),
        ({"redis": Redis(control=True, scrub_s=1)}, "cannot be combined with `redis.scrub_s`"),
        ({"redis": Redis(control=True, password_changes=1, logins=1)}, "have no password"),
    ],
)
def test_scenario_that_the_control_actors_cannot_run_is_refused(changes, problem) -> None:
    (found,) = problems(msgspec.structs.replace(calm(), **changes))
    assert problem in found
