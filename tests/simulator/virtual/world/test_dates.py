"""Machines whose wall clock goes back whenever a replica restarts."""

from pathlib import Path

import pytest

from audit.reading.directory import read
from audit.rules.verify import HELD, verify
from simulator.scenarios.config import Config, Virtual
from simulator.scenarios.events import Restart, RestartAll
from simulator.virtual import simulate
from simulator.virtual.world.disk import Disk

RESTARTED = Config(
    lifetime=16,
    replicas=3,
    requests=150,
    mix=0.5,
    shared_keys=5,
    durable=True,
    extra_events=(
        RestartAll(time=2.0, after_s=0.5),
        RestartAll(time=7.0, after_s=0.5),
        Restart(time=12.0, replica="leader", after_s=0.5),
    ),
    virtual=Virtual(date_back_s=3600),
)


@pytest.mark.parametrize("seed", [1, 2, 3])
def test_audit_trail_of_a_simulation_with_restarts_shows_no_effect_before_its_cause(seed: int, tmp_path: Path) -> None:
    assert simulate(RESTARTED, seed, trails=tmp_path).findings == ()
    verdict = verify(read(tmp_path))
    assert (verdict.code, verdict.unchecked) == (HELD, ())


def test_logical_clock_that_follows_only_the_wall_clock_fails_audit_trail_verification(tmp_path, monkeypatch) -> None:
    monkeypatch.setattr(Disk, "_reserve_clock", lambda _, time: time + 1)
    simulate(RESTARTED, 1, trails=tmp_path)
    assert verify(read(tmp_path)).code != HELD
