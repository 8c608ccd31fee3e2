"""`node.py` answers a request whose meaning is clear, and prints each other kind of mistake once."""

import json
import time
from itertools import count

import pytest

from actors.socket_reader import SocketReader
from audit.__main__ import main
from messages.socket_reader import Datagrams
from node_process.notices import Notices
from tests.actors.probes import Probe
from tests.end_to_end import small_hub
from tests.end_to_end.launch import GENEROUS_S
from trail import audit_log

IDS = ("0000", "0001", "0002")
PUT = {"src": "0015", "dst": "0000", "leader": "FFFF", "type": "put", "MID": "m", "key": "k", "value": "v"}
UNCLEAR = [
    ({"src": "client"}, "$.src"),
    ({"src": "0001"}, "`src` must be a client"),
    ({"dst": "0002"}, "`dst` must be"),
    ({"type": "PUT"}, "`type` is unknown"),
    ({"type": "cas"}, "field `expected`"),
    ({"key": ...}, "field `key`"),
    ({"MID": ...}, "field `MID`"),
    ({"MID": True}, "got `bool`"),
    ({"MID": 10**300}, "more than 256 bytes"),
    ({"value": 7}, "$.value"),
]


def read(*changes):
    lines, consensus = [], Probe()
    log = audit_log(Notices(lines.append).note, node="0000", clock=float, logical_clock=int, level="events")
    reader = SocketReader(me="0000", peers=IDS[1:], audit=log, consensus=consensus)
    for change in changes:
        payload = json.dumps({name: value for name, value in (PUT | change).items() if value is not ...})
        reader.on_receive(Datagrams(payloads=(payload.encode(),), at=0.0))
    return len(consensus.take()), lines


def test_requests_with_a_clear_meaning_reach_consensus():
    assert read({"src": "c001"}, {"MID": 0}, {"MID": 2**127}, {"leader": ...}, {"leader": None}) == (5, [])


def test_each_kind_of_unclear_request_is_printed_once_with_its_cause():
    accepted, lines = read(*[change for change, _ in UNCLEAR] * 2)
    assert accepted == 0
    assert [line for (_, cause), line in zip(UNCLEAR, lines, strict=True) if cause not in line] == []


@pytest.mark.processes
def test_integer_mids_of_a_lower_case_client_are_answered_and_verified(tmp_path, monkeypatch, capfd):
    monkeypatch.setattr(small_hub, "CLIENT", "c001")
    with small_hub.SmallHub(tmp_path, IDS, {"RAFT_TRAIL": "trail"}) as hub:
        leader, mids = IDS[0], count()
        for kind, value, wanted in (("put", "a", {}), ("cas", "b", {"result": True}), ("get", "", {"value": "b"})):
            while (reply := hub.request(leader, kind, next(mids), key="k", expected="a", value=value))["type"] != "ok":
                leader = reply["leader"] if reply["leader"] in IDS else leader
            assert wanted.items() <= reply.items()
        hub.stop()
    assert capfd.readouterr().err == ""
    assert main(["verify", str(tmp_path / "trail")]) == 0
    assert main(["timeline", str(tmp_path / "trail"), "--mid", str(reply["MID"])]) == 0
    assert "request.answered" in capfd.readouterr().out


@pytest.mark.processes
def test_leader_that_restarts_without_a_disk_is_reported_even_without_a_trail(tmp_path, capfd):
    with small_hub.SmallHub(tmp_path, IDS, {"RAFT_TRAIL_LEVEL": "off"}) as hub:
        leader = hub.follow(IDS[0], "put", "p", key="k", value="v")["src"]
        hub.restart(leader)
        printed, deadline = "", time.monotonic() + GENEROUS_S
        while "RAFT_DATA" not in (printed := printed + capfd.readouterr().err):
            assert time.monotonic() < deadline
            hub.insist("put", str(len(hub.answers)), within_s=1, key="k", value="v")
    assert f"peer {leader} has restarted without its log" in printed


@pytest.mark.processes
@pytest.mark.parametrize(("second", "is_reused"), [("ann", False), ("bob", True)])
def test_reused_mid_is_named_on_stderr_and_in_the_verdict_but_a_resend_is_not(tmp_path, capfd, second, is_reused):
    with small_hub.SmallHub(tmp_path, IDS, {"RAFT_TRAIL": "trail"}) as hub:
        leader = IDS[0]
        for kind, mid, value in (("put", 1, "ann"), ("put", 1, second), ("get", 2, "")):
            reply = {}
            while reply.get("type") not in {"ok", "fail"}:
                hub.answers.clear()  # the hub would return the earlier reply with this MID
                reply = hub.request(leader, kind, mid, key="k", value=value)
                leader = reply["leader"] if reply["leader"] in IDS else leader
            assert reply["type"] == ("fail" if value == "bob" else "ok")
        assert reply["value"] == "ann"
        hub.stop()
    assert ("its MID #1 belongs to a different request" in capfd.readouterr().err) == is_reused
    assert main(["verify", str(tmp_path / "trail")]) == (3 if is_reused else 0)
    assert ("Verdict: requests were LOST, because clients reused 1 MID" in capfd.readouterr().out) == is_reused
