"""The summary of third-party replicas: crashes, failed checks, and then the run."""

import json
from pathlib import Path

import pytest

from audit.__main__ import main
from audit.reading import directory as reading
from audit.reading.network.printed import PrintedLine
from audit.summary.tracebacks import tracebacks_in
from tests.audit.third_party_run import EXPLANATION, SECOND, staged, watched_run


@pytest.fixture
def run(tmp_path: Path) -> Path:
    watched_run(tmp_path)
    return tmp_path


def summary(capsys: pytest.CaptureFixture[str], directory: Path, code: int = 1) -> str:
    assert main(["summary", str(directory)]) == code
    return capsys.readouterr().out


def test_audit_summary_shows_crash_output_first_and_then_failed_simulator_checks(
    run: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    text = summary(capsys, run)
    order = [
        "Crash output",
        "KeyError: 'k'",
        "Failed checks",
        "WRONG  no duplicate answers: 1, allowed 0",
        EXPLANATION,
        "Wrong replies",
        f"1.004 s  0000  {SECOND}: duplicate",
        "Anomalies",
        "WRONG  0001 failed: KeyError: 'k', at 3.000 s.",
        "Leaders",
        "term 3    0000   from    -1.000 s to     5.000 s",
    ]
    places = [text.index(each) for each in order]
    assert places == sorted(places)


def test_audit_summary_counts_requests_messages_and_output_lines_of_third_party_replicas(
    run: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    lines = [line.split() for line in summary(capsys, run).splitlines()]
    assert ["0000", "1", "1", "0", "0", "1", "0"] in lines
    assert ["type", "sent", "delivered", "cut", "off"] in lines
    assert ["copy", "2", "1", "1"] in lines
    assert ["0001", "2", "3"] in lines


def test_audit_summary_json_lists_the_failed_simulator_checks(run: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["summary", str(run), "--json"]) == 1
    network = json.loads(capsys.readouterr().out)["network"]
    assert [check["name"] for check in network["broken"]] == ["no duplicate answers"]
    assert [wrong["MID"] for wrong in network["wrong"]] == [SECOND]


def test_audit_summary_of_a_passing_third_party_run_exits_with_0(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    with staged(tmp_path) as stage:
        stage.at(0.0)
        stage.network.requests_begin()
        stage.asks("0000", "M", "M")
        stage.answers("0000", "ok", "M")
    assert "Failed checks" not in summary(capsys, tmp_path, code=0)


def test_audit_gives_the_same_output_for_a_streamed_network_trail(
    run: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    def everything() -> tuple[str, str]:
        text = summary(capsys, run)
        assert main(["timeline", str(run)]) == 0
        return text, capsys.readouterr().out

    kept = everything()
    monkeypatch.setattr(reading, "KEPT_BYTES_MAX", 0)
    assert everything() == kept


PYTHON = ["Traceback (most recent call last):", '  File "a.py", line 1', "    f()", "ValueError: no"]
CHAINED = [*PYTHON, "", "During handling of the above exception, another exception occurred:", "", *PYTHON]
GO = ["panic: index out of range", "", "goroutine 1 [running]:", "main.main()", "\t/tmp/a.go:7 +0x1d"]
JAVA = ['Exception in thread "main" java.lang.NullPointerException', "\tat Raft.main(Raft.java:9)"]
C = ["raft: raft.c:12: main: Assertion `term > 0' failed."]


@pytest.mark.parametrize("printed", [PYTHON, CHAINED, GO, JAVA, C])
def test_audit_separates_a_replica_traceback_in_any_language_from_other_output(printed: list[str]) -> None:
    texts = ["all is well", *printed, "and on it goes", *printed]
    lines = [PrintedLine(number / 10, "0001", number, "err", text) for number, text in enumerate(texts, 1)]
    first, second = tracebacks_in(lines)
    assert first.lines == second.lines == tuple(line for line in printed if line)
    assert (first.place, first.at_s) == ("0001.printed.txt:2", 0.2)
