"""The first finding of a run names the wrong step itself, not a later consequence."""

import json
import re

from actors.consensus.paper.term_map import TermMap
from audit.__main__ import main
from audit.rules.invariants import Rule
from simulator.scenarios.loading import parse
from simulator.virtual import simulate


def scenario(*events, **fields):
    config = {"replicas": 5, "requests": 60, "mix": 0, "durable": True, "extra_events": events, **fields}
    return parse(json.dumps(config).encode(), "planted").config


def restart(replica, time, **fields):
    return {"type": "restart", "replica": replica, "time": time, **fields}


def test_or_in_the_comparison_of_logs_is_reported_at_the_vote(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(
        TermMap, "is_not_ahead_of", lambda own, index, term: term >= own.last_term or index >= own.last_index
    )
    events = restart("follower", 1, after_s=2), restart("follower", 1.1, after_s=1.9), restart("leader", 2.9, after_s=2)
    config = scenario(*events, lifetime=8, environment={"RAFT_PROFILE": "paper"})
    seed = next(seed for seed in range(20) if simulate(config, seed).findings)
    first = simulate(config, seed, trails=tmp_path).findings[0]
    assert first.rule == Rule.ELECTION_RESTRICTION
    vote = re.match(r"\w+ votes for \w+ in term \d+, but its own log ends at [^(]*", first.sentence)
    assert main(["verify", str(tmp_path)]) == 1
    assert vote[0] in " ".join(capsys.readouterr().out.split())
