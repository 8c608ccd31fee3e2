"""Only a majority of all voters, with digests of the same comparison, outvotes a member."""

import pytest

from protocol.health.digests import Verdict, verdict_on
from protocol.health.report import Integrity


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
