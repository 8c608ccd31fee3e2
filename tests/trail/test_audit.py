"""How an event becomes a record, and which events do at which level."""

from collections.abc import Mapping

import pytest
from structlog.typing import EventDict

from trail import LEVELS, Level, TrailError, audit_log, level_from


def written(level: Level, method: str = "info") -> list[EventDict]:
    """Return the records of one event, logged with `method`."""
    records: list[EventDict] = []
    log = audit_log(records.append, node="0001", clock=lambda: 12.5, logical_clock=lambda: 7, level=level)
    getattr(log.bind(actor="consensus"), method)("role.changed", term=3)
    return records


def test_audit_trail_event_record_has_time_node_event_and_actor() -> None:
    (record,) = written("events")
    assert record == {
        "record": "event",
        "at": 12.5,
        "clock": 7,
        "node": "0001",
        "event": "role.changed",
        "level": "info",
        "actor": "consensus",
        "term": 3,
    }
    assert list(record)[:7] == ["record", "at", "clock", "node", "event", "level", "actor"]


def test_debug_event_is_written_only_at_the_level_full() -> None:
    assert written("events", "debug") == []
    assert [record["level"] for record in written("full", "debug")] == ["debug"]


@pytest.mark.parametrize("method", ["info", "warning", "error", "critical"])
@pytest.mark.parametrize("level", ["events", "full"])
def test_audit_trail_writes_every_named_event_under_its_log_level(level: Level, method: str) -> None:
    (record,) = written(level, method)
    assert record["level"] == method


@pytest.mark.parametrize("method", ["debug", "info", "warning", "error", "critical"])
def test_audit_trail_level_off_writes_nothing(method: str) -> None:
    assert written("off", method) == []


def test_binding_an_actor_name_does_not_affect_other_loggers() -> None:
    records: list[EventDict] = []
    log = audit_log(records.append, node="0001", clock=lambda: 0.0, logical_clock=lambda: 0, level="full")
    one, other = log.bind(actor="one"), log.bind(actor="other")
    other.info("x")
    one.info("x")
    log.info("x")
    assert [record.get("actor") for record in records] == ["other", "one", "node"]


@pytest.mark.parametrize(
    ("environment", "level"),
    [({}, "full"), ({"RAFT_TRAIL_LEVEL": ""}, "full"), *(({"RAFT_TRAIL_LEVEL": name}, name) for name in LEVELS)],
)
def test_audit_trail_level_is_read_from_the_environment(environment: Mapping[str, str], level: Level) -> None:
    assert level_from(environment) == level


def test_unknown_audit_trail_level_is_a_one_line_error() -> None:
    with pytest.raises(TrailError, match=r"^RAFT_TRAIL_LEVEL must be one of off, .*, not 'loud'\.$"):
        level_from({"RAFT_TRAIL_LEVEL": "loud"})
