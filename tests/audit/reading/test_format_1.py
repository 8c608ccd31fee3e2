"""Trails of format 1 stay readable: these lines remain as the first release wrote them."""

from pathlib import Path

import pytest

from audit.reading import incarnation
from audit.reading.directory import read
from audit.reading.records import Did, Event, Opened, Took
from tests.audit.sealing import unsealed, write_sealed

LINES = (
    '{"record":"opened","format":1,"at":812.31,"clock":0,"node":"0001","incarnation":1,"part":1,"before":"",'
    '"wall":1795482926.87,"peers":["0002","0003"],"settings":{"heartbeat_ms":400},"seed":"1f","storage":"memory",'
    '"level":"full","version":"0.1.0","code":"9c"',
    '{"record":"event","at":815.02,"clock":31,"node":"0001","event":"role.changed","level":"info",'
    '"actor":"consensus","role":"leader","term":3',
    '{"record":"took","at":815.04,"clock":33,"node":"0001","actor":"consensus","n":1,"by":["socket_reader",7],'
    '"type":"Inbound","message":{"at":815.03}',
    '{"record":"did","at":815.04,"clock":34,"node":"0001","actor":"log_store","n":5,"port":"storage","call":"sync",'
    '"value":{}',
)


@pytest.mark.parametrize("newest", [1, 2])
def test_a_audit_trail_of_the_first_release_is_read_also_when_a_newer_format_is_written(
    newest: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(incarnation, "FORMAT", newest)
    write_sealed(tmp_path / "0001.jsonl", map(unsealed, LINES))
    trails = read(tmp_path)
    assert not trails.is_damaged
    opened, event, took, did = (located.record for located in trails.nodes[0].records)
    assert isinstance(opened, Opened)
    assert (opened.wall, opened.peers, opened.settings) == (1795482926.87, ("0002", "0003"), {"heartbeat_ms": 400})
    assert isinstance(event, Event)
    assert (event.event, event.actor, event.fields) == ("role.changed", "consensus", {"role": "leader", "term": 3})
    assert isinstance(took, Took)
    assert (took.n, took.by, bytes(took.message)) == (1, ("socket_reader", 7), b'{"at":815.03}')
    assert isinstance(did, Did)
    assert (did.port, did.call, bytes(did.value)) == ("storage", "sync", b"{}")
