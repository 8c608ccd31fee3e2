"""A leader accepts the requests of a gateway once each and in order, however they are split into messages."""

from kvstore.store.deduplication import OUT_OF_ORDER_MAX, RequestDeduplicator
from messages.ids import LogIndex, NodeId, Term
from messages.kvstore.call import Call
from messages.kvstore.forwarding import ForwardedRequest
from messages.wire import Forward

NODE = NodeId("0002")


def forward(first: int, last: int) -> Forward:
    calls = [Call(db=0, protocol=2, arguments=("INCR", str(number))) for number in range(first, last + 1)]
    return Forward(
        src=NODE,
        dst=NODE,
        leader=NODE,
        term=Term(1),
        asker="p",
        first=LogIndex(first),
        settled=LogIndex(0),
        asked=tuple(ForwardedRequest(connection=1, call=call) for call in calls),
    )


def taken(asker: RequestDeduplicator, message: Forward) -> list[int]:
    return [number for number, _ in asker.accept(message)]


def test_leader_accepts_out_of_order_forwarded_requests_once_the_gap_is_filled() -> None:
    asker = RequestDeduplicator("p", NODE)
    assert taken(asker, forward(3, 4)) == taken(asker, forward(5, 8)) == []
    assert taken(asker, forward(1, 6)) == [1, 2, 3, 4, 5, 6, 7, 8]


def test_leader_frees_its_buffer_of_out_of_order_requests_when_a_resend_covers_them() -> None:
    asker = RequestDeduplicator("p", NODE)
    for _ in range(3):
        first = asker.accepted + 2
        for number in range(first, first + OUT_OF_ORDER_MAX):
            assert taken(asker, forward(number, number)) == []
        assert len(taken(asker, forward(first - 1, first + OUT_OF_ORDER_MAX))) == OUT_OF_ORDER_MAX + 2
    assert taken(asker, forward(asker.accepted + 2, asker.accepted + 2)) == []
    assert len(taken(asker, forward(asker.accepted + 1, asker.accepted + 1))) == 2
