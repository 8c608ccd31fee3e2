"""Through failures, a proxy's client is the target of `REDIRECT` under each ID that any reply has given it."""

import re
from collections import Counter
from random import Random

import pytest

from tests.client_failover.virtual_proxy import Setup
from tests.conversations.faults import Faults
from tests.sizes import sized

QUESTIONS = ("CLIENT ID", "client info", "HELLO", "HELLO 3 SETNAME id")
ID = re.compile(rb"(?:\A(?:\*1\r\n)?:|\bid=|\bid\r\n:)(\d+)")


def ask_id(client, rng: Random) -> int:
    question = rng.choice(QUESTIONS)
    lines = ("MULTI", question, "EXEC") if rng.random() < 0.3 else (question,)
    client.submit(*lines)
    return int(ID.search(client.take(len(lines))[-1])[1])


@pytest.mark.parametrize("seed", range(sized(60)))
def test_each_id_that_a_client_was_given_leads_to_it_until_it_leaves(seed) -> None:
    rng, setup = Random(seed), Setup()
    faults, listener, ids = Faults(setup.stage, rng, [], Counter()), setup.clients(1)[0], []
    for _ in range(3):
        ids.append(ask_id(listener, rng))
        faults.inject([listener])
        setup.run(max(faults.until - setup.stage.cluster.now, 0) + 0.1)
    listener.call("HELLO 3")
    reader, writer = setup.clients(2)
    for number in ids:
        assert reader.call(f"CLIENT TRACKING ON REDIRECT {number}") == b"+OK\r\n"
        reader.call("GET price")
        listener.cache.expect_read(1)
        listener.call("PING")
        writer.call("INCR price")
        setup.stage.run_until(lambda: listener.cache.has_dropped("price"))
    listener.leave()
    for number in (0, *ids):
        assert reader.call(f"CLIENT TRACKING ON REDIRECT {number}").startswith(b"-ERR The client ID")
