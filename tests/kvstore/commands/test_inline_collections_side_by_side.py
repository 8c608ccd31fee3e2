"""Collections reply as in Redis before an upgrade, in the inline form, and when they outgrow it."""

from random import Random

import pytest

from tests.kvstore import collection_workload
from tests.kvstore.commands.comparing import are_equal
from tests.kvstore.commands.reference import VERSION, Ours, replies, request
from tests.kvstore.hash_workload import KEYS, command, field_ttl_command
from tests.kvstore.keyspace.member_records import storing
from tests.sizes import sized

pytestmark = pytest.mark.processes


@pytest.mark.parametrize("seed", range(sized(100)))
def test_hashes_reply_as_in_redis_across_an_upgrade_and_conversions(real, seed) -> None:
    random = Random(seed)
    calls = [
        field_ttl_command(random, 10**8) if random.random() < 0.05 and VERSION >= (7, 4) else command(random)
        for _ in range(400)
    ]
    assert_replies_as_in_redis(real, random, [*calls, *(("HGETALL", key) for key in KEYS)])


@pytest.mark.parametrize("seed", range(sized(100)))
def test_sets_sorted_sets_and_lists_reply_as_in_redis_across_an_upgrade_and_conversions(real, seed) -> None:
    random = Random(seed)
    calls = [collection_workload.command(random) for _ in range(400)]
    for key in collection_workload.KEYS:
        calls += ("SMEMBERS", key), ("ZRANGE", key, "0", "-1", "WITHSCORES"), ("LRANGE", key, "0", "-1")
    assert_replies_as_in_redis(real, random, calls)


def assert_replies_as_in_redis(real, random, calls) -> None:
    calls = [("HELLO", random.choice("23")), *calls]
    requests, upgrade_at = [request(*words) for words in calls], random.randrange(1, 150)
    ours = Ours(together=random.choice([1, 2, 5, 25]))
    with storing(inline=False):
        answered = ours.ask(b"".join(requests[:upgrade_at]))
    answered += ours.ask(b"".join(requests[upgrade_at:]))
    real.reset()
    expected = real.ask_and_quit(b"".join(requests))
    for words, mine, theirs in zip(calls, replies(answered), replies(expected), strict=True):
        assert are_equal(words, mine, theirs), (words, mine, theirs)
