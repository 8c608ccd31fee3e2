"""Trails of releases up to 0.8.0 replay, although scans and searches have changed."""

from pathlib import Path

from actors.settings import Settings
from audit.__main__ import main
from tests.released.archives import unpack


def test_trail_with_scans_and_searches_replays_only_with_their_earlier_behaviour(tmp_path, monkeypatch):
    unpack(Path(__file__).parent / "searches_0_8_0.tar.xz", tmp_path)
    assert main(["verify", str(tmp_path / "run")]) == 0
    monkeypatch.setattr("audit.replaying.replay._settings", lambda recorded: Settings(**recorded))
    assert main(["verify", str(tmp_path / "run")]) != 0
