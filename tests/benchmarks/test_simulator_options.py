"""The command line: what may be asked for, and how it is refused."""

from __future__ import annotations

from pathlib import Path

import pytest

from benchmarks.support.simulator_families import PARTS
from benchmarks.support.simulator_options import parse


def test_benchmark_measures_all_parts_by_default() -> None:
    options = parse([], "")
    assert (options.rounds, options.failovers, options.only) == (3, 10, PARTS)
    assert (options.seconds, options.json) == (None, None)


def test_benchmark_options_select_parts_duration_and_output_file(tmp_path: Path) -> None:
    words = ["--only", "size,messages", "--seconds", "5", "--rounds", "1", "--json", str(tmp_path / "out.json")]
    options = parse(words, "")
    assert (options.only, options.seconds, options.rounds) == (("messages", "size"), 5, 1)
    assert options.json == tmp_path / "out.json"


@pytest.mark.parametrize(
    ("words", "complaint"),
    [
        (["--only", "messages,speed"], "'speed' is not one of messages, latency, loss, failover, follower, size"),
        (["--rounds", "0"], "'0' must be an integer of at least 1"),
        (["--failovers", "many"], "'many' must be an integer of at least 1"),
        (["--seconds", "4"], "'4' must be an integer of at least 5"),
        (["--json", "/nowhere/out.json"], "'/nowhere/out.json' must be a file in a directory that exists"),
    ],
)
def test_invalid_benchmark_option_exits_with_2_and_a_reason(
    words: list[str], complaint: str, capsys: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(SystemExit) as ended:
        parse(words, "")
    assert ended.value.code == 2
    assert complaint in capsys.readouterr().err
