"""The rows of the command table."""

import pytest

from kvstore.execution.notifications import NO_EVENTS
from kvstore.execution.spec import Command


def test_write_command_must_declare_its_keyspace_events() -> None:
    row = ("prepend", 3, "write denyoom", "7.2.0", "Prepend to a string")
    with pytest.raises(TypeError, match="'prepend' must declare its keyspace events"):
        Command(*row)
    assert Command(*row, events=NO_EVENTS).events is NO_EVENTS
