"""The events in which the health actor tells the trail why a member is not healthy."""

import structlog
from structlog.testing import LogCapture

from tests.server.monitoring import virtual_cluster


def test_each_change_to_an_unhealthy_state_has_a_reason(monkeypatch) -> None:
    captured = LogCapture()
    monkeypatch.setattr(virtual_cluster, "SILENT", structlog.wrap_logger(None, processors=[captured]))
    virtual_cluster.MonitoredCluster(3, seed=1).run(4.0)
    events = [each for each in captured.entries if each["event"] == "health.changed"]
    assert {"no_leader", "healthy"} <= {each["state"] for each in events}
    assert [each for each in events if (each["state"] == "healthy") == bool(each["why"])] == []
