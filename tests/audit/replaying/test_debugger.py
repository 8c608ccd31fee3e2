"""`audit state --pdb`, and breakpoints in the deliveries that only set an actor up."""

import io
import sys

import pytest

from actors.consensus import Consensus
from audit.__main__ import main
from audit.reading.directory import read
from audit.reading.records import Did, Event, Took
from audit.replaying.extract import extract_range, generate_test

AT = "0000/consensus/100"


@pytest.fixture
def debug(run, monkeypatch, capsys):
    def debug(point, commands, *options):
        monkeypatch.setattr(sys, "stdin", io.StringIO(commands))
        code = main(["state", str(run.directory), "--at", point, "--pdb", *options])
        return code, "".join(capsys.readouterr())

    trace = sys.gettrace()
    yield debug
    sys.settrace(trace)


@pytest.fixture
def breakpoints(monkeypatch):
    """Put `breakpoint()` into Consensus, and return a list with an item for each time that it fires."""
    fired, handle = [], Consensus.on_receive
    monkeypatch.setattr(sys, "breakpointhook", lambda: fired.append(True))
    monkeypatch.setattr(Consensus, "on_receive", lambda *arguments: (breakpoint(), handle(*arguments)))  # noqa: T100
    return fired


def records_of(run):
    return read(run.directory).nodes[0].records


def test_debugger_stops_in_the_handler_with_the_state_before_the_delivery(run, debug):
    code, output = debug(AT, "p 'now', self._state.now\np type(message).__name__\nq\n")
    took = next(each.record for each in records_of(run) if getattr(each.record, "n", 0) == 100 and _is_consensus(each))
    assert code == 0
    assert "on_receive()" in output
    assert f"('now', {run.noted['0000', 'consensus', 99]['core']['now']})" in output
    assert f"(Pdb) '{took.type}'" in output


def _is_consensus(located):
    return isinstance(located.record, Took) and located.record.actor == "consensus"


@pytest.mark.parametrize("kind", [Took, Did, Event])
def test_place_of_any_record_selects_the_delivery_in_which_it_was_written(run, debug, kind):
    records = records_of(run)
    named = [each for each in records if isinstance(each.record, kind) and each.record.actor == "consensus"][3]
    number = sum(map(_is_consensus, records[: named.position + 1]))
    assert debug(named.place, "c\n")[1].startswith(f"0000/consensus/{number} (0000.jsonl:")


def test_breakpoint_fires_only_in_the_debugged_delivery(debug, breakpoints):
    assert debug(AT, "c\n")[0] == 0
    assert len(breakpoints) == 1


def test_breakpoint_fires_only_in_the_compared_deliveries_of_an_extracted_test(run, breakpoints):
    source = generate_test(extract_range(read(run.directory).nodes[0], "consensus", 98, 100))
    breakpoints.clear()
    names = {}
    exec(source, names)
    next(test for name, test in names.items() if name.startswith("test_"))()
    assert len(breakpoints) == 3


def test_exception_in_the_handler_opens_the_post_mortem_debugger(debug):
    code, output = debug(AT, "self._state.__dict__.clear()\nc\np 6 * 7\nq\n")
    assert code == 1
    assert "(Pdb) 42" in output.partition("consensus fails at 0000.jsonl:")[2]


def test_exception_in_an_earlier_delivery_is_debugged_in_the_frame_that_raised_it(debug, monkeypatch):
    monkeypatch.setattr(Consensus, "on_receive", lambda _self, _message, divisor=0: 1 / divisor)
    code, output = debug(AT, "p 'divisor', divisor\nq\n")
    assert code == 1
    assert "('divisor', 0)" in output


@pytest.mark.parametrize(
    ("point", "options", "message"),
    [
        ("1.5", (), "--pdb needs one delivery"),
        ("end", (), "--pdb needs one delivery"),
        ("0000.jsonl:1", (), "belongs to no delivery"),
        ("0000/consensus/999999", (), "There is no record"),
        (AT, ("--json",), "cannot be combined with --json"),
    ],
)
def test_debugger_needs_one_delivery(debug, point, options, message):
    code, output = debug(point, "", *options)
    assert code == 2
    assert message in output
