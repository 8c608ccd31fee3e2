"""`audit verify` does not clear a rule that the simulator found broken, and does not repeat itself."""

from actors.consensus.log import Log
from audit.__main__ import main
from audit.rules.invariants import Rule
from simulator.explain.conclusion import append_verdict
from simulator.report.verdict import Check
from simulator.scenarios.config import Config
from simulator.scenarios.events import PartEnd, PartLeader
from simulator.virtual import simulate


def test_ok_for_an_entry_that_a_wrong_truncation_kept_is_a_violation(tmp_path, monkeypatch, capsys):
    truncate = Log.truncate

    def keep_one_more(log, after):
        kept = log._uncommitted[: after - log.commit_index + 1]
        truncate(log, after)
        log._uncommitted[:] = kept

    monkeypatch.setattr(Log, "truncate", keep_one_more)
    config = Config(lifetime=5, replicas=3, requests=60, mix=0, extra_events=(PartLeader(time=1), PartEnd(time=4)))
    assert Rule.OK_MEANS_COMMITTED in {each.rule for each in simulate(config, 1, trails=tmp_path).findings}
    assert main(["verify", str(tmp_path)]) == 1
    output = capsys.readouterr().out
    assert f"BROKEN  {Rule.OK_MEANS_COMMITTED.heading}" in output
    assert output.count(f"BROKEN  {Rule.STATE_MACHINE_SAFETY.heading}") == 3
    assert "and more of [state-machine-safety]" in output


def test_rule_that_only_the_simulator_found_broken_is_listed_as_not_checked(tmp_path, capsys):
    simulate(Config(lifetime=1, replicas=3, requests=5, mix=0), 1, trails=tmp_path)
    append_verdict([Check(name="rules", held=False, detail=f"{Rule.ONE_VOTE.heading}: twice")], (), tmp_path)
    assert main(["verify", str(tmp_path)]) == 3
    assert f"not checked  {Rule.ONE_VOTE.heading}" in capsys.readouterr().out
