"""The layout of an explanation in the report."""

from dataclasses import replace

from simulator.report.explanation import Explanation
from simulator.report.text import full_text
from tests.simulator.stage import config, play


def test_simulator_diagnosis_is_printed_below_its_check_with_a_time_column() -> None:
    events = ("   4.120  0003 answers client 0018", " " * 10 + "and so on " * 20)
    told = Explanation(check="puts answered", events=events, guess="it is wrong " * 20)
    report = replace(play(config()), explanations=(told,))
    lines = full_text(report).splitlines()
    begin = next(number for number, line in enumerate(lines) if "puts answered:" in line) + 1
    end = next(number for number, line in enumerate(lines) if "clients had keys to read:" in line)
    shown = lines[begin:end]
    assert shown[0] == " " * 13 + "4.120  0003 answers client 0018"
    assert len(shown) == 1 + 2 + 3
    assert all(line.startswith(" " * 20) and line[20] != " " for line in shown[1:])
    assert max(map(len, shown)) <= 120
    assert shown[3].strip().startswith("Hint: it is wrong")
