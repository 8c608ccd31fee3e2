"""Readiness and liveness checks, and the reasons that they give."""

import time
from dataclasses import replace

import pytest

from actors.consensus.role import Role
from actors.consensus.status import RaftStatus
from server.monitoring.core_query import CoreQuery
from server.monitoring.health import BEHIND_MAX, ReadinessState, as_text, liveness, readiness

FOLLOWS = ReadinessState(
    at=100.0,
    standing=RaftStatus(
        role=Role.FOLLOWER,
        term=3,
        leader="0002",
        heard_at=99.5,
        last_index=9,
        commit_index=9,
        lags={},
        disk_stands_still=False,
    ),
    serves=3,
    applied=9,
    leader_timeout_s=1.0,
)


def test_follower_with_a_reachable_leader_is_ready() -> None:
    assert as_text(readiness(FOLLOWS)).splitlines() == [
        "[+] leader: 0002 is leader in term 3",
        "[+] log: 0 committed entries not yet applied",
        "[+] disk: accepting writes",
        "ok",
    ]


@pytest.mark.parametrize(
    ("condition", "standing", "reason"),
    [
        ({}, {"leader": None}, "[-] leader: no known leader in term 3"),
        ({"at": 101.0}, {}, "[-] leader: no contact with leader 0002 for 1.5 s"),
        ({"serves": 2}, {}, "[-] log: entries from earlier terms are not applied yet"),
        ({}, {"commit_index": 10 + BEHIND_MAX}, f"[-] log: {BEHIND_MAX + 1} committed entries not yet applied"),
        ({}, {"disk_stands_still": True}, "[-] disk: writes are stalled: the disk is full or hung"),
    ],
)
def test_readiness_names_the_failing_check(condition, standing, reason) -> None:
    said = as_text(readiness(replace(FOLLOWS, **condition, standing=replace(FOLLOWS.standing, **standing))))
    assert [line for line in said.splitlines() if line.startswith("[-]")] == [reason]
    assert said.endswith("\nnot ok\n")


def test_blocked_core_thread_fails_liveness(monkeypatch) -> None:
    monkeypatch.setattr("server.monitoring.core_query.TIMEOUT_S", 0.01)
    asked = []

    def ask() -> float:
        begun = time.monotonic()
        CoreQuery(asked.append).run(lambda: None)
        return time.monotonic() - begun

    assert as_text(liveness(ask)) == "[-] core: the core thread did not respond within 0 s\nnot ok\n"
    assert len(asked) == 1


def test_core_query_error_is_raised_in_the_caller_not_the_core_thread() -> None:
    core_query = CoreQuery(lambda do: do())
    assert core_query.run(lambda: 5) == 5
    with pytest.raises(ZeroDivisionError):
        core_query.run(lambda: 1 // 0)


def test_a_node_whose_store_is_stuck_is_not_live() -> None:
    assert as_text(liveness(lambda: 0.0, "the store is blocked")) == "[-] core: the store is blocked\nnot ok\n"
