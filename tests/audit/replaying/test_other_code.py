"""Every command that replays names the first delivery that edited code handles differently."""

import io
import json
import sys
from dataclasses import replace
from random import Random

import pytest

from audit.__main__ import main
from audit.reading.directory import read
from audit.reading.records import Took
from audit.replaying.comparison import first_divergence
from audit.replaying.replay import Replay, SentMessage
from tests.sizes import sized

COMMANDS = [
    "state --node 0000 --at 0000/consensus/{n}",
    "state --node 0000 --at 0000/consensus/{n} --json",
    "state --at 0000/consensus/{n} --pdb",
    "diff --node 0000 --at 0000/consensus/{n} --to 0000/consensus/1",
    "extract --node 0000 --actor consensus --to {n} -o -",
]
EXTRA = SentMessage(to="log_store", type="Flush", message=b"{}")


def edit(monkeypatch, change):
    deliver = Replay.deliver
    monkeypatch.setattr(Replay, "deliver", lambda self, took, **how: change(took, deliver(self, took, **how)))


@pytest.mark.parametrize("command", COMMANDS)
def test_divergence_is_named_from_the_delivery_that_causes_it(run, command, monkeypatch, capsys):
    edit(monkeypatch, lambda took, done: (*done, EXTRA) if (took.actor, took.n) == ("consensus", 20) else done)
    monkeypatch.setattr("pdb.Pdb.runcall", lambda _, handler, message: handler(message))
    monkeypatch.setattr(sys, "stdin", io.StringIO())
    for n in (19, 20):
        assert main([*command.format(n=n).split(), str(run.directory)]) == 0
        output = capsys.readouterr()
        assert ("DIVERGED" in "".join(output)) == ("consensus of 0000, delivery 20 " in "".join(output)) == (n == 20)
        if n == 20:
            assert ("expects the recorded" if "extract" in command else "not what happened") in "".join(output)
        assert "--json" not in command or json.loads(output.out)


@pytest.mark.parametrize(("fault", "deliveries"), [("none", 40), ("output", 40), ("exception", 20)])
def test_state_makes_each_delivery_once_also_after_a_divergence(run, fault, deliveries, monkeypatch, capsys):
    calls = []

    def change(took, done):
        if took.actor != "consensus":
            return done
        calls.append(took.n)
        print(f"handled {took.n}")
        if (fault, took.n) == ("exception", 20):
            raise KeyError
        return (*done, EXTRA) if (fault, took.n) == ("output", 20) else done

    edit(monkeypatch, change)
    assert main(["state", str(run.directory), "--node", "0000", "--at", "0000/consensus/40"]) == (fault == "exception")
    printed = [line for line in capsys.readouterr().out.splitlines() if line.startswith("handled ")]
    assert printed == [f"handled {n + 1}" for n in range(deliveries)]
    assert fault != "none" or len(calls) == deliveries


def test_other_code_is_named_even_if_its_output_is_the_same(run, monkeypatch, capsys):
    monkeypatch.setattr("audit.replaying.releases.source_digest", lambda: "edited")
    assert main(["state", str(run.directory), "--node", "0000", "--at", "0000/consensus/5"]) == 0
    assert "recorded by different code" in capsys.readouterr().out


@pytest.mark.parametrize("seed", range(sized(20)))
def test_earliest_of_several_divergences_is_found_whichever_shows_first(run, seed, monkeypatch):
    trail, random, changed = read(run.directory).nodes[0], Random(seed), set()
    trail = replace(trail, records=trail.records[:2000])
    start = random.randrange(300)
    assert first_divergence(trail, start) is None
    places = {id(each.record): each.position for each in trail.records if isinstance(each.record, Took)}

    def drop_last_output(took, done):
        if done and places[id(took)] >= start:
            changed.add(places[id(took)])
            return done[:-1]
        return done

    edit(monkeypatch, drop_last_output)
    assert first_divergence(trail, 1000).blamed.position == min(changed)
    assert first_divergence(trail, min(changed)) is None
