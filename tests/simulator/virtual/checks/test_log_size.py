"""The log compaction check: a replica drops the entries in its snapshot, unless a follower needs them."""

import pytest

from messages.ids import LogIndex
from messages.snapshot import Change
from simulator.scenarios.config import Config, Redis
from simulator.scenarios.events import AnyEvent, Pause, RestartAll, Resume
from simulator.virtual import simulate
from simulator.virtual.checks.log_size import KEEPS_LITTLE
from simulator.virtual.world.monitored_storage import MonitoredStorage


def rules(
    *events: AnyEvent, durable: bool = False, every: int = 5, requests: int = 80, redis: Redis | None = None
) -> list[str]:
    """Return the violated rules of a run with many entries."""
    config = Config(
        lifetime=5,
        replicas=3,
        requests=requests,
        mix=0.1,
        shared_keys=10,
        start_wait=3.0,
        durable=durable,
        environment={"RAFT_SNAPSHOT_ENTRIES": str(every), "RAFT_SNAPSHOT_MARGIN": "3"},
        extra_events=events,
        redis=redis,
    )
    return [finding.rule for finding in simulate(config, 1).findings]


def keep_everything(monkeypatch: pytest.MonkeyPatch) -> None:
    """Have replicas drop nothing."""
    real = MonitoredStorage.save_snapshot

    def save(storage: MonitoredStorage, last_included: LogIndex, changes: tuple[Change, ...], first: LogIndex) -> None:
        real(storage, last_included, changes, min(first, storage.first_index()))

    monkeypatch.setattr(MonitoredStorage, "save_snapshot", save)


@pytest.mark.parametrize("durable", [False, True])
def test_simulator_accepts_a_replica_that_compacts_its_log(*, durable: bool) -> None:
    assert rules(durable=durable) == []


@pytest.mark.parametrize("durable", [False, True])
def test_simulator_reports_replica_that_never_compacts_its_log(
    monkeypatch: pytest.MonkeyPatch, *, durable: bool
) -> None:
    keep_everything(monkeypatch)
    assert KEEPS_LITTLE in rules(durable=durable)


def test_simulator_allows_restarted_replica_to_keep_the_log_found_on_its_disk(monkeypatch: pytest.MonkeyPatch) -> None:
    keep_everything(monkeypatch)
    assert rules(durable=True, every=20) == [KEEPS_LITTLE] * 3
    assert rules(RestartAll(time=4.99, after_s=0.1), durable=True, every=20) == []


def test_simulator_allows_leader_sending_a_snapshot_to_keep_the_entries_after_it() -> None:
    assert rules(Pause(time=1.0, replica="follower"), Resume(time=4.0)) == []


def test_simulator_does_not_require_compaction_of_a_replica_paused_until_the_end() -> None:
    """The store compacts in steps, and the next one was due when it was paused."""
    found = rules(Pause(time=4.7, replica="follower"), every=1, requests=400, redis=Redis(clients=4))
    assert KEEPS_LITTLE not in found
