"""A recorded replica behaves exactly like an unrecorded one, and all its actions are recorded."""

from collections.abc import Callable
from pathlib import Path
from typing import Final

import msgspec
import pytest

from actors.settings import Settings
from audit.reading.directory import read
from audit.reading.records import Did, Took
from messages.codec import encode
from messages.ids import NOBODY, ClientId, NodeId, RequestId
from messages.wire import Outbound, Put
from tests.actors.cluster import Cluster, Node
from tests.audit.recorded_cluster import RecordedCluster

SETTINGS: Final = Settings(start_wait_ms=0, start_wait_per_peer_ms=0)


def said(cluster: Cluster) -> list[tuple[NodeId, bytes]]:
    """Return each sent message with its sender, in order, over ten seconds with clients, loss and duplication."""
    heard: list[tuple[NodeId, bytes]] = []

    def hear(node: Node, message: Outbound) -> None:
        heard.append((node.name, encode(message)))

    def ask(node: Node, number: int) -> Callable[[], None]:
        mid = RequestId(f"m{number}")
        put = Put(src=ClientId("0100"), dst=node.name, leader=NOBODY, MID=mid, key="k", value=str(number))
        return lambda: node.receive(msgspec.json.encode(put))

    cluster.watch = hear
    cluster.loss, cluster.duplication, cluster.delay_max_s = 0.1, 0.1, 0.1
    for number, node in enumerate([*cluster.nodes.values()] * 20):
        cluster.at(number / 8, ask(node, number))
    cluster.run(10.0)
    return heard


@pytest.mark.parametrize("seed", range(3))
def test_recorded_replicas_send_the_same_messages_as_unrecorded_ones(tmp_path: Path, seed: int) -> None:
    plain, recorded = Cluster(3, seed, SETTINGS), RecordedCluster(tmp_path, 3, seed, SETTINGS)
    said_plainly, said_on_record = said(plain), said(recorded)
    recorded.close()
    assert said_plainly == said_on_record
    assert len(said_plainly) > 200
    for name, node in plain.nodes.items():
        assert recorded.nodes[name].state_machine.values == node.state_machine.values


def test_every_message_that_a_replica_sends_is_recorded_verbatim(tmp_path: Path) -> None:
    cluster = RecordedCluster(tmp_path, 3, 1, SETTINGS)
    heard = said(cluster)
    cluster.close()
    for trail in read(tmp_path).nodes:
        sent = [each.record for each in trail.records if isinstance(each.record, Did) and each.record.call == "send"]
        assert [bytes(did.value) for did in sent] == [datagram for name, datagram in heard if name == trail.name]
        assert [did.clock for did in sent] == sorted({did.clock for did in sent})


def test_every_cause_recorded_in_the_audit_trail_is_an_earlier_message_delivery(tmp_path: Path) -> None:
    cluster = RecordedCluster(tmp_path, 3, 2, SETTINGS)
    said(cluster)
    cluster.close()
    for trail in read(tmp_path).nodes:
        taken: set[tuple[str, int]] = set()
        outside: set[str] = set()
        for located in trail.records:
            match located.record:
                case Took() as took:
                    assert took.by is None or took.by in taken
                    taken.add((took.actor, took.n))
                    if took.by is None:
                        outside.add(took.type)
                case Did() as did:
                    assert (did.actor, did.n) in taken
                case _:
                    pass
        assert outside == {"Datagrams", "Rang", "Start"}
