"""The recording and the replay of `python -m benchmarks libraries`."""

import asyncio
import sys
from contextlib import ExitStack

import pytest
import redis

from benchmarks.support.recording import prepare_replay, record
from tests.harness.nodes import Nodes

PROGRAM = """
import os, redis
client = redis.Redis("127.0.0.1", int(os.environ["PORT"]))
subscriber = client.pubsub()
subscriber.subscribe("a", "b")
assert subscriber.get_message(timeout=60)
client.pipeline().publish("a", "news").rpush("jobs", b"\\xff\\r\\n", "zoë").execute()
client.blpop("jobs", 0)
subscriber.unsubscribe("a")
while subscriber.get_message(timeout=60)["type"] != "unsubscribe":
    pass
client.incr("count")
"""


@pytest.mark.processes
def test_replay_repeats_the_writes_of_a_program_and_fails_at_an_error(tmp_path):
    with Nodes(tmp_path, size=1) as nodes, ExitStack() as stack:
        port = nodes.all[0].endpoint.port
        recording = asyncio.run(record((sys.executable, "-c", PROGRAM), tmp_path, port))
        assert [(b"BLPOP", b"jobs", b"0.001")] in [each.requests for each in recording]
        client = stack.enter_context(redis.Redis("127.0.0.1", port, protocol=2))
        replay = prepare_replay(recording, client, stack)
        replay()
        assert client.lrange("jobs", 0, -1) == [b"\xff\r\n", "zoë".encode()]
        assert client.getset("count", "text") == b"2"
        with pytest.raises(redis.ResponseError):
            replay()
