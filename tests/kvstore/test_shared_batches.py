"""A request cannot tell that it shares a batch: together or alone, requests give the same replies and data."""

from random import Random

import hiredis
import pytest

from messages.entry import Entry
from messages.ids import Instant
from messages.kvstore.batch import Batch
from messages.kvstore.call import Call, Transaction
from messages.kvstore.forwarding import ForwardedRequest
from messages.kvstore.store import Forwarded, TimeOfDay
from messages.leadership import Confirm, Confirmed, Leadership, VersionEnabled
from messages.state_machine import Apply
from messages.versions import NEWEST
from messages.wire import Forward, ForwardReplies
from tests.kvstore.single_leader import NOW_MS, call, store_of
from tests.sizes import sized

AT = Instant(1.0)
PLAIN = """
    SET s{k} {v} | SET s{k} {v} NX PX 500 | INCR s{k} | APPEND s{k} {v} | GET s{k} | GETDEL s{k} | PTTL s{k}
    HSET h{k} {v} {n} | HINCRBY h{k} {v} 1 | HDEL h{k} {v} | HGET h{k} {v} | HLEN h{k} | HPEXPIRE h{k} 500 FIELDS 1 {v}
    SADD u{k} {v} {n} | SREM u{k} {v} | SCARD u{k} | SUNIONSTORE u{k} u0 u1 | SMOVE u0 u1 {v}
    ZADD z{k} {n} {v} | ZINCRBY z{k} 1 {v} | ZPOPMIN z{k} | ZRANGE z{k} 0 -1 | ZRANK z{k} {v}
    RPUSH l{k} {v} | LPOP l{k} | LMOVE l0 l{k} LEFT RIGHT | LRANGE l{k} 0 -1 | LREM l{k} 0 {v}
    XADD x{k} * f {v} | XLEN x{k} | XTRIM x{k} MAXLEN 2 | DBSIZE | EXISTS {t}{k} | TYPE {t}{k} | DEL {t}{k}
    PEXPIRE {t}{k} {n} | PERSIST {t}{k} | RENAME {t}0 {t}1 | COPY {t}1 {t}0 REPLACE | GET {t}{k}
"""
FORMS = [each.split() for each in PLAIN.strip().replace("\n", "|").split("|")]
RUN = "return redis.call(unpack(ARGV))"
FAIL = "redis.call(unpack(ARGV)) redis.call('setrange', 'huge', 1e9, 'x')"
COUNT = "redis.call('SADD', KEYS[1], own) return {own, redis.call('SCARD', KEYS[1])}"
OWN = {
    "time": "local now = redis.call('TIME') local own = now[1] .. '.' .. now[2]",
    "random": "local own = math.random() .. '/' .. math.random()",
}
"""Scripts that make a value of their own, as rate limiters do. They reply with it, and with the number of all such."""
READS = [
    *(call(*form.format(k).split()) for k in "01" for form in ("GET s{}", "ZRANGE z{} 0 -1 WITHSCORES")),
    *(call(*form.format(k).split()) for k in "01" for form in ("SORT u{} ALPHA", "LRANGE l{} 0 -1", "XRANGE x{} - +")),
    *(call("HMGET", f"h{k}", *"abc12") for k in "01"),
    *(call("PEXPIRETIME", f"{kind}{k}") for kind in "shuzlx" for k in "01"),
]


class Node:
    """The store of a leader whose entries commit at once. Its monotonic clock stands still."""

    def __init__(self) -> None:
        self.store, self.gateway = store_of()
        self.entries = self.asked = 0
        self.store.on_receive(TimeOfDay(at=AT, unix_ms=NOW_MS))
        self.store.on_receive(VersionEnabled(version=NEWEST))
        self.store.on_receive(Leadership(term=1, leader="0000"))
        self.apply(Batch(changes=(), answers=()))

    def apply(self, batch: Batch) -> None:
        self.entries += 1
        self.store.on_receive(Apply(first=self.entries, entries=(Entry(term=1, batch=batch),)))

    def ask(self, *calls: Call) -> list[object]:
        names = {"src": "0000", "dst": "0000", "leader": "0000", "asker": "p", "term": 1}
        asked = tuple(ForwardedRequest(connection=1, call=each) for each in calls)
        forward = Forward(**names, first=self.asked + 1, settled=self.asked, asked=asked)
        self.asked += len(calls)
        self.store.on_receive(Forwarded(forwards=(forward,), at=AT))
        while told := self.store._consensus.take():
            for each in told:
                if isinstance(each, Confirm):
                    self.store.on_receive(Confirmed(term=1, number=each.number))
                else:
                    self.apply(each.batch)
        answers = [pair for each in self.gateway.take() if isinstance(each, ForwardReplies) for pair in each.answers]
        reader = hiredis.Reader(replyError=str)
        reader.feed("".join(reply for _, reply in sorted(answers)).encode("latin-1"))
        return [reader.gets() for _ in calls]


def words(random: Random) -> list[str]:
    values = {"k": random.choice("01"), "v": random.choice("abc12"), "t": random.choice("shuzlx")}
    return [each.format(**values, n=random.choice((0, 1, 2, 500))) for each in random.choice(FORMS)]


def request(random: Random) -> tuple[str, Call]:
    """Return a request, and the kind of value of its own with which its reply begins, if any."""
    kind = random.choice(list(OWN))
    own = call("EVAL", f"{OWN[kind]} {COUNT}", "1", kind)
    group = Transaction(watched=(), calls=(call(*words(random)), call("EVAL", RUN, "0", *words(random))))
    return random.choice((
        *(("", call(*words(random))) for _ in range(4)),
        ("", call("EVAL", random.choice((RUN, RUN, FAIL)), "0", *words(random))),
        ("", Call(db=0, protocol=2, arguments=("EXEC",), transaction=group)),
        (kind, own),
        ("TIME", call("TIME")),
        ("picks", call("SRANDMEMBER", "members", "-8")),
    ))  # fmt: skip


def split(kinds: list[str], replies: list) -> tuple[list[object], list[object]]:
    """Return the replies without their times and random values, and those."""
    pairs = [
        (reply[1:], reply[0]) if kind in OWN else (len(reply), tuple(reply)) if kind else (reply, None)
        for kind, reply in zip(kinds, replies, strict=True)
    ]
    return [shared for shared, _ in pairs], [own for _, own in pairs if own is not None]


@pytest.mark.parametrize("seed", range(sized(100)))
def test_requests_in_one_batch_and_in_a_batch_each_differ_only_in_times_and_random_numbers(seed) -> None:
    random, together, alone = Random(seed), Node(), Node()
    for node in together, alone:
        node.ask(call("SADD", "members", *map(str, range(100))))
    for _ in range(3):
        kinds, calls = zip(("", call("INCR", "round")), *(request(random) for _ in range(60)), strict=True)
        entries = together.entries
        shared, own = split(kinds, together.ask(*calls))
        assert together.entries == entries + 1
        shared_alone, own_alone = split(kinds, [alone.ask(each)[0] for each in calls])
        assert (shared, together.ask(*READS)) == (shared_alone, alone.ask(*READS))
        assert len(set(own)) == len(own) == len(set(own_alone))
