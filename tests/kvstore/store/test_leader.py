"""The order in which a leader executes and confirms requests."""

from kvstore.store.receipts import RECEIPT_SUFFIX
from messages.kvstore.call import Call, Transaction
from tests.kvstore.single_leader import Leader, call


def test_read_of_an_expired_key_does_not_see_a_later_write_of_the_same_pipeline() -> None:
    leader = Leader(("k/0.0/a", "s1:1000:old"))
    assert leader.ask(call("GET", "a"), call("SET", "a", "new"), call("GET", "a")) == [
        "$-1\r\n",
        "+OK\r\n",
        "$3\r\nnew\r\n",
    ]


def test_read_waits_for_a_leadership_confirmation_requested_after_it_arrived() -> None:
    """Otherwise a leader that was deposed between two reads would serve the second one too (Raft §8)."""
    leader = Leader(("k/0.0/a", "s1::1"))
    leader.take(call("GET", "a"))
    leader.take(call("GET", "a"))
    first, second = (confirm.number for confirm in leader.consensus.take())
    heard = []
    for number in (first, second):
        leader.led.confirmed(number)
        heard.append([answer for message in leader.wire.take() for answer in message.answers])
    assert heard == [[(1, "$1\r\n1\r\n")], [(2, "$1\r\n1\r\n")]]


def test_transaction_of_an_undo_shares_its_entry_with_no_other_write() -> None:
    writes = Transaction(watched=(), calls=(call("SET", RECEIPT_SUFFIX, ""), call("SET", "a", "undone")))
    undo = Call(db=0, protocol=2, arguments=("EXEC",), transaction=writes)
    leader = Leader()
    for connection, each in enumerate((call("SET", "a", "1"), call("INCR", "a"), undo, call("SET", "a", "3"))):
        leader.take(each, connection=connection)
    leader.ask()
    values = [dict(entry.batch.changes)["k/0.0/a"].split(":")[-1] for entry in leader.entries]
    assert (values, leader.led._waiting.busy) == (["1", "2", "undone", "3"], {})
