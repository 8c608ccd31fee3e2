"""Random search combines changes that systematic shrinking misses, and keeps the scenario's constraints."""

import pytest
from msgspec.structs import replace

from simulator.explore.shrinking.shrinking import ShrinkResult, shrink
from simulator.explore.shrinking.validity import allowed_from
from simulator.scenarios.config import Config
from simulator.scenarios.events import Heal, KillLeader, PartHard, PartLeader, Pause, Restart, Resume
from tests.simulator.explore.shrinking_stage import LIVE, FakeRun, Why, has, large_config

SEED = 77
LATE_S = 9.0


def reduced(play: FakeRun, config: Config | None = None) -> ShrinkResult:
    found = shrink(config or large_config(), SEED, play=play, tries=4000)
    assert found is not None
    return found


def sooner_if(why: Why) -> FakeRun:
    """A fake run that always fails late, and sooner as `why` says."""

    def fails(config: Config, seed: int) -> float | None:
        at = why(config, seed)
        return LATE_S if at is None else at

    return FakeRun(fails)


def test_randomized_scenario_shrinking_finds_changes_that_help_only_together() -> None:
    def slow_and_busy(config: Config, _: int) -> float | None:
        machines = config.virtual
        return 0.5 if machines.tick_ms >= 1 and machines.haste >= 0.01 else None

    after = reduced(sooner_if(slow_and_busy)).after
    assert after.finding.at == 0.5
    assert after.config.virtual.tick_ms >= 1
    assert after.config.virtual.haste >= 0.01


@pytest.mark.sweep
def test_randomized_scenario_shrinking_adds_a_fault_that_shows_the_failure_sooner() -> None:
    def cut(config: Config, _: int) -> float | None:
        return next((event.time for event in config.all_events if isinstance(event, PartLeader)), None)

    assert not has(large_config(), PartLeader)
    after = reduced(sooner_if(cut)).after
    assert [type(event) for event in after.config.all_events] == [PartLeader]
    assert after.finding.at <= 0


def test_scenario_shrinking_does_not_make_durable_replicas_lose_their_state() -> None:
    """Correct code fails under amnesia."""
    play, durable = (
        FakeRun(lambda config, _: 1.0 if has(config, Restart) else None),
        replace(large_config(), durable=True),
    )
    found = reduced(play, durable)
    assert not any(config.is_amnesiac for config in play.configs)
    assert not allowed_from(found.before)(replace(durable, durable=False))


def test_scenario_shrinking_does_not_turn_on_leases_while_a_clock_stops() -> None:
    """Correct code returns stale reads then, which would replace the failure that is being shrunk."""
    events = (Pause(time=1, stops_clock=True), Resume(time=2))
    majority = replace(large_config(), environment={"RAFT_LEASE_READS": "0"}, events=(), extra_events=events)

    def fails(config: Config, _: int) -> float | None:
        return 1.0 if any(isinstance(each, Pause) and each.stops_clock for each in config.all_events) else None

    assert reduced(FakeRun(fails), majority).after.config.environment == {"RAFT_LEASE_READS": "0"}


def test_scenario_shrinking_keeps_state_loss_on_restart_if_the_failure_needs_it() -> None:
    after = reduced(FakeRun(lambda config, _: 1.0 if config.is_amnesiac else None)).after
    assert [type(event) for event in after.config.all_events] == [Restart]


@pytest.mark.sweep
def test_randomized_scenario_shrinking_keeps_the_healing_of_all_faults_last() -> None:
    play = FakeRun(
        lambda config, _: config.lifetime + 4 if has(config, KillLeader) else None, rule=LIVE, checker="liveness"
    )
    reduced(play)
    for config in play.configs:
        *body, heal, resume = config.all_events
        assert (heal, resume) == (Heal(time=config.lifetime), Resume(time=config.lifetime))
        assert all(event.time <= config.lifetime for event in body)


@pytest.mark.sweep
def test_randomized_scenario_shrinking_is_deterministic() -> None:
    def in_order(config: Config, seed: int) -> float | None:
        return 0.25 if has(config, PartHard, KillLeader) and seed % 3 == 0 else None

    first, second = (reduced(sooner_if(in_order)) for _ in range(2))
    assert (first.after, first.tries) == (second.after, second.tries)


def test_scenario_shrinking_rejects_a_startup_wait_that_would_itself_delay_convergence() -> None:
    """A replica waits again after a restart, and there is no leader until then."""
    first = FakeRun(lambda config, _: config.lifetime + 4, rule=LIVE, checker="liveness")
    is_allowed = allowed_from(reduced(first).before)
    assert is_allowed(replace(large_config(), environment={"RAFT_START_WAIT_MS": "1000"}))
    assert not is_allowed(replace(large_config(), environment={"RAFT_START_WAIT_MS": "5000"}))
