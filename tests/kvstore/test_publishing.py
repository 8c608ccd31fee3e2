"""What is published at one node is heard at every node, in the order of the log."""

from kvstore.store.state import AppliedState
from messages.batch import Batch
from messages.entry import Entry
from messages.gateway import Connected, PeerFeatures, Published, Received, Traffic, UsersChanged
from messages.ids import Instant
from messages.state_machine import Apply
from tests.actors.probes import FakeTimer, Wire
from tests.kvstore.alone import Leader, call, store_of
from tests.kvstore.gateway.test_actor import Door, gateway_of


def test_a_message_is_in_the_entry_behind_all_changes_and_in_no_snapshot() -> None:
    leader = Leader()
    leader.ask(call("PUBLISH", "a/b", "1"), call("SET", "x", "1"), call("PUBLISH", "a/b", "2"))
    (entry,) = leader.entries
    assert entry.batch.changes == (("k/0.0/x", "s2::1"), ("p/0/a/b", "1"), ("p/1/a/b", "2"))
    records = AppliedState()
    records.apply(Entry(term=1))
    records.apply(entry)
    assert [name for name, _ in records.take_changes() if not name.startswith("t/")] == ["k/0.0/x"]


def test_a_store_tells_its_gateway_what_was_said_in_an_entry() -> None:
    store, gateway = store_of(("k/0.0/a", "s1::x"))
    gateway.take()
    changes = (("k/0.0/a", "s2::x"), ("p/0/a/b", "1"), ("p/1/c", "2"))
    store.on_receive(Apply(first=2, entries=(Entry(term=1, batch=Batch(changes=changes, answers=())),)))
    assert gateway.take() == [Published(messages=(("a/b", "1"), ("c", "2")))]


def test_only_those_who_listen_are_told() -> None:
    door = Door()
    gateway = gateway_of(Wire(), FakeTimer(), door)
    gateway.on_receive(PeerFeatures(count_subscribers=False))  # subscriptions are confirmed without a leader
    for client, words in ((1, b"SUBSCRIBE a\r\n"), (2, b"PSUBSCRIBE [ab]\r\n"), (3, b"PING\r\n")):
        events = (Connected(connection=client, address=""), Received(connection=client, data=words))
        gateway.on_receive(Traffic(events=events, at=Instant(0.0)))
    door.sent.clear()
    gateway.on_receive(Published(messages=(("a", "1"), ("b", "2"))))
    assert door.sent == {
        1: b"*3\r\n$7\r\nmessage\r\n$1\r\na\r\n$1\r\n1\r\n",
        2: b"*4\r\n$8\r\npmessage\r\n$4\r\n[ab]\r\n$1\r\na\r\n$1\r\n1\r\n"
        b"*4\r\n$8\r\npmessage\r\n$4\r\n[ab]\r\n$1\r\nb\r\n$1\r\n2\r\n",
    }


def test_who_may_not_listen_any_more_has_to_leave() -> None:
    door = Door()
    gateway = gateway_of(Wire(), FakeTimer(), door)
    gateway.on_receive(PeerFeatures(count_subscribers=False))  # subscriptions are confirmed without a leader
    gateway.on_receive(UsersChanged(users=(("ann", "on nopass ~* &a &b +@all"),)))
    for client, words in ((1, b"SUBSCRIBE a b\r\n"), (2, b"PSUBSCRIBE b\r\n"), (3, b"PING\r\n")):
        events = (Connected(connection=client, address=""), Received(connection=client, data=b"AUTH ann x\r\n" + words))
        gateway.on_receive(Traffic(events=events, at=Instant(0.0)))
    gateway.on_receive(UsersChanged(users=(("ann", "on nopass ~* &b +@all"),)))
    assert [client for client, said in door.sent.items() if said.endswith(b"closed")] == [1]
    gateway.on_receive(UsersChanged(users=()))
    assert [client for client, said in door.sent.items() if said.endswith(b"closed")] == [1, 2, 3]
