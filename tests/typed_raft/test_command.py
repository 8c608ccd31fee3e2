"""The `typed-raft` command: dispatch, errors and the program name."""

import runpy
import sys
from importlib import import_module
from pathlib import Path
from unittest import mock

import pytest

from typed_raft.cli import node
from typed_raft.command import SUBCOMMANDS, main
from util.exit_codes import INTERRUPTED
from util.program_name import command


def test_cli_without_a_subcommand_lists_all_subcommands(capsys: pytest.CaptureFixture[str]) -> None:
    assert main([]) == 0
    shown = capsys.readouterr().out
    assert all(f"  {each.name} " in shown and each.line in shown for each in SUBCOMMANDS)


@pytest.mark.parametrize("wrong", ["frobnicate", "", "\n"])
def test_cli_rejects_an_unknown_subcommand(capsys: pytest.CaptureFixture[str], wrong: str) -> None:
    assert main([wrong]) == 2
    assert capsys.readouterr().err == f"Unknown subcommand {wrong!a}; 'typed-raft --help' lists them.\n"


def test_module_names_the_python_that_it_needs(capsys: pytest.CaptureFixture[str]) -> None:
    with mock.patch("sys.version_info", (3, 13)), pytest.raises(SystemExit, match=r"^2$"):
        runpy.run_module("typed_raft", run_name="__main__")
    assert capsys.readouterr().err.startswith("typed-raft needs Python 3.14 or newer")


def test_cli_names_a_missing_dependency(capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(main.__globals__, "SUBCOMMANDS", (SUBCOMMANDS[0]._replace(name="x", module="nowhere"),))
    assert main(["x"]) == 2
    assert capsys.readouterr().err.startswith("typed-raft needs the package nowhere, which ")


def test_node_names_a_dependency_that_it_misses_after_its_hello(capsys, monkeypatch) -> None:
    monkeypatch.setattr(node, "signal", mock.Mock())
    monkeypatch.setattr(node, "say_hello", lambda *_, **__: None)
    monkeypatch.setattr(node, "pause_gc", lambda: None)
    monkeypatch.setattr(node, "load_module", lambda _: import_module("nowhere"))
    with pytest.raises(SystemExit, match="2"):
        node.main([])
    assert capsys.readouterr().err.startswith("typed-raft needs the package nowhere, which ")


def test_ctrl_c_while_a_subcommand_is_loaded_shows_no_traceback(
    capfd: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    (tmp_path / "interrupted.py").write_text("raise KeyboardInterrupt\n")
    monkeypatch.setitem(main.__globals__, "SUBCOMMANDS", (SUBCOMMANDS[0]._replace(name="x", module="interrupted"),))
    monkeypatch.setattr(sys, "path", [str(tmp_path), *sys.path])
    assert main(["x"]) == INTERRUPTED
    assert capfd.readouterr() == ("", "")


@pytest.mark.parametrize(
    ("started", "expected"),
    [
        ("/somewhere/bin/typed-raft", "typed-raft"),
        ("/somewhere/pytest/__main__.py", "typed-raft"),
        ("/somewhere/typed_raft/__main__.py", "python -m typed_raft"),
        ("/somewhere/simulator/__main__.py", "python -m typed_raft"),
        ("/somewhere/audit/__main__.py", "python -m typed_raft"),
    ],
)
def test_program_name_in_the_cli_help_follows_how_it_was_started(
    monkeypatch: pytest.MonkeyPatch, started: str, expected: str
) -> None:
    monkeypatch.setattr(sys, "argv", [started])
    assert command() == expected
