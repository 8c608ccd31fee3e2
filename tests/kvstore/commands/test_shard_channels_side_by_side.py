"""Subscriptions to shard channels, and the errors of WAIT, are as in Redis."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.kvstore.commands.reference import Ours, Real, needs_redis, request
from tests.kvstore.commands.strategies import call, several
from tests.sizes import sized
from tests.speed import WITH_FIXTURES

pytestmark = pytest.mark.processes

NAMES = st.sampled_from(["a", "b:1", ""])
CALLS = st.one_of(
    *(several(name, NAMES) for name in ("SSUBSCRIBE", "SUNSUBSCRIBE", "SUBSCRIBE", "PSUBSCRIBE", "UNSUBSCRIBE")),
    call("SPUBLISH", st.just("unheard"), NAMES),
    call("PUBSUB", st.just("SHARDNUMSUB"), NAMES, NAMES),
    call("PUBSUB", st.just("SHARDCHANNELS"), st.just("b*")),
    call("PUBSUB", st.just("shardchannels"), NAMES, NAMES),
    st.sampled_from([("PING",), ("GET", "a"), ("SSUBSCRIBE",), ("COMMAND", "GETKEYS", "spublish", "a", "b")]),
)


@pytest.mark.parametrize("protocol", ["2", "3"])
@settings(max_examples=sized(100), deadline=None, suppress_health_check=WITH_FIXTURES)
@given(calls=st.lists(CALLS, min_size=1, max_size=10))
def test_sharded_pubsub_commands_reply_as_in_redis(real: Real, protocol: str, calls: list[tuple[str, ...]]) -> None:
    data = b"".join(request(*words) for words in [("HELLO", protocol), ("ECHO", "start"), *calls])
    assert Ours(together=1).ask(data).partition(b"start")[2] == real.ask(data).partition(b"start")[2]


@pytest.mark.parametrize(
    "line",
    [
        *("WAIT 0 0", "WAIT -1 5", "WAIT x 0", "WAIT 0 x", "WAIT 0 -1"),
        *(pytest.param(f"WAITAOF {rest}", marks=needs_redis(7, 2)) for rest in ("2 0 0", "x 0 0", "0 -1 0", "0 0 -1")),
    ],
)
def test_wait_command_checks_its_arguments_as_redis_does(real: Real, line: str) -> None:
    assert Ours().ask(request(*line.split())) == real.ask(request(*line.split()))
