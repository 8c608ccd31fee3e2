"""The trails of every release stay readable, and those of releases up to 0.9.0 keep replaying."""

import json
import re
from pathlib import Path

import pytest

from actors.settings import Settings
from audit.__main__ import main
from tests.released.archives import unpack

ARCHIVES = sorted(
    path for name in ("run", "trails", "virtual", "window") for path in Path(__file__).parent.glob(f"{name}_*.tar.xz")
)


@pytest.mark.parametrize("archive", ARCHIVES, ids=lambda archive: archive.name)
def test_trails_of_an_earlier_release_stay_readable(archive, tmp_path, capsys) -> None:
    unpack(archive, tmp_path)
    run = str(tmp_path / "run")
    for command in (["summary"], ["timeline"], ["page", "-o", str(tmp_path / "run.html")]):
        assert main([*command, run]) == 0, command
    capsys.readouterr()
    code, report = main(["verify", run, "--json"]), json.loads(capsys.readouterr().out)
    must_replay = tuple(map(int, re.findall(r"_(\d+)", archive.name))) < (0, 10) or archive.name == "run_1.tar.xz"
    assert code == (3 if "replay_not_checked" in report and not must_replay else 0)
    assert not {"election-safety", "log-matching"} & set(report["rules_not_checked"])


def test_trails_of_0_9_0_replay_only_with_their_earlier_behaviour(tmp_path, monkeypatch) -> None:
    unpack(Path(__file__).parent / "trails_0_9_0.tar.xz", tmp_path)
    monkeypatch.setattr("audit.replaying.replay._settings", lambda recorded: Settings(**recorded))
    assert main(["verify", str(tmp_path / "run")]) != 0
