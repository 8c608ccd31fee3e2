"""`typed-raft`: its subcommands, what it refuses, and what commands are called in its texts."""

import sys
from pathlib import Path

import pytest

from typed_raft import HOUSE
from typed_raft.command import SUBCOMMANDS, main
from util.exit_codes import INTERRUPTED
from util.program_name import as_typed

TEXT = "python -m simulator --list, python -m simulator explore, python -m audit verify (docs/trail.md), my/docs/x.md"


def test_without_a_subcommand_all_are_listed(capsys: pytest.CaptureFixture[str]) -> None:
    assert main([]) == 0
    shown = capsys.readouterr().out
    assert all(f"  {each.name} " in shown and each.line in shown for each in SUBCOMMANDS)


@pytest.mark.parametrize("wrong", ["simulat", "--verbose", "", "\n"])
def test_what_is_no_subcommand_is_refused_in_a_sentence(capsys: pytest.CaptureFixture[str], wrong: str) -> None:
    assert main([wrong]) == 2
    assert capsys.readouterr().err == f"{wrong!a} is no subcommand of typed-raft; 'typed-raft --help' lists them.\n"


def test_a_package_that_is_missing_is_named(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("typed_raft.command.SUBCOMMANDS", (SUBCOMMANDS[0]._replace(name="x", module="nowhere"),))
    monkeypatch.setattr(sys, "path", sys.path[:])
    assert main(["x"]) == 2
    assert capsys.readouterr().err.startswith("typed-raft needs the package nowhere, which ")


def test_ctrl_c_while_a_subcommand_is_loaded_shows_no_traceback(
    capfd: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    (tmp_path / "interrupted.py").write_text("raise KeyboardInterrupt\n")
    monkeypatch.setattr("typed_raft.command.SUBCOMMANDS", (SUBCOMMANDS[0]._replace(name="x", module="interrupted"),))
    monkeypatch.setattr(sys, "path", [str(tmp_path), *sys.path])
    assert main(["x"]) == INTERRUPTED
    assert capfd.readouterr() == ("", "")


@pytest.mark.parametrize(
    ("started", "one"),
    [("/somewhere/bin/typed-raft", "typed-raft"), ("/somewhere/typed_raft/__main__.py", "python -m typed_raft")],
)
def test_commands_are_named_as_they_were_typed(monkeypatch: pytest.MonkeyPatch, started: str, one: str) -> None:
    monkeypatch.setattr(sys, "argv", [started])
    assert as_typed(TEXT) == (
        f"{one} simulate --list, {one} explore, {one} audit verify ({HOUSE}/docs/trail.md), my/docs/x.md"
    )


def test_in_a_checkout_texts_stay_as_they_are(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "argv", ["/somewhere/simulator/__main__.py"])
    assert as_typed(TEXT) == TEXT
