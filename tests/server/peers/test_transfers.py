"""Large messages over real sockets: receipts, order, and needless copies. A node reads only when it takes a turn."""

from dataclasses import replace
from itertools import product

import pytest

from kvstore.store.deduplication import RequestDeduplicator
from messages.codec import decode
from messages.kvstore.call import Call
from messages.kvstore.forwarding import ForwardedRequest
from messages.wire import Forward, ForwardReplies
from protocol.net.tls import tls_from
from server.peers import transfers
from server.peers.transfers import DELIVERED, PROGRESS, Transfers, transfer_of
from server.peers.transport import TCP
from tests.actors.consensus import builders
from tests.actors.samples import put
from tests.protocol.net.tls_pair import pair
from tests.server.certificates import Authority
from tests.server.stage import Stage, names

A, B = names(2)
LARGE = "x" * 3_000_000


def entries(prev, value):
    return replace(builders.append(A, term=1, prev=(prev, 1), entries=(put(1, "key", value=value),)), dst=B)


def forward(first, *values, term=1):
    asked = tuple(
        ForwardedRequest(connection=1, call=Call(db=0, protocol=2, arguments=("SET", "k", each))) for each in values
    )
    return Forward(src=A, dst=B, leader=B, term=term, asker="0001.0a", first=first, settled=0, asked=asked)


def answers(*replies):
    return ForwardReplies(src=A, dst=B, leader=A, term=1, asker="0002.0a", taken=9, answers=replies, applied=0)


@pytest.fixture(params=["plain", "tls"])
def linked(request, tmp_path):
    with Stage() as stage:
        if request.param == "tls":
            authority = Authority()
            one, two = pair(stage, *(tls_from(authority.directory(tmp_path / name)) for name in "ab"))
            stage.until(lambda: len(one.audit.events("link.up") + two.audit.events("link.up")) == 4)
        else:
            one, two = stage.cluster(2)
        yield stage, one, two


def received(linked, sent, last):
    """Send the messages before the peer reads any, and return what it has received up to `last`."""
    stage, one, two = linked
    for message in (*sent, last):
        one.network.send(message)
    stage.until(lambda: last in (decode(each, TCP) for each in two.payloads()))
    return [decode(each, TCP) for each in two.payloads()]


@pytest.mark.parametrize("messages", [(entries(1, LARGE), entries(2, "v")), (forward(1, LARGE), forward(2, "v"))])
def test_small_entries_and_requests_do_not_overtake_large_ones(linked, messages):
    assert received(linked, messages[:1], messages[1]) == list(messages)


def test_request_is_not_sent_again_while_it_is_on_its_way(linked):
    copies = forward(2, LARGE), forward(1, "v", LARGE, "v")
    assert received(linked, [forward(2, LARGE), *copies], forward(3, LARGE)) == [forward(2, LARGE), forward(3, LARGE)]


def test_replies_are_sent_again_only_if_the_first_is_not_on_its_way(linked):
    original, needed = answers((2, LARGE)), answers((1, "+OK"), (2, LARGE))
    assert received(linked, [original, answers((2, LARGE), (3, "+OK"))], needed) == [original, needed]


def test_receipts_report_the_progress_of_entries_and_count_as_work(linked, monkeypatch):
    monkeypatch.setattr(transfers, "NOTICE_INTERVAL_S", 0)
    stage, one, _ = linked
    progressed, working = [], []
    one.on_progress = progressed.append
    monkeypatch.setattr(one.network.activity, "note_transfer", lambda: working.append(True))
    one.network.send(entries(1, LARGE))
    stage.until(lambda: working)
    assert set(progressed) == {B}


def test_receipts_confirm_every_message(linked):
    stage, one, _ = linked
    received(linked, [entries(1, LARGE), entries(2, "v"), entries(3, LARGE)], entries(4, LARGE))
    stage.until(lambda: not one.network._links["bulk"][B].is_delivering(B, "entries"))
    assert one.audit.events("link.down") == []


def test_copy_is_allowed_some_time_after_the_delivery_and_in_another_term():
    sent = Transfers()
    assert sent.add(transfer_of(forward(1, LARGE), 10.0))
    assert sent.add(transfer_of(forward(1, LARGE, term=2), 10.0))
    sent.receive(PROGRESS + DELIVERED, 11.0)
    assert not sent.add(transfer_of(forward(1, LARGE), 15.9))
    assert sent.add(transfer_of(forward(1, LARGE), 16.0))


def test_fast_transfer_causes_no_notice_and_a_slow_one_causes_ten_a_second():
    sent = Transfers()
    sent.add(transfer_of(entries(1, LARGE), 10.0))
    assert sent.receive(PROGRESS + DELIVERED, 10.05) == []
    sent.add(transfer_of(entries(2, LARGE), 11.0))
    assert sum(bool(sent.receive(PROGRESS, 11 + step / 64)) for step in range(64)) == 9


@pytest.mark.parametrize("fates", list(product(["lost", "small", "large"], repeat=3)), ids="-".join)
def test_first_resend_recovers_lost_requests_although_later_large_ones_were_delivered(fates):
    sent, leader = Transfers(), RequestDeduplicator("0001.0a", A)
    for number, fate in enumerate(fates, 1):
        if fate != "lost":
            assert sent.add(transfer_of(forward(number, "v"), 10.0, is_large=fate == "large"))
            sent.receive(DELIVERED, 10.0)
            leader.accept(forward(number, "v"))
    resend = forward(leader.accepted + 1, *["v"] * (4 - leader.accepted))
    assert sent.add(transfer_of(resend, 10.3))
    sent.receive(DELIVERED, 10.3)
    leader.accept(resend)
    assert leader.accepted == 4
    assert not sent.add(transfer_of(resend, 10.6))
