"""A user's machine in `audit`: its crashes, the replay of edited code, and its requests in the timeline."""

import io
import re
import runpy
import sys

import pytest

from actors.machine_state import MachineState
from actors.machines.machine import machine_of
from actors.snapshots.records import Image, piece_name
from audit.__main__ import main
from audit.replaying.machines import ReplayedMachine
from tests.audit.machine_run import CRASH_LINE, SOURCE, machine_with
from tests.machines.bank import Bank

PRINTING = SOURCE.replace("        return self.owner", "        print('acquired')\n        return self.owner")
FIXED = SOURCE.replace("del doors.owners[self.door]", "doors.owners.pop(self.door, None)")
COUNTING = SOURCE.replace("        return self.owner", "        doors.released += 7\n        return self.owner")
ANSWERING = SOURCE.replace("has it", "owns it")


@pytest.fixture
def audit(doors, tmp_path_factory, monkeypatch, capsys):
    def audit(command, *options, source=SOURCE, typed=""):
        monkeypatch.setattr(sys, "stdin", io.StringIO(typed))
        with machine_with(source, tmp_path_factory.mktemp("edited") / "app"):
            return main([command, doors.trail, *options]), capsys.readouterr().out

    trace = sys.gettrace()
    yield audit
    sys.settrace(trace)


def crash_record(audit):
    return audit("timeline", "--kind", "machine.failed", "--places")[1].split()[0]


@pytest.mark.parametrize("command", ["summary", "verify"])
def test_crash_is_named_with_its_line_also_without_the_code(doors, command, monkeypatch, capsys):
    monkeypatch.delenv("RAFT_MACHINE", raising=False)
    assert main([command, doors.trail]) == 1
    assert f"`Release door=Gate` crashed at {doors.source}:{CRASH_LINE}: KeyError('Gate')" in capsys.readouterr().out


def test_command_that_the_summary_suggests_stops_at_the_crash(audit):
    suggested = re.search("To stop there: audit (.*)", audit("summary")[1])[1]
    code, printed = audit(*suggested.split(), typed="p self, doors.released\nq\n")
    assert code == 0
    assert f"türen.py({CRASH_LINE})apply()" in printed
    assert "(Release(door='Gate'), 1)" in printed


def test_debugger_continues_from_the_start_of_a_delivery_to_its_crash(audit):
    delivery = audit("timeline", "--kind", "Apply", "--places")[1].splitlines()[-1].split()[1]
    printed = audit("state", "--at", delivery, "--pdb", typed="c\nq\n")[1]
    assert printed.index("on_receive()") < printed.index(f"türen.py({CRASH_LINE})apply()")


def test_fix_shows_in_the_debugger_and_as_the_first_divergence(audit):
    assert "`Release door=Gate` does not crash" in audit("state", "--at", crash_record(audit), "--pdb", source=FIXED)[1]
    assert "  replayed  `Release door=Gate` does not crash" in audit("verify", source=FIXED)[1]


def test_edit_without_an_effect_replays_to_the_end(audit):
    printed = audit("verify", source=PRINTING)[1]
    assert (printed.count("all match the trail"), printed.count("acquired\n")) == (5, 5)
    assert "different code version" in printed
    assert re.search(r"held .*\[linearizable", printed)
    code, printed = audit("state", "--at", crash_record(audit), "--actor", "state_machine", source=PRINTING)
    assert code == 0
    assert '"owners":{"Tür":"Zoë"}' in printed
    assert "recorded by different code" in printed


def test_edit_that_changes_only_the_state_diverges_on_every_replica_and_breaks_no_rule(audit):
    printed = audit("verify", source=COUNTING)[1]
    assert printed.count("DIVERGED") == 5
    assert re.search(r"replayed  after entry 2, .* is Doors\(owners={'Tür': 'Zoë'}, released=7\)", printed)
    assert "BROKEN" not in printed
    assert "Linearizability was not checked: the machine has been edited" in printed
    printed = audit("state", "--at", crash_record(audit), "--actor", "state_machine", source=COUNTING)[1]
    assert "replay DIVERGED" in printed
    assert '"released":8' in printed


def test_edit_that_changes_a_reply_shows_both_replies(audit):
    assert re.search("recorded  .*Zoë has it.*\n  replayed  .*Zoë owns it", audit("verify", source=ANSWERING)[1])


def test_extracted_test_runs_the_edited_code(audit, tmp_path):
    test = tmp_path / "test_extracted.py"
    assert audit("extract", "--node", "0000", "--actor", "state_machine", "-o", str(test))[0] == 0
    with machine_with(PRINTING, tmp_path / "printing"):
        runpy.run_path(str(test), run_name="__main__")
    with machine_with(ANSWERING, tmp_path / "answering"), pytest.raises(AssertionError, match="delivery"):
        runpy.run_path(str(test), run_name="__main__")


def test_timeline_quotes_requests_and_outcomes(audit):
    assert "Acquire door=Tür owner=Zoë ←" in audit("timeline", "--kind", "command")[1]
    replies = audit("timeline", "--kind", "ok", "--actor", "state_machine")[1]
    assert re.findall(r"sends ok +\S+ (.*) →", replies) == ['result "Zoë"', "refused: Zoë has it", 'result "Zoë"']


def test_timeline_follows_a_redirected_request_of_play_to_its_result(audit):
    first = re.search(r"sends redirect +(\S+)", audit("timeline", "--kind", "redirect")[1])[1]
    assert 'result "Zoë"' in audit("timeline", "--mid", first)[1]


def test_debugger_stops_at_a_breakpoint_in_the_machine_and_quitting_there_is_no_crash(audit):
    delivery = audit("timeline", "--kind", "Apply", "--places")[1].splitlines()[-1].split()[1]
    typed = f"tbreak türen.py:{CRASH_LINE - 1}\nc\np self, doors.released\nq\n"
    code, printed = audit("state", "--at", delivery, "--pdb", typed=typed)
    assert "(Release(door='Gate'), 0)" in printed
    assert (code, "crashed" in printed) == (0, False)


def test_edited_code_loads_and_writes_snapshots_with_the_recorded_digest():
    machine = ReplayedMachine(machine_of(Bank), "recorded")
    records = dict(MachineState(machine, 0, Image()).take_changes())
    assert records[piece_name(0)] == "recorded"
    assert MachineState(machine, 1, Image(records.items())).value == Bank()
