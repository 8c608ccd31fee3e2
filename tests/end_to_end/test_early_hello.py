"""A replica in memory says hello once, before its slow imports, and counts its wait for the peers from then."""

import json
import signal

import pytest

from node_process.link import OVERLAP_MAX_S, Link
from tests.end_to_end.launch import GENEROUS_S, PATIENT, PLAIN, Launched, said

pytestmark = pytest.mark.processes


def with_module(directory, name, source):
    """Return the environment in which `source` replaces the library `name`."""
    (directory / "site").mkdir()
    (directory / "site" / f"{name}.py").write_text(source)
    return {"PYTHONPATH": f"{directory / 'site'}:{PLAIN['PYTHONPATH']}"}


@pytest.mark.parametrize("how", [signal.SIGTERM, signal.SIGINT])
@pytest.mark.parametrize("library", ["structlog", "pykka"])
def test_replica_says_hello_and_stops_on_a_signal_while_an_import_hangs(library, how, tmp_path):
    with Launched(tmp_path, with_module(tmp_path, library, f"import time; time.sleep({2 * GENEROUS_S})")) as replica:
        assert said(replica.receive())["type"] == "hello"
        assert (replica.end(how)[0], replica.complaints()) == (0, "")


def test_trail_shows_the_only_hello_and_the_start_has_its_time(tmp_path):
    with Launched(tmp_path, PATIENT) as replica:
        replica.receive()
        replica.send_pre_vote()  # it waits in the socket
        assert json.loads(replica.receive())["type"] == "pre_vote_reply"
        replica.end(signal.SIGTERM)
    opened, *records = replica.trail()
    (start,) = (each for each in records if each.get("type") == "Start")
    assert start["message"]["at"] < max(opened["at"], start["at"] - OVERLAP_MAX_S)
    assert [each["value"]["type"] for each in records if each.get("call") == "send"] == ["hello", "pre_vote_reply"]


@pytest.mark.parametrize(("loaded_at", "since"), [(10.5, 10.0), (12.0, 10.0), (15.0, 13.0)])
def test_slow_imports_do_not_use_up_the_wait_for_a_late_peer(loaded_at, since, monkeypatch):
    monkeypatch.setattr("node_process.link.now", lambda: loaded_at)
    assert Link(bound=None, hello_sent_at=10.0).silent_since() == since


@pytest.mark.parametrize("environment", [{"RAFT_HEARTBEAT_MS": "soon"}, {"RAFT_LOG": "all"}, {"RAFT_DATA": "file"}])
def test_replica_that_refuses_to_start_says_no_hello(environment, tmp_path):
    (tmp_path / "file").touch()
    with Launched(tmp_path, environment) as replica:
        assert replica.exit_code() == 2
        replica.network.setblocking(False)
        with pytest.raises(BlockingIOError):
            replica.receive()
