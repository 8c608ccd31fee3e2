"""Situations `large_commands` and `stuck_store`: commands take simulated time, some keeping a node busy for seconds.

A busy node must cause neither an election nor an error reply, so most of these scenarios have no fault. In the others a
leader is lost in the middle of a command, or its store actor hangs.
"""

from collections.abc import Iterator
from random import Random
from typing import Final

from msgspec.structs import replace

from simulator.explore.generation.sampling import log_uniform, milliseconds, one_of
from simulator.scenarios.config import Config, Redis, Virtual
from simulator.scenarios.events import AnyEvent, HandOver, Heal, PartEnd, PartLeader, Restart, Resume, StoreHang

WORK: Final = ("large_commands", "stuck_store")
_SHARE: Final = 0.06
"""Share of the Redis scenarios without another situation that become `large_commands` or `stuck_store`."""
_STUCK: Final = 0.25
_FAULTY: Final = 0.3
"""Share of `large_commands` in which leaders are replaced."""
_SALT: Final = 8
"""Arbitrary salt of the random choice, picked so that the seeds in `tests/mutants/seeds.json` keep their scenarios."""
_LIFETIME_S: Final = 15.0
_ENVIRONMENT: Final = {
    "RAFT_ELECTION_TIMEOUT_MIN_MS": "300",
    "RAFT_ELECTION_TIMEOUT_MAX_MS": "450",
    "RAFT_HEARTBEAT_MS": "100",
    "RAFT_THRIFTY": "0",
}


def work_situation(seed: int) -> str | None:
    """Return `large_commands` or `stuck_store` if a seed with Redis clients selects that situation, or else None."""
    rng = Random(f"{seed}/work {_SALT}")
    if rng.random() >= _SHARE:
        return None
    return "stuck_store" if rng.random() < _STUCK else "large_commands"


def with_work(seed: int, name: str, common: Config) -> Config:
    """Generate the situation `name`; `common` supplies the settings that all scenarios share."""
    rng = Random(f"{seed}/large commands")
    events: tuple[AnyEvent, ...] = ()
    if name == "stuck_store":
        events = (StoreHang(time=milliseconds(rng.uniform(0.5, 4)), lasts_ms=10_000.0),)
    elif rng.random() < _FAULTY:
        events = tuple(_leader_changes(rng))
    work_ms = round(log_uniform(rng, 0.2, 2) if name == "stuck_store" else rng.uniform(2, 10), 2)
    return replace(
        common,
        lifetime=_LIFETIME_S,
        replicas=3,
        requests=rng.randint(20, 40),
        mix=0.5,
        value_size=32,
        shared_keys=3,
        burst=0,
        drops=0.0,
        durable=True,
        late_start=None,
        environment={**_ENVIRONMENT, "RAFT_LEASE_READS": str(rng.choice((0, 1)))},
        virtual=Virtual(latency_ms=(0.3, round(rng.uniform(1, 4), 1))),
        extra_events=(*events, Heal(time=_LIFETIME_S), Resume(time=_LIFETIME_S)),
        redis=Redis(pipeline=3, scripts=20.0, large=one_of(rng, {15.0: 2, 30.0: 1}), work_ms=work_ms),
    )


def _leader_changes(rng: Random) -> Iterator[AnyEvent]:
    at = 0.0
    while (at := milliseconds(at + rng.uniform(2, 6))) < _LIFETIME_S - 2:
        match one_of(rng, {"transfer": 1, "restart": 1, "cut off": 1}):
            case "transfer":
                yield HandOver(time=at)
            case "restart":
                yield Restart(time=at, after_s=milliseconds(rng.uniform(0.1, 1)))
            case _:
                yield PartLeader(time=at)
                yield PartEnd(time=milliseconds(at + rng.uniform(0.5, 1.5)))
