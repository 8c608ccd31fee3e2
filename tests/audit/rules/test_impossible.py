"""A message that is dropped as impossible blames neither side alone, and `audit verify` sees it in the trail."""

import json

from actors.consensus.core import Core
from audit.__main__ import main
from node_process.notices import Notices
from simulator.explain.conclusion import append_verdict
from simulator.scenarios.config import Config
from simulator.scenarios.events import KillLeader
from simulator.virtual import simulate


def test_follower_that_keeps_its_old_leader_is_named_beside_the_sender(tmp_path, monkeypatch, capsys):
    begin_term = Core.begin_term

    def keep_leader(core, term, *, voted_for):
        begin_term(core, term, voted_for=voted_for)
        if term > 1 and voted_for is None:
            core.leader = core.me

    monkeypatch.setattr(Core, "begin_term", keep_leader)
    paper, kill = {"RAFT_PROFILE": "paper"}, (KillLeader(time=1),)
    config = Config(lifetime=4, replicas=3, requests=10, mix=0, environment=paper, extra_events=kill)
    result = simulate(config, 1, trails=tmp_path)
    receiver, _, _, _, sender = result.findings[0].sentence.partition(":")[0].split()
    both = f"Either {sender} sent a wrong message, or the state of {receiver} is wrong"
    assert "in its sender or its receiver" in str(result.findings[0])

    main(["verify", str(tmp_path), "--json"])  # without the simulator's verdict, the message may have been forged
    report = json.loads(capsys.readouterr().out)
    assert any(both in each for each in report["remarks"])
    assert "confirmed" not in report

    append_verdict(result.report.checks, (), tmp_path)
    assert main(["verify", str(tmp_path)]) == 1
    out = capsys.readouterr().out
    assert f"BROKEN  [no-impossible-messages] 1 message dropped as impossible, first at {receiver}.jsonl:" in out
    assert "neither confirm" not in out


def test_line_on_stderr_names_both_sides():
    event = {"event": "message.impossible", "node": "0001", "type": "append", "peer": "0002", "reason": "term 9"}
    Notices((lines := []).append).note(event)
    assert "The mistake may be the sender's, or this replica's" in lines[0]
