"""Short runs of the simulator with real processes, also of a replica that misbehaves."""

import sys
from pathlib import Path

from simulator.cli.job import Job, NullDisplay, run_job
from simulator.report.report import Report
from simulator.scenarios.config import Config, Tests
from simulator.scenarios.events import AnyEvent
from tests.simulator.waiting_clock import HANG_S, Condition, waiting_clock

REPLICAS = Path(__file__).parent / "replicas"
FLOOR = REPLICAS / "floor.py"
MISBEHAVING = REPLICAS / "misbehaving.py"


def short(*events: AnyEvent, requests: int = 40, value_size: int = 32, max_packets: int = 2_000) -> Config:
    return Config(
        lifetime=0.6,
        replicas=3,
        requests=requests,
        mix=0.5,
        start_wait=0.5,
        end_wait=0.1,
        value_size=value_size,
        max_packets=max_packets,
        tests=Tests(maximum_get_generation_fail_fraction=1.0),
        extra_events=events,
    )


def run(
    config: Config,
    command: tuple[str, ...],
    *,
    trails: Path | None = None,
    grace_s: float = HANG_S,
    until: Condition | None = None,
) -> Report:
    job = Job(
        scenario="test",
        config=config,
        seed=1,
        command=command,
        program="test",
        trails=trails,
        grace_s=grace_s,
    )
    with waiting_clock(until):
        return run_job(job, NullDisplay())


def misbehave(
    fault: str, config: Config | None = None, *, grace_s: float = HANG_S, until: Condition | None = None
) -> Report:
    return run(config or short(), (sys.executable, str(MISBEHAVING), fault), grace_s=grace_s, until=until)
