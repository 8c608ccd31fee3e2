"""A command that runs this project's replica inside another checkout says that edits there have no effect."""

import json

import pytest

from typed_raft.command import main
from util.installation import ROOT, warn_of_other_checkout


@pytest.fixture
def checkout(tmp_path, monkeypatch):
    (tmp_path / "actors" / "consensus").mkdir(parents=True)
    (tmp_path / "actors" / "consensus" / "actor.py").touch()
    (tmp_path / "small.json").write_text(json.dumps({"lifetime": 5, "replicas": 3, "requests": 5, "mix": 0}))
    (tmp_path / "commands").write_text("status\n")
    monkeypatch.chdir(tmp_path / "actors")
    return tmp_path.resolve()


@pytest.mark.parametrize(
    "command",
    [
        "simulate ../small.json --virtual",
        "shrink ../small.json --seed 1",
        "play ../commands",
        "audit verify .",
        "audit state . --at 0000/consensus/2 --pdb",
        "audit diff . --at 0 --to 2",
        "audit extract . --node 0000 --actor consensus",
    ],
)
def test_command_names_both_folders(command, checkout, capsys):
    main(command.split())
    assert f"runs the code in {ROOT}, so edits in the checkout {checkout} have" in capsys.readouterr().err


@pytest.mark.usefixtures("checkout")
def test_command_that_runs_no_replica_does_not_warn(capsys):
    assert (main(["simulate", "--list"]), capsys.readouterr().err) == (0, "")


def test_there_is_no_warning_in_the_running_checkout_or_outside_any(tmp_path, monkeypatch, capsys):
    for folder in ROOT / "docs", tmp_path:
        monkeypatch.chdir(folder)
        warn_of_other_checkout()
    assert capsys.readouterr().err == ""
