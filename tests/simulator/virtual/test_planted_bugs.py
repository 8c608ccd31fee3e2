"""The first finding of a run names the wrong step itself, not a later consequence."""

import json
import re

from actors.consensus.paper.term_map import TermMap
from audit.__main__ import main
from audit.rules.invariants import Rule
from messages.wire import AppendEntries
from simulator.explain.conclusion import append_verdict
from simulator.scenarios.loading import parse
from simulator.virtual import simulate
from simulator.virtual.factory import HONEST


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


def test_append_that_the_socket_reader_drops_as_impossible_is_reported_with_its_sender(tmp_path, monkeypatch, capsys):
    initialize, senders = AppendEntries.__init__, []

    def with_wrong_term(message, **fields):
        if fields["prev_log_index"] > 3:
            senders.append(fields["src"])
            fields["prev_log_term"] = 0
        initialize(message, **fields)

    monkeypatch.setattr(AppendEntries, "__init__", with_wrong_term)
    result = simulate(scenario(lifetime=5), 1, trails=tmp_path)
    told = f"drops append of {senders[0]} as impossible: term 0 at index"
    assert result.findings[0].rule == HONEST
    assert told in result.findings[0].sentence
    append_verdict(result.report.checks, (), tmp_path)
    assert main(["verify", str(tmp_path)]) == 1
    assert re.search(rf"BROKEN  \[no-impossible-messages\] .*{told}", capsys.readouterr().out)
