"""Shrinking reduces a failing scenario to a small one that violates the same rule, within a budget."""

import random
from collections.abc import Callable

import pytest
from msgspec.structs import replace

from simulator.explore.campaign.batches import CRASHED
from simulator.explore.shrinking.shrinking import ShrinkResult, shrink
from simulator.explore.shrinking.size import PLAIN_REDIS
from simulator.explore.shrinking.validity import liveness_obstacles
from simulator.scenarios.config import Config, LateStart, Redis, Virtual
from simulator.scenarios.events import CutLink, Heal, KillLeader, PartHard, PartOneway, Pause, Resume
from simulator.scenarios.limits import problems
from simulator.virtual.world.result import RunResult
from tests.simulator.explore.shrinking_stage import LIVE, SAFE, FakeRun, has, large_config

pytestmark = pytest.mark.sweep

SEED = 77


def reduced(play: FakeRun, config: Config | None = None, *, tries: int = 2000) -> ShrinkResult:
    found = shrink(config or large_config(), SEED, play=play, tries=tries)
    assert found is not None
    return found


def killed_and_cut(config: Config, _: int) -> float | None:
    """Fails at a partition after a kill, if three requests are made."""
    if has(config, KillLeader, PartHard) and config.requests >= 3:
        return next(event.time for event in config.all_events if isinstance(event, PartHard))
    return None


def at_end(needs: Callable[[Config], bool]) -> FakeRun:
    """A fake run that fails to converge after the lifetime."""
    return FakeRun(lambda config, _: config.lifetime + 4 if needs(config) else None, rule=LIVE, checker="liveness")


def test_scenario_shrinking_removes_what_the_failure_does_not_need() -> None:
    after = reduced(FakeRun(killed_and_cut)).after.config
    assert [type(event) for event in after.all_events] == [KillLeader, PartHard]
    assert (after.replicas, after.requests, after.lifetime) == (3, 3, 5.0)
    assert (after.environment, after.virtual, after.late_start) == ({}, Virtual(clocks="exact"), None)
    assert (after.value_size, after.shared_keys, after.burst, after.repeats) == (32, 0, 0, 0)


def test_scenario_shrinking_removes_unneeded_redis_client_features() -> None:
    wishes = Redis(
        clients=10, pipeline=20, transactions=80.0, scripts=30.0, expiry=20.0, breaks=5.0, slow=20.0, dates_apart_s=9.0
    )
    config = replace(large_config(), redis=wishes)

    def needs_breaks(config: Config, seed: int) -> float | None:
        return killed_and_cut(config, seed) if config.redis is not None and config.redis.breaks else None

    assert reduced(FakeRun(needs_breaks), config).after.config.redis == replace(PLAIN_REDIS, breaks=5.0)


def test_scenario_shrinking_keeps_snapshot_settings_and_repeated_requests_only_if_needed() -> None:
    snapshots = {"RAFT_SNAPSHOT_ENTRIES": "3", "RAFT_SNAPSHOT_MARGIN": "0"}
    config = replace(large_config(), repeats=30.0, environment={**large_config().environment, **snapshots})
    assert reduced(FakeRun(killed_and_cut), config).after.config.environment == {}

    def needs_both(config: Config, seed: int) -> float | None:
        is_given = config.repeats and snapshots.keys() <= config.environment.keys()
        return killed_and_cut(config, seed) if is_given else None

    after = reduced(FakeRun(needs_both), config).after.config
    assert after.repeats > 0
    assert after.environment == snapshots


def test_scenario_shrinking_moves_events_to_time_zero_if_only_their_order_matters() -> None:
    assert [event.time for event in reduced(FakeRun(killed_and_cut)).after.config.all_events] == [0, 0]


def test_shrunk_scenario_was_really_run_and_takes_fewer_steps() -> None:
    found = reduced(play := FakeRun(killed_and_cut))
    assert found.before.steps == play(large_config(), SEED).steps
    assert found.after.steps == play(found.after.config, found.after.seed).steps
    assert found.factor == found.before.steps / found.after.steps > 2


def test_scenario_shrinking_keeps_the_replicas_that_the_failure_needs() -> None:
    play = FakeRun(lambda config, seed: killed_and_cut(config, seed) if config.replicas >= 5 else None)
    assert reduced(play).after.config.replicas == 5


def test_scenario_shrinking_renames_replicas_in_events_for_a_smaller_cluster() -> None:
    cut = CutLink(time=2.5, a="0006", b="0003", both=False)

    def fails(config: Config, _: int) -> float | None:
        links = (event for event in config.all_events if isinstance(event, CutLink))
        return next((event.time for event in links if event.a.isdigit() and event.b.isdigit()), None)

    after = reduced(FakeRun(fails), large_config(cut)).after.config
    assert (after.replicas, after.all_events) == (3, (CutLink(time=0.0, a="0000", b="0001"),))


def test_shrinking_a_safety_failure_drops_the_event_that_heals_all_faults() -> None:
    assert not has(reduced(FakeRun(killed_and_cut)).after.config, Heal)


def test_shrinking_a_liveness_failure_keeps_the_final_event_that_heals_all_faults() -> None:
    found = reduced(at_end(lambda config: has(config, PartHard)))
    partition, heal, resume = found.after.config.all_events
    assert isinstance(partition, PartHard)
    assert (heal, resume) == (Heal(time=5.0), Resume(time=5.0))


def test_shrinking_a_liveness_failure_tries_only_scenarios_that_can_converge() -> None:
    play = at_end(lambda _: True)
    reduced(play, large_config(KillLeader(time=1.0), KillLeader(time=2.0)))
    assert len(play.configs) > 20
    assert {lack for config in play.configs for lack in liveness_obstacles(config)} == set()


def test_scenario_shrinking_keeps_timeouts_that_a_slow_network_needs() -> None:
    slow = replace(
        large_config(),
        virtual=Virtual(latency_ms=(10.0, 40.0)),
        late_start=LateStart(replica="0006", delay=1.4),
        environment={"RAFT_CAMPAIGN_RETRY_MS": "250", "RAFT_START_WAIT_MS": "2500", "RAFT_REQUESTS_OPEN_MAX": "5"},
    )
    play = at_end(lambda config: config.virtual.latency_ms[1] == 40)
    assert "RAFT_CAMPAIGN_RETRY_MS" in reduced(play, slow).after.config.environment


def test_scenario_shrinking_tries_only_valid_scenarios() -> None:
    reduced(play := FakeRun(killed_and_cut))
    assert [problem for config in play.configs for problem in problems(config)] == []


def test_scenario_shrinking_ignores_a_failure_of_another_rule() -> None:
    class Twofold(FakeRun):
        def rule_of(self, config: Config) -> str:
            return SAFE if config.requests >= 10 else "another"

    found = reduced(Twofold(killed_and_cut))
    assert (found.after.finding.rule, found.after.config.requests) == (SAFE, 10)


def test_scenario_shrinking_tries_other_seeds_for_a_rare_failure() -> None:
    def seldom(config: Config, seed: int) -> float | None:
        shape = (config.replicas, config.requests, len(config.all_events), seed)
        is_lucky = seed == SEED and config.replicas == 7 and config.requests == 180
        return killed_and_cut(config, seed) if is_lucky or random.Random(str(shape)).random() < 0.2 else None

    found = reduced(FakeRun(seldom))
    assert found.after.seed != SEED
    assert found.after.config.replicas == 3
    assert len(found.after.config.all_events) <= 3


def test_scenario_shrinking_ends_with_the_seed_that_fails_soonest() -> None:
    def sooner_with_some(config: Config, seed: int) -> float | None:
        at = killed_and_cut(config, seed)
        return None if at is None else at + (0 if seed == 42 else 3)

    assert reduced(FakeRun(sooner_with_some)).after.seed == 42


@pytest.mark.parametrize("tries", [1, 7, 60])
def test_scenario_shrinking_respects_the_limit_of_tries(tries: int) -> None:
    found = reduced(play := FakeRun(killed_and_cut), tries=tries)
    assert found.tries <= tries
    assert len(play.configs) <= tries + 1
    assert not found.is_done


def test_scenario_shrinking_out_of_time_returns_its_best_result_so_far() -> None:
    shares = iter(1 - number / 50 for number in range(1000))
    found = shrink(large_config(), SEED, play=FakeRun(killed_and_cut), left=lambda: next(shares))
    assert found is not None
    assert found.factor > 1
    assert (found.tries <= 50, found.is_done) == (True, False)


def test_scenario_shrinking_reports_when_nothing_is_left_to_try() -> None:
    assert reduced(FakeRun(killed_and_cut)).is_done


def test_scenario_shrinking_is_deterministic() -> None:
    first, second = (reduced(FakeRun(killed_and_cut)) for _ in range(2))
    assert (first.after, first.tries) == (second.after, second.tries)


def test_passing_scenario_is_not_shrunk() -> None:
    assert shrink(large_config(), SEED, play=FakeRun(lambda *_: None)) is None


def test_scenario_shrinking_reports_step_counts_before_and_after_each_gain() -> None:
    told: list[str] = []
    shrink(large_config(), SEED, play=FakeRun(killed_and_cut), tell=told.append)
    assert told[0].startswith("cut after the failure: 1,628 -> ")


def test_scenario_that_raises_an_exception_in_the_simulator_is_shrunk_too() -> None:
    def breaks(config: Config, _: int, *, steps_max: int | None = None) -> RunResult:
        if has(config, Pause):
            raise KeyError("0005")
        return FakeRun(lambda *_: None)(config, 1, steps_max=steps_max)

    found = shrink(large_config(), SEED, play=breaks)
    assert found is not None
    assert found.after.finding.rule == CRASHED
    assert [type(event) for event in found.after.config.all_events] == [Pause]


def lame(config: Config) -> bool:
    """Whether a replica still cannot receive after the final heal."""
    events = [type(event) for event in config.all_events]
    return Heal in events and PartOneway in events[events.index(Heal) :]


def test_scenario_shrinking_keeps_only_the_needed_faults_after_the_final_healing_event() -> None:
    permanent = (PartOneway(time=9.5, replica="follower"), CutLink(time=9.5, a="leader", b="follower"))
    left = replace(large_config(), extra_events=(*large_config().extra_events, *permanent))
    after = reduced(at_end(lame), left).after.config
    assert lame(after)
    assert [type(event) for event in after.all_events] == [Heal, Resume, PartOneway]
    assert {event.time for event in after.all_events} == {after.lifetime}


def test_shrinking_a_liveness_failure_lengthens_the_heartbeat_interval() -> None:
    """The number of steps grows with the number of heartbeats before the failure."""

    def fails(config: Config, _: int) -> float | None:
        heartbeat_s = int(config.environment.get("RAFT_HEARTBEAT_MS", "200")) / 1000
        return config.lifetime + 1 / heartbeat_s if has(config, KillLeader) else None

    after = reduced(FakeRun(fails, rule=LIVE, checker="liveness")).after.config
    assert int(after.environment["RAFT_HEARTBEAT_MS"]) >= 250
