"""What a leader works out together, and in which order."""

import pytest

from messages.ids import Instant
from tests.kvstore.alone import NOW_MS, Leader, call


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


@pytest.mark.parametrize("write", ["", "redis.call('incr', 'n')"])
def test_behind_a_script_without_end_others_have_the_thread_first(write: str) -> None:
    """What a leader works out in one turn delays the votes and heartbeats of other nodes."""
    leader = Leader()
    slow = f"{write} for at = 1, 1e6 do local a = at * 2 end"
    leader.take(*(call("EVAL", slow, "0") for _ in range(6)))
    taken = []
    for _ in range(20):
        leader.commit()
        taken.append(sum(len(message.answers) for message in leader.wire.take()))
        leader.led.expire(Instant(1.0), NOW_MS)
    assert sum(taken) == 6
    assert max(taken) <= 2 or write
