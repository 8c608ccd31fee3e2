"""A replayed health report matches one of 0.7.0, unless a field that was added since then has a value."""

import msgspec

from audit.replaying.comparison import _matches
from server.monitoring.report import CatchUp, Usage


def test_only_the_default_of_an_added_field_matches_its_absence() -> None:
    old = msgspec.to_builtins(Usage())
    del old["disk_reserved_bytes"], old["disk_usage_error"], old["stalled_timers"]
    recorded = msgspec.Raw(msgspec.json.encode(old))
    for usage in (Usage(), Usage(disk_usage_error="failed"), Usage(keys=1)):
        assert _matches("health", "Assessed", msgspec.json.encode(usage), recorded) == (usage == Usage())


def test_estimate_for_a_lagging_node_matches_that_of_0_7_0() -> None:
    recorded = msgspec.Raw(b'{"bytes_left":5,"seconds_left":null}')
    assert _matches("health", "Assessed", msgspec.json.encode(CatchUp(bytes_left=5)), recorded)
