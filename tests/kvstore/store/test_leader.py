"""What a leader works out together, and in which order."""

from tests.kvstore.alone import Leader, call


def test_a_read_of_a_key_whose_time_is_over_sees_no_later_write_of_its_client() -> None:
    leader = Leader(("k/0.0/a", "s1:1000:old"))
    assert leader.ask(call("GET", "a"), call("SET", "a", "new"), call("GET", "a")) == [
        "$-1\r\n",
        "+OK\r\n",
        "$3\r\nnew\r\n",
    ]


def test_a_read_waits_for_a_confirmation_that_was_asked_for_after_it() -> None:
    """Else a leader that was deposed between two reads would answer the second one, too (Raft §8)."""
    leader = Leader(("k/0.0/a", "s1::1"))
    leader.take(call("GET", "a"))
    leader.take(call("GET", "a"))
    first, second = (confirm.number for confirm in leader.consensus.take())
    heard = []
    for number in (first, second):
        leader.led.confirmed(number)
        heard.append([answer for message in leader.wire.take() for answer in message.answers])
    assert heard == [[(1, "$1\r\n1\r\n")], [(2, "$1\r\n1\r\n")]]
