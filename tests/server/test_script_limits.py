"""Scripts on real nodes: the time limit, and a crash of the interpreter, which must not stop a second leader."""

import sys

import pytest
import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from kvstore.commands.scripting.scripts import CRASHED
from tests.harness.checked_clients import CheckedClients
from tests.harness.nodes import Nodes, until

pytestmark = pytest.mark.processes

CRASH_CODE = 70
MOCK = f"""
import os, sys
from kvstore.lua.engine import Engine

run = Engine.run

def crashing(self, digest, keys, arguments, **options):
    if "crashes anywhere" in arguments or ("crashes a node" in arguments and "start" in sys.argv):
        os._exit({CRASH_CODE})
    return run(self, digest, keys, arguments, **options)

Engine.run = crashing
"""
RELEASE = "if redis.call('get', KEYS[1]) ~= ARGV[1] then return 0 end return redis.call('del', KEYS[1])"


@pytest.fixture(scope="module")
def nodes(tmp_path_factory):
    """Three nodes whose interpreter exits, as if it had crashed, when a script gets one of two arguments."""
    directory = tmp_path_factory.mktemp("scripts")
    (directory / "sitecustomize.py").write_text(MOCK)
    cluster = Nodes(directory, options=("--script-time-limit", "1500ms"))
    for node in cluster.all:
        node.program = ("env", f"PYTHONPATH={directory}:.", sys.executable, "-m", "typed_raft")
    with cluster:
        yield cluster


def connect(node) -> redis.Redis:
    """A client without retries. The limit is in CPU time, so a script may take much longer on a busy machine."""
    return redis.Redis(
        port=node.endpoint.port,
        host=node.endpoint.host,
        socket_timeout=120,
        retry=Retry(NoBackoff(), 0),
        decode_responses=True,
    )


def follower(nodes):
    leader = nodes.leader()
    return next(node for node in nodes.all if node is not leader)


def test_an_endless_script_is_aborted_at_the_limit_and_causes_no_election(nodes) -> None:
    other = follower(nodes)
    with connect(other) as client, CheckedClients([other], each=1, seed=4) as clients:
        assert client.config_get("lua-time-limit", "busy-reply-threshold") == {
            "lua-time-limit": "1500",
            "busy-reply-threshold": "1500",
        }
        with pytest.raises(redis.ResponseError, match=r"exceeded its time limit.*1500 ms"):
            client.eval("redis.call('set', 'lost', 1) while true do end", 0)
        assert client.get("lost") is None
        assert client.eval("for _ = 1, 6e6 do end return 1", 0) == 1
        clients.wait_for_replies(5)
    nodes.elections.verify()
    assert list(clients.violations()) == []


@pytest.mark.parametrize("token", ["crashes a node", "crashes anywhere"])
def test_a_script_that_crashes_its_leader_is_retried_in_a_separate_process(nodes, token: str) -> None:
    nodes.elections.end()
    with connect(follower(nodes)) as client:
        client.set("lock", token)
        try:
            reply = client.eval(RELEASE, 1, "lock", token)
        except redis.ResponseError as error:
            reply = f"ERR {error}"
        assert (reply, client.exists("lock")) == ((1, 0) if token == "crashes a node" else (CRASHED, 1))
    until(lambda: nodes.failed, "no node has crashed")
    (crashed,) = nodes.failed
    assert crashed.wait() == CRASH_CODE
    crashed.start()
    crashed.wait_until_serving()
