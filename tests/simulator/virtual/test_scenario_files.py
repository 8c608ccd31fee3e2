"""The files in `scenarios/`, with each of which the fuzzer has found a fault in the product or in a check."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from actors.replicator import Replicator
from audit.reading.directory import read
from audit.replaying.comparison import check_replay
from simulator.scenarios.loading import load
from simulator.virtual import simulate
from simulator.virtual.checks.convergence import SETTLES, ConvergenceCheck
from tests.simulator.virtual.scenario_files import FOLDER, play_file

NOT_CHECKED = {
    "command-outlasts-the-watchdogs-limit": ("settles, and stays quiet",),  # the former leader is busy until the end
    "fast-clock-ends-a-blocking-command-early": ("settles, and stays quiet",),  # a fault lasts until the end
}
"""The checks that a scenario rules out."""
OF_OLD_CLUSTERS = [file for file in FOLDER.glob("*.json") if (redis := load(file).config.redis) and redis.old_cluster]
"""The scenarios that failed at data version 9. At another version, their runs take another course."""


@pytest.mark.parametrize("name", sorted(each.stem for each in FOLDER.glob("*.json")))
def test_scenario_that_once_failed_passes_every_check(name: str) -> None:
    played = play_file(name)
    assert (played.findings, played.report.not_checked) == ((), NOT_CHECKED.get(name, ()))


@pytest.mark.sweep
@pytest.mark.parametrize("file", sorted(OF_OLD_CLUSTERS), ids=lambda file: file.stem)
@pytest.mark.repeat
def test_scenario_of_an_old_cluster_passes_at_the_newest_data_version_too(file: Path) -> None:
    config = load(file).config
    assert simulate(replace(config, redis=replace(config.redis, old_cluster=False)), config.seed).findings == ()


@pytest.mark.parametrize(
    "name", ["large-reply-is-repeated-after-the-last-request", "follower-catches-up-one-entry-at-a-time"]
)
def test_cluster_that_never_converges_is_reported_after_a_backlog_too(name, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ConvergenceCheck, "_missing", lambda *_: "a follower lags")
    assert [each.rule for each in play_file(name).findings] == [SETTLES]


def test_follower_that_gets_only_heartbeats_is_reported_despite_the_time_for_a_backlog(monkeypatch) -> None:
    may_send = Replicator._may_send
    monkeypatch.setattr(Replicator, "_may_send", lambda self: may_send(self) and self._peer != "0002")
    (finding,) = play_file("follower-catches-up-one-entry-at-a-time").findings
    assert finding.rule == SETTLES
    assert "0002 has a log of 0 entries" in str(finding)


def test_trails_replay_although_the_nodes_imitate_a_release_that_holds_no_snapshots(tmp_path: Path) -> None:
    play_file("snapshot-of-an-outvoted-leader", trails=tmp_path)
    assert any('"HoldSnapshots"' in each.read_text() for each in tmp_path.glob("0*.jsonl"))
    assert [each.name for each in read(tmp_path).nodes if check_replay(each).divergence] == []
