"""The checks of the campaign `long-outages` notice each kind of failure, and accept an honest error."""

import pytest

from tests.campaigns.support.tellers import check_jobs, check_transfers


@pytest.mark.parametrize(
    ("ledger", "outcomes", "failure"),
    [
        (["0 a 0", "1 a 2"], ["done", "conflict", "error UNKNOWN lost", "error UNKNOWN lost"], None),
        (["0 a 0", "0 a 1"], ["done", "done"], "without its WATCH"),
        (["0 a 0", "1 a 0"], ["error UNKNOWN lost"], "ran 2 times"),
        ([], ["done"], "ran 0 times"),
        (["0 a 0"], ["conflict"], "ran 1 times"),
        (["0 a 0"], ["error LOADING no leader"], "ran 1 times"),
    ],
)
def test_ledger_must_match_the_reported_transfers(ledger: list[str], outcomes: list[str], failure: str | None) -> None:
    assert [str(failure) in each for each in check_transfers(ledger, {"a": outcomes})] == [True] * bool(failure)


@pytest.mark.parametrize(
    ("left", "outcomes", "failure"),
    [
        ([2], ["done 1", "empty"], None),
        ([], ["done 1", "error UNKNOWN lost"], None),
        ([], ["error UNKNOWN lost", "done 2"], None),
        ([], ["done 1", "error LOADING no leader"], "[2] are lost"),
        ([], ["done 1", "error Socket closed unexpectedly"], "[2] are lost"),
        ([], ["error UNKNOWN lost", "done 1", "error LOADING no leader"], "[2] are lost"),
        ([], ["error LOADING no leader", "done 2", "error UNKNOWN lost"], "[1] are lost"),
        ([], ["error UNKNOWN lost"], "[2] are lost"),
        ([1, 2], ["done 1"], "[1] exist twice"),
    ],
)
def test_each_job_must_be_done_left_or_reported(left: list[int], outcomes: list[str], failure: str | None) -> None:
    assert [str(failure) in each for each in check_jobs("a", 2, left, outcomes)] == [True] * bool(failure)


def test_each_logged_loss_accounts_for_one_job() -> None:
    assert [len(list(check_jobs("a", 2, [], ["empty"], logged))) for logged in (1, 2)] == [1, 0]
