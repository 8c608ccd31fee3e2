"""A store lets its gateway know who leads as soon as it has all that older leaders have committed."""

from __future__ import annotations

from actors.snapshot import term_record
from messages.gateway import Serving, Skipped
from messages.ids import LogIndex, NodeId, Term
from messages.leadership import Leadership
from messages.snapshot import Chunk
from messages.state_machine import TakeChunk
from tests.kvstore.alone import store_of

LEADER = NodeId("0001")


def test_a_snapshot_that_has_an_entry_of_the_term_lets_clients_be_served() -> None:
    """Else they would wait until anybody writes anything."""
    store, gateway = store_of()
    store.on_receive(Leadership(term=Term(3), leader=LEADER))
    assert gateway.told == []
    chunk = Chunk(
        last_included_index=LogIndex(9),
        last_included_term=Term(3),
        offset=0,
        records=(term_record(LogIndex(1), Term(1)), term_record(LogIndex(9), Term(3))),
        done=True,
    )
    store.on_receive(TakeChunk(chunk=chunk))
    assert gateway.told == [Skipped(last=9), Serving(term=Term(3), leader=LEADER, is_certain=False)]
