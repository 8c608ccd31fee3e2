"""The work per command of a pipeline, counted in function calls, depends little on its length, mix or user."""

import pytest

from tests.kvstore.connections.served import Served, encoded
from tests.linearizability.effort import Effort
from tests.pipeline_mixes import MIXES


def calls_per_command(lines: list[str], rules: str = "") -> float:
    served, data = Served(), encoded(*lines)
    client = served.connect()
    if rules:
        login = encoded(f"ACL SETUSER ann on nopass {rules}", "AUTH ann x", "GET app:1")  # GET compiles the rules
        assert served.ask(client, login) == b"+OK\r\n+OK\r\n$-1\r\n"
    with Effort() as effort:
        served.ask(client, data)
    assert client.answered == len(lines) + 3 * bool(rules)
    return effort.calls / len(lines)


@pytest.mark.parametrize("mix", MIXES)
def test_work_per_command_does_not_grow_with_the_length_of_a_mixed_pipeline(mix):
    """The shortest one matters too, because a batch, and so the search for one, ends after 500 commands."""
    short, usual, long = (calls_per_command(MIXES[mix](count)) for count in (40, 400, 4000))
    assert usual <= 1.3 * short
    assert long <= 1.3 * usual


def test_denied_command_does_not_make_a_pipeline_quadratic():
    short, long = (calls_per_command([*["GET app:1"] * count, "GET other"], "~app:* +@all") for count in (40, 400))
    assert long <= 1.3 * short


@pytest.mark.parametrize("rules", ["~* +@all", "~app:* +@all -@dangerous", "~app:* ~log:* %R~shared:* +@string"])
@pytest.mark.parametrize("line", ["GET app:1", "SET app:1 v", "INCR app:1"])
def test_named_user_adds_few_calls_per_command(rules, line):
    assert calls_per_command([line] * 400, rules) - calls_per_command([line] * 400) < 5
