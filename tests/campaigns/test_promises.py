"""The checks of the campaign `bursts` notice each broken promise."""

import pytest

from tests.campaigns.support.promises import LIMIT, breach

FULL = [True] * LIMIT


@pytest.mark.parametrize(
    ("promise", "kept", "broken"),
    [
        ("limit", [[*FULL, False], [0]], [FULL, [1]]),
        ("limit", [FULL[1:], [1]], [FULL[1:], [0]]),
        ("limit", [FULL], [FULL, [{"error": "UNKNOWN"}]]),
        ("rough limit", [FULL * 3], [FULL * 3, [1]]),
        ("lock", [[True, False], [False, True]], [[True, False], [True, True]]),
        ("semaphore", [FULL, FULL], [FULL, FULL[1:]]),
        ("unique", [["a", "b"], ["c"]], [["a", "b"], ["a"]]),
        ("unique", [["a"]], [["a", None]]),
        ("spread", [[1, 2], [3, 1]], [[1, 1], [2, 2]]),
    ],
)
def test_outcomes_must_keep_the_promise(promise, kept, broken) -> None:
    assert breach(promise, kept, kept) is None
    assert breach(promise, broken, kept)


def test_only_a_rough_limit_may_admit_as_many_as_with_redis() -> None:
    many = [FULL * 4]
    assert breach("rough limit", many, many) is None
    assert breach("limit", many, many)
