"""The source argument of `typed-raft import`."""

from pathlib import Path

import pytest

from protocol.net.errors import ClusterError
from typed_raft.cli import import_


@pytest.fixture(autouse=True)
def _without_a_cluster(tmp_path, monkeypatch) -> None:
    def connect(*_) -> None:
        raise ClusterError("The source was accepted.")

    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(import_, "Target", connect)


@pytest.mark.parametrize("source", ["old-host:6379", "127.0.0.1:6379/2", "[::1]:6379"])
def test_import_source_without_a_scheme_gets_a_url_hint(source, capfd) -> None:
    assert import_.main([source, "127.0.0.1:7001"]) == 2
    assert capfd.readouterr().err == f"There is no file {source}; for a running server, use redis://{source}.\n"


def test_import_accepts_a_file_named_like_an_address(capfd) -> None:
    Path("dump-12:30").touch()
    import_.main(["dump-12:30", "127.0.0.1:7001"])
    assert capfd.readouterr().err.splitlines()[1:] == ["The source was accepted."]
