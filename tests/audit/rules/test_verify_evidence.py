"""`audit verify` says that a rule held only if it had evidence, and blames Raft only within one run."""

import json
import re
import shutil
from functools import partial
from itertools import combinations

import msgspec
import pytest

from actors.settings import SIMULATOR, Settings
from audit.__main__ import main
from audit.reading.directory import read
from audit.rules.invariants import Rule
from audit.rules.verify import verify
from node_process.options import replica_settings
from tests.audit import sealing
from tests.audit.recorded_cluster import RecordedCluster
from tests.audit.restarted_run import RestartedRun
from util.version import VERSION

NODES = ("0000", "0001", "0002")
OF_REPLIES = {Rule.ONE_REPLY, Rule.OK_MEANS_COMMITTED, Rule.WRITES_REQUESTED, Rule.LINEARIZABLE}
OF_STORAGE = {Rule.RESTORED_AFTER_RESTART, Rule.SNAPSHOT_COMMITTED, Rule.SNAPSHOT_MATCHES_LOG}


def idle(directory, seconds=3.0, seed=1, quiet=()):
    cluster = RecordedCluster(directory, 3, seed, Settings(start_wait_ms=0, start_wait_per_peer_ms=0), quiet=quiet)
    cluster.run(seconds)
    cluster.close()
    return directory


@pytest.fixture(scope="module")
def restarted(tmp_path_factory):
    return RestartedRun(tmp_path_factory.mktemp("run")).directory


def copy(files, directory, change=lambda line: line):
    """Add trails to a directory, as the next incarnations of their replicas."""
    directory.mkdir(exist_ok=True)
    for path in files:
        number = len(list(directory.glob(f"{path.name[:4]}.*"))) + 1
        first, *rest = map(change, sealing.lines(path))
        first = re.sub(rb'"incarnation":\d+', b'"incarnation":%d' % number, first)
        name = f"{path.name[:4]}.{number}.jsonl".replace(".1.", ".")
        sealing.write_sealed(directory / name, [first, *rest])
    return directory


def later_by(seconds):
    return lambda line: re.sub(rb'("wall":)([\d.e-]+)', lambda at: b"%s%f" % (at[1], float(at[2]) + seconds), line)


def test_rules_that_an_idle_run_does_not_exercise_are_listed_as_not_checked(tmp_path, capsys):
    assert main(["verify", str(idle(tmp_path))]) == 0
    output = capsys.readouterr().out
    main(["verify", str(tmp_path), "--json"])
    not_checked = json.loads(capsys.readouterr().out)["rules_not_checked"]
    assert re.findall(r"(?m)^  not checked  .*\[(.*)\]$", output) == not_checked
    assert set(re.findall(r"(?m)^  held  .*\[(.*)\]$", output)) == {rule.id for rule in Rule} - set(not_checked)
    assert {rule.id for rule in (*OF_REPLIES, *OF_STORAGE, Rule.SINGLE_SERVER_CHANGE)} <= set(not_checked)
    assert {"election-safety", "log-matching", "commit-by-majority"}.isdisjoint(not_checked)


def test_run_with_clients_snapshots_and_restarts_has_evidence_for_their_rules(restarted):
    assert verify(read(restarted)).unasked.isdisjoint({*OF_REPLIES, *OF_STORAGE, Rule.LEADER_COMPLETENESS})


def test_named_events_are_evidence_only_for_leaders_and_terms(tmp_path):
    examined = set(Rule) - verify(read(idle(tmp_path, quiet=NODES))).unasked
    assert examined == {Rule.ELECTION_SAFETY, Rule.LEADER_IS_VOTER, Rule.TERM_MONOTONIC}


def test_run_without_evidence_for_any_rule_is_not_cleared(tmp_path):
    assert main(["verify", str(idle(tmp_path, seconds=0.0))]) == 3


@pytest.mark.parametrize("missing", [*combinations(NODES, 1), *combinations(NODES, 2)], ids=" ".join)
def test_missing_replicas_are_named_and_raft_is_not_blamed(missing, restarted, tmp_path, capsys):
    ignored = shutil.ignore_patterns("network*", *(f"{node}*" for node in missing))
    assert main(["verify", str(shutil.copytree(restarted, tmp_path / "run", ignore=ignored))]) == 3
    output = capsys.readouterr().out
    assert f"trails are missing for {', '.join(missing)}" in output
    assert len(missing) == 1 or f"not checked  {Rule.COMMIT_BY_MAJORITY.heading}" in output


@pytest.mark.parametrize("after_s", [1, 20], ids=["at once", "afterwards"])
@pytest.mark.parametrize("quiet", [(), NODES], ids=["full", "events"])
def test_second_run_in_a_directory_is_named_and_raft_is_not_blamed(quiet, after_s, tmp_path, capsys):
    run = idle(tmp_path / "run", quiet=quiet)
    copy(idle(tmp_path / "second", seed=2, quiet=quiet).iterdir(), run, later_by(after_s))
    assert main(["verify", str(run)]) == 3
    output = capsys.readouterr().out
    assert "Verdict: the directory holds several runs" in output
    assert not re.search("BROKEN|held", output)
    assert main(["summary", str(run)]) == 0


@pytest.mark.parametrize("seed", range(2, 8))
def test_replica_of_a_simultaneous_cluster_is_named_and_raft_is_not_blamed(seed, tmp_path, capsys):
    run, other = idle(tmp_path / "run", seconds=6), idle(tmp_path / "other", seconds=6, seed=seed)
    shutil.copy(other / f"{NODES[seed % 3]}.jsonl", run)
    assert main(["verify", str(run)]) == 3
    assert "Verdict: the directory holds several runs" in capsys.readouterr().out
    assert main(["summary", str(run)]) == 0


@pytest.mark.parametrize("has_new_disks", [False, True])
def test_restart_of_all_replicas_is_another_run_only_with_new_disks(has_new_disks, restarted, tmp_path):
    def change(line):
        return later_by(20)(line.replace(b'"disk":"', b'"disk":"new') if has_new_disks else line)

    copy(restarted.glob("????.jsonl"), tmp_path)
    copy(restarted.glob("????.2.jsonl"), tmp_path, change)
    assert any(each.mixes_runs for each in read(tmp_path).problems) == has_new_disks


@pytest.mark.parametrize(("release", "code"), [("", 3), (',"release":"0.0.1"', 3), (f',"release":"{VERSION}"', 1)])
def test_virtual_trail_diverges_only_for_edited_code_of_its_own_release(release, code, restarted, tmp_path):
    def change(line):
        line = re.sub(rb'"heartbeat_ms":\d+', b'"heartbeat_ms":37', line)
        return re.sub(rb'"code":"\w+","release":"[^"]+"', b'"code":"0ld"' + release.encode(), line)

    assert main(["verify", str(copy(restarted.glob("????.jsonl"), tmp_path, change))]) == code


def test_replicas_with_the_defaults_of_this_and_an_earlier_release_are_one_run(tmp_path):
    run = idle(tmp_path / "run")
    for node, settings in zip(NODES, (SIMULATOR, SIMULATOR, replica_settings({}, 2)), strict=True):
        field = b'"settings":' + msgspec.json.encode(settings)
        copy([run / f"{node}.jsonl"], tmp_path / "mixed", partial(re.sub, rb'"settings":{[^}]*}', field))
    assert read(tmp_path / "mixed").problems == ()
