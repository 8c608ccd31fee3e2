"""`python -m benchmarks` and `python -m tests.campaigns`: the listings, the dispatch by name, and the exit codes."""

import re
import subprocess
import sys
import tempfile
from contextlib import nullcontext, suppress
from types import ModuleType

import pytest

from benchmarks import __main__ as benchmarks
from tests.campaigns import __main__ as campaigns
from tests.harness import evidence, load, runner
from tests.harness.nodes import ROOT, Nodes, until

PROGRAMS = {"benchmarks": benchmarks, "tests.campaigns": campaigns}
NAMES = [
    *(("benchmarks", name) for name in benchmarks.BENCHMARKS),
    *(("tests.campaigns", name) for name in campaigns.CAMPAIGNS),
]


@pytest.mark.parametrize("package", PROGRAMS)
def test_listing_has_every_module(package, capsys) -> None:
    assert PROGRAMS[package].main([]) == 0
    listed = {line.split()[0].replace("-", "_") for line in capsys.readouterr().out.splitlines() if line[:2] == "  "}
    modules = {path.stem for path in (ROOT / package.replace(".", "/")).glob("[a-z]*.py")}
    assert listed == {name for name in modules if not name.startswith("test_")}


@pytest.mark.parametrize(("package", "name"), NAMES)
def test_every_listed_module_prints_its_help(package, name, capsys) -> None:
    with pytest.raises(SystemExit) as ended:
        PROGRAMS[package].main([name, "--help"])
    assert ended.value.code == 0
    assert capsys.readouterr().out.startswith(f"usage: python -m {package} {name} ")


def test_unknown_name_is_an_error_with_a_suggestion(capsys) -> None:
    assert benchmarks.main(["sesions"]) == 2
    assert "Unknown name 'sesions'. Did you mean 'sessions'?" in capsys.readouterr().err


@pytest.fixture
def run_example(monkeypatch):
    def run(options, directory):
        runner.require(*options.programs)
        (directory / "file").touch()
        return ["wrong"] * options.failures

    def add_options(parser):
        parser.number("--failures", 0, "number of failures", least=0)
        parser.add_argument("programs", nargs="*")

    module = ModuleType("tests.example")
    vars(module).update(run=run, add_options=add_options)
    monkeypatch.setitem(sys.modules, module.__name__, module)
    return lambda *words: runner.main("tests", {"example": runner.Entry("", "")}, "", ["example", *words])


@pytest.mark.parametrize(
    ("words", "code", "text"),
    [((), 0, "Passed."), (("--failures", "1"), 1, "FAILED: wrong"), (("no-such-program",), 3, "no-such-program")],
)
def test_exit_code_distinguishes_success_failure_and_a_missing_program(run_example, words, code, text, capsys) -> None:
    assert run_example(*words) == code
    assert text in "".join(capsys.readouterr())


def test_number_out_of_range_and_an_existing_directory_to_keep_are_refused(run_example, tmp_path) -> None:
    assert run_example("--keep", str(tmp_path / "kept")) == 0
    assert (tmp_path / "kept" / "file").exists()
    for words in (("--keep", str(tmp_path / "kept")), ("--failures", "-1")):
        with pytest.raises(SystemExit, match="2"):
            run_example(*words)


def slow_request(monkeypatch) -> list[str]:
    for module in (evidence, load):
        monkeypatch.setattr(module, "LONG_WAIT_S", 0.0)
    clients = load.Load(pause_s=0.01)
    samples = clients.add(nullcontext, lambda _: None)
    with clients:
        until(lambda: samples)
    return []


@pytest.mark.parametrize(
    ("outcome", "text"),
    [(lambda _: [], None), (lambda _: ["wrong"], "wrong"), (lambda _: 1 / 0, "ZeroDivision"), (slow_request, "waited")],
    ids=["success", "failure", "exception", "long wait"],
)
def test_logs_and_trails_outlast_a_run_with_a_failure_or_a_long_wait(
    run_example, outcome, text, tmp_path, monkeypatch, capsys
) -> None:
    def run(options, directory):
        for name in ("proxy.log", "node1.log", "node1/trail/0001.jsonl", "node1/data", "other/node1/trail/0001.jsonl"):
            (directory / name).parent.mkdir(parents=True, exist_ok=True)
            (directory / name).touch()
        evidence.EVIDENCE.note("a fault")
        return outcome(monkeypatch)

    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    sys.modules["tests.example"].run = run
    with suppress(ZeroDivisionError):
        run_example()
    if text is None:
        assert list(tmp_path.iterdir()) == []
        return
    (folder,) = tmp_path.glob("*/end")
    assert str(folder) in capsys.readouterr().out
    kept = {str(path.relative_to(folder)) for path in folder.rglob("*") if path.is_file()}
    assert kept == {"times.txt", "proxy.log", "node1.log", "trails/0001.jsonl", "other/trails/0001.jsonl"}
    assert re.search(rf"{text}.*\dZ a fault\n", (folder / "times.txt").read_text(), re.DOTALL)


@pytest.mark.processes
@pytest.mark.parametrize("is_restarted", [False, True])
def test_run_fails_if_a_node_has_crashed(run_example, is_restarted, tmp_path, monkeypatch, capsys) -> None:
    def run(options, directory):
        nodes = Nodes(directory, size=1)
        for program in ("echo broken; exit 7", "exit 0")[: 1 + is_restarted]:
            nodes.all[0].program = ("sh", "-c", program)
            nodes.all[0].start()
            nodes.all[0].wait()
        nodes.__exit__(None)
        return ()

    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    sys.modules["tests.example"].run = run
    assert run_example() == 1
    assert re.search(r"FAILED: node1 had exited with 7 .*\nbroken\n", capsys.readouterr().out)


@pytest.mark.parametrize(("code", "result"), [(0, 0), (runner.MISSING, 0), (1, 1), (-9, 1)])
def test_run_of_all_campaigns_fails_if_one_fails_but_not_if_one_is_skipped(code, result, monkeypatch) -> None:
    codes = iter([code])
    monkeypatch.setattr(campaigns, "_run_in_process", lambda _: next(codes, 0))
    assert campaigns.main(["all"]) == result


@pytest.mark.processes
def test_make_bench_target_runs_the_benchmark_of_that_name() -> None:
    command = ["make", "--dry-run", "-o", "environment", "bench-sessions"]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True)
    assert " -m benchmarks sessions\n" in done.stdout


def test_docs_name_only_benchmarks_and_campaigns_that_exist() -> None:
    pages = [ROOT / "README.md", ROOT / "CONTRIBUTING.md", ROOT / "benchmarks/README.md", *ROOT.glob("docs/*.md")]
    text = "\n".join(page.read_text("utf-8") for page in pages).replace("make bench-", "-m benchmarks ")
    named = set(re.findall(r"-m (benchmarks|tests\.campaigns)\s([a-z][a-z-]*)", text))
    assert named
    assert named <= {*NAMES, ("tests.campaigns", "all")}
