"""The commands for the TTLs of hash fields reply as Redis does."""

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from tests.kvstore.commands.comparing import COMMANDS_IN_ALL, compare
from tests.kvstore.commands.reference import Real, needs_redis
from tests.kvstore.commands.strategies_hash_expiry import AROUND, FIELD_TTLS, FILLING

pytestmark = [pytest.mark.processes, pytest.mark.newer_redis, needs_redis(7, 4)]

LENGTH = 25
FILL = ("HSET", "a", "a", "1", "b", "2", "1", "3")
READ_BACK = ("HPEXPIRETIME", "a", "FIELDS", "3", "a", "b", "1")
CALL = st.sampled_from([FIELD_TTLS, FIELD_TTLS, FIELD_TTLS, FILLING, AROUND]).flatmap(lambda group: group)


@pytest.mark.parametrize("protocol", ["2", "3"])
@settings(max_examples=COMMANDS_IN_ALL // 2 // LENGTH, deadline=None, suppress_health_check=list(HealthCheck))
@given(calls=st.lists(CALL, min_size=LENGTH, max_size=LENGTH), together=st.integers(1, 25))
def test_hash_field_ttl_commands_reply_as_in_redis(
    real: Real, protocol: str, calls: list[tuple[str, ...]], together: int
) -> None:
    compare(real, [FILL, *calls, READ_BACK], protocol, together)
