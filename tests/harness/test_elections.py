"""An election of real nodes fails a test or benchmark, unless a fault was announced or the machine stalled."""

import os
from itertools import count

import pytest

from protocol.net.address import HostPort
from tests.harness import elections
from tests.harness.elections import STALL_S, ElectionCheck, Stalls, UnexpectedElectionError
from tests.harness.nodes import Nodes, until
from typed_raft.admin.membership import request_change
from typed_raft.admin.node_client import Access


def begun(*terms: int | None, stall_s: float = 0.0) -> ElectionCheck:
    """A check that reads these terms, one after another."""
    check = ElectionCheck(iter(terms).__next__, lambda: lambda: stall_s)
    check.begin()
    return check


def test_launcher_fails_on_an_election_without_a_machine_stall() -> None:
    with pytest.raises(UnexpectedElectionError, match="from 1 to 3"):
        begun(1, 3, stall_s=STALL_S / 2).verify()


def test_launcher_only_warns_about_an_election_on_a_machine_that_stalled(capsys: pytest.CaptureFixture[str]) -> None:
    begun(1, 3, stall_s=0.6).verify()
    assert "stalled for 0.60 s" in capsys.readouterr().err


def test_launcher_still_reports_at_the_end_an_election_that_came_before_a_fault() -> None:
    check = begun(1, 2)
    check.end()
    with pytest.raises(UnexpectedElectionError):
        check.verify()


@pytest.mark.parametrize("terms", [(2, 2), (2, None), (None,)])
def test_launcher_election_check_passes_for_an_unchanged_or_unknown_term(terms: tuple[int | None, ...]) -> None:
    begun(*terms).verify()


def test_launcher_counts_time_spent_waiting_for_a_processor_as_a_machine_stall(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    waited = count(7, 100)
    monkeypatch.setattr(elections, "waited_s", lambda _: next(waited))
    assert Stalls(lambda: [os.getpid()]).stop() >= 100


def test_launcher_counts_a_thread_blocked_on_the_disk_as_a_machine_stall(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(elections, "_blocked_threads", lambda _: ["1 2 3 4"])
    assert Stalls(lambda: [os.getpid()]).stop() >= STALL_S


@pytest.mark.processes
def test_launcher_fails_on_an_unexpected_election_of_real_nodes(tmp_path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A leadership transfer that was not announced stands in for a defect."""
    monkeypatch.setattr(elections, "STALL_S", float("inf"))

    with pytest.raises(UnexpectedElectionError), Nodes(tmp_path, size=2) as nodes:  # noqa: PT012  # raised on exit
        (follower,) = nodes.followers()
        arguments = "transfer", follower.id(), HostPort.parse(follower.name), Access()
        until(lambda: request_change(*arguments) is None, "leadership was not transferred")
