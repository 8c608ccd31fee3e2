"""Only a majority of all voters, with digests of the same comparison, outvotes a member."""

from itertools import product

import pytest

from server.monitoring.digests import Verdict, verdict_on
from server.monitoring.report import Integrity


@pytest.mark.parametrize(
    ("digests", "voters", "verdict"),
    [
        ("a1 a1 b1", "012", Verdict.AGREES),
        ("b1 a1 a1", "012", Verdict.OUTVOTED),
        ("b1 a2 a2", "012", Verdict.UNKNOWN),
        ("a1", "012", Verdict.UNKNOWN),
        ("a1 b1", "012", Verdict.DISPUTED),
        ("a1 b1 c1", "012", Verdict.DISPUTED),
        ("b1 a1 a1", "01234", Verdict.DISPUTED),
        ("b1 a1 a1", "01", Verdict.DISPUTED),
        ("b1 a1 b1", "1", Verdict.OUTVOTED),
    ],
)
def test_verdict_on_the_first_member(digests: str, voters: str, verdict: Verdict) -> None:
    reports = {str(n): Integrity(digest=each[0], digest_index=int(each[1])) for n, each in enumerate(digests.split())}
    assert verdict_on("0", reports, tuple(voters)) is verdict


def test_quarantined_members_do_not_count_towards_a_majority() -> None:
    odd = Integrity(digest="b", is_quarantined=True)
    assert verdict_on("0", {"0": Integrity(digest="a"), "1": odd, "2": odd}, ("0", "1", "2")) is Verdict.UNKNOWN


@pytest.mark.parametrize("size", [2, 3, 4, 5])
def test_copies_of_wrong_data_never_outvote_a_correct_member_or_block_an_independent_majority(size: int) -> None:
    kinds = {
        "right": Integrity(digest="a"),
        "wrong": Integrity(digest="b"),
        "right copy": Integrity(digest="a", is_unconfirmed=True),
        "wrong copy": Integrity(digest="b", is_unconfirmed=True),
        "down": None,
    }
    voters = [str(n) for n in range(size)]
    for cluster in product(kinds, repeat=size):
        if cluster.count("wrong") > size / 2 or ("right" not in cluster and "down" not in cluster):
            continue
        reports = {node: kinds[kind] for node, kind in zip(voters, cluster, strict=True) if kinds[kind]}
        for node, own in reports.items():
            verdict = verdict_on(node, reports, voters)
            if cluster.count("right") > size / 2:
                assert verdict is (Verdict.AGREES if own.digest == "a" else Verdict.OUTVOTED), cluster
            elif own.digest == "a":
                assert verdict is not Verdict.OUTVOTED, cluster
            else:
                assert verdict_on(node, reports, voters, is_strict=True) is not Verdict.AGREES, cluster


@pytest.mark.parametrize(("is_disputed", "verdict"), [(False, Verdict.AGREES), (True, Verdict.UNKNOWN)])
def test_copy_does_not_end_a_dispute_with_a_member_that_is_down(is_disputed: bool, verdict: Verdict) -> None:
    reports = {"0": Integrity(digest="a", is_disputed=is_disputed), "1": Integrity(digest="a", is_unconfirmed=True)}
    assert verdict_on("0", reports, ("0", "1", "2")) is verdict
