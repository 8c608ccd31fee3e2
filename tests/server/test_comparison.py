"""Disputes and the quarantines of peers outlast a restart, and end when they no longer hold."""

from pathlib import Path
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from server.integrity_service import IntegrityService
from server.monitoring.cluster_health import integrity_problems, quarantined_nodes
from server.monitoring.report import Integrity
from tests.released.archives import unpack

A, B = (Integrity(digest=each, digest_index=9) for each in "ab")
COPY = replace(A, is_unconfirmed=True)


def restart(directory: Path, digest: str, *peers: Integrity | None, snapshot: int = 0) -> list[SimpleNamespace]:
    """Start node 0001, let it judge these reports of the other voters, and return the members as it then sees them."""
    service = IntegrityService(SimpleNamespace(last_index=lambda: 5, damage=""), directory, None, None, print)

    def members() -> list[SimpleNamespace]:
        reports = enumerate((replace(service.report(), digest=digest, digest_index=9 if digest else 0), *peers), 1)
        return [SimpleNamespace(node=f"{n:04}", role="follower", integrity=each) for n, each in reports]

    if snapshot:
        service._comparison.note_snapshot(snapshot)
    service._comparison.judge(SimpleNamespace(node="0001", members=members()))
    service.save()
    return members()


@pytest.mark.parametrize(
    ("later", "problems", "files"),
    [
        (("", B, None), ["data_differs"], ["DISPUTED-0002"]),
        (("a", None, None), ["data_differs"], ["DISPUTED-0002"]),
        (("", B), ["data_differs"], ["DISPUTED-0002"]),
        (("a", A, A), [], []),
        (("a", Integrity(is_quarantined=True), A), [], ["QUARANTINED-0002"]),
        (("a", B, B), ["quarantined"], ["QUARANTINED"]),
        (("",), [], ["QUARANTINED-0002"]),
        (("a",), [], ["QUARANTINED-0002"]),
        (("", Integrity(is_quarantined=True), None), [], ["QUARANTINED-0002"]),
    ],
)
def test_dispute_lasts_until_a_majority_agrees_or_the_peer_is_removed(tmp_path, later, problems, files) -> None:
    assert not list(integrity_problems(restart(tmp_path, "", Integrity(), None)))
    restart(tmp_path, "a", B, None)
    restart(tmp_path, *later)
    assert [each.kind for each in integrity_problems(restart(tmp_path, "", None, None))] == problems
    assert [each.name for each in tmp_path.iterdir()] == files


@pytest.mark.parametrize("peers", [(A, Integrity(is_quarantined=True)), (Integrity(quarantined_peers=("0003",)),)])
def test_quarantine_of_a_peer_is_known_until_that_peer_denies_it(tmp_path, peers) -> None:
    restart(tmp_path, "a", *peers)
    assert [each.name for each in tmp_path.iterdir()] == ["QUARANTINED-0003"]
    assert quarantined_nodes(restart(tmp_path, "", A, None)) == quarantined_nodes(restart(tmp_path, "", A)) == {"0003"}
    restart(tmp_path, "", A, A)
    assert not quarantined_nodes(restart(tmp_path, "", A))


@pytest.mark.parametrize(("peer", "file"), [(A, "QUARANTINED-0004"), (B, "QUARANTINED"), (None, "DISPUTED-0004")])
def test_removed_peer_is_quarantined_only_if_a_majority_agrees_with_this_node(tmp_path, peer, file) -> None:
    restart(tmp_path, "a", None, None, B)
    assert not list(integrity_problems(restart(tmp_path, "", None, None)))
    restart(tmp_path, "a", peer, peer)
    assert [each.name for each in tmp_path.iterdir()] == [file]


@pytest.mark.parametrize("peer", [None, B])
def test_differing_peer_that_never_learns_of_the_majority_is_quarantined_at_its_removal(tmp_path, peer) -> None:
    restart(tmp_path, "a", None, B)
    members = restart(tmp_path, "a", A, peer)
    assert not members[0].integrity.is_disputed
    assert not [*integrity_problems(members), *quarantined_nodes(members)]
    assert quarantined_nodes(restart(tmp_path, "a", A)) == {"0003"}


def test_outvoted_peer_that_fails_before_its_quarantine_is_quarantined_at_its_removal(tmp_path) -> None:
    assert not list(integrity_problems(restart(tmp_path, "a", A, B)))
    assert quarantined_nodes(restart(tmp_path, "a", A)) == {"0003"}


def test_released_records_of_disputes_and_quarantines_are_read(tmp_path) -> None:
    unpack(Path(__file__).parents[1] / "released" / "dispute_1.tar.xz", tmp_path)
    members = restart(tmp_path / "0001", "", None, None)
    assert [each.kind for each in integrity_problems(members)] == ["data_differs"]
    assert quarantined_nodes(members) == {"0004"}


@pytest.mark.parametrize(
    ("peers", "is_confirmed"),
    [
        ((A, A), True),
        ((A,), True),
        ((COPY, COPY), True),
        ((A, Integrity(is_quarantined=True)), True),
        ((A, A, A, None), True),
        ((A, A, None, None), False),
        ((A, None), False),
        ((A, B), False),
    ],
)
def test_snapshot_is_confirmed_by_all_voters_or_an_independent_majority(tmp_path, peers, is_confirmed) -> None:
    restart(tmp_path, "", None, None, snapshot=7)
    assert restart(tmp_path, "a", *peers)[0].integrity.is_unconfirmed != is_confirmed
    assert (tmp_path / "UNCONFIRMED").exists() != is_confirmed


def test_comparison_before_a_snapshot_does_not_confirm_it(tmp_path) -> None:
    assert restart(tmp_path, "a", A, A, snapshot=20)[0].integrity.is_unconfirmed


def test_snapshot_is_unconfirmed_after_an_immediate_crash(tmp_path) -> None:
    service = IntegrityService(SimpleNamespace(last_index=lambda: 5, damage=""), tmp_path, None, None, print)
    service._comparison.note_snapshot(7)
    assert restart(tmp_path, "a", A, B)[0].integrity.is_unconfirmed


def test_released_record_of_an_unconfirmed_snapshot_is_read(tmp_path) -> None:
    unpack(Path(__file__).parents[1] / "released" / "unconfirmed_1.tar.xz", tmp_path)
    assert {each.kind for each in integrity_problems(restart(tmp_path / "0001", "a", A, B))} == {"data_differs"}
