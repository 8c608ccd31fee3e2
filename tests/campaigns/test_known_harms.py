"""The campaign `job-queues` fails for exactly the harm that neither Redis nor a caveat explains."""

from collections import Counter

import pytest

from tests.campaigns.support.known_harms import KNOWN, unexplained
from tests.campaigns.support.tutorials import TUTORIALS
from tests.documents import DOCS


@pytest.mark.parametrize(
    ("library", "outage_s", "harm", "with_redis", "fails"),
    [
        ("Laravel", 120, "failed", "lost", False),
        ("Laravel", 40, "failed", "lost", True),
        ("Laravel", 40, "failed", "failed", False),
        ("BullMQ", 120, "lost", "repeated", True),
        ("huey", 120, "repeated", "failed", True),
        ("huey", 120, "refused", "failed", False),
    ],
)
def test_harm_fails_unless_redis_has_it_too_or_it_is_listed_for_that_library_and_outage(
    library, outage_s, harm, with_redis, fails
) -> None:
    assert len(list(unexplained(library, {2: Counter(), outage_s: Counter([harm])}, Counter([with_redis])))) == fails


def test_each_known_harm_names_a_library_and_quotes_a_caveat() -> None:
    caveats = (DOCS / "guarantees.md").read_text("utf-8").partition("## Caveats")[2]
    assert [each for each in KNOWN if each.library not in TUTORIALS or each.caveat not in caveats] == []
