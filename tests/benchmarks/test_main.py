"""`python -m benchmarks`: the listing, the dispatch by name, and the `make bench-NAME` pattern rule."""

import subprocess
import sys

import pytest

from benchmarks.__main__ import NAMES, main
from benchmarks.support.nodes import ROOT

HELPER_PROGRAMS = set()


@pytest.fixture(autouse=True)
def own_argv(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "argv", ["benchmarks"])


@pytest.mark.parametrize("arguments", [[], ["--help"], ["-h"]])
def test_benchmark_listing_has_every_benchmark_module(arguments: list[str], capsys: pytest.CaptureFixture[str]) -> None:
    assert main(arguments) == 0
    listed = [line.split()[0] for line in capsys.readouterr().out.splitlines() if line.startswith("  ")]
    modules = {path.stem for path in (ROOT / "benchmarks").glob("[a-z]*.py")} - HELPER_PROGRAMS
    assert sorted(name.replace("-", "_") for name in listed) == sorted(modules)


@pytest.mark.filterwarnings("ignore:.*found in sys.modules:RuntimeWarning")  # other tests import these modules
@pytest.mark.parametrize("name", [*NAMES, "cluster_kills"])
def test_command_line_options_are_passed_to_the_named_benchmark(name: str, capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit) as ended:
        main([name, "--help"])
    assert ended.value.code == 0
    assert capsys.readouterr().out.startswith(f"usage: python -m benchmarks {name.replace('_', '-')} ")


def test_unknown_benchmark_is_an_error_with_a_suggestion(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["sesions"]) == 2
    assert "Unknown benchmark 'sesions'. Did you mean 'sessions'?" in capsys.readouterr().err


@pytest.mark.processes
def test_make_bench_target_runs_the_benchmark_of_that_name() -> None:
    command = ["make", "--dry-run", "-o", "environment", "bench-cluster-kills"]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True)
    assert " -m benchmarks cluster-kills\n" in done.stdout
