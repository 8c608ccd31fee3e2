"""A campaign runs each seed once, and its findings do not depend on which worker finishes first."""

import pytest

from simulator.explore.campaign.batches import Result, code_digest
from simulator.explore.campaign.campaign import Campaign, Plan
from simulator.explore.campaign.summary import CampaignReport, Summary
from simulator.explore.campaign.workers import WorkersError
from tests.simulator.explore.fake_workers import ManualWorkers, fail, fake_batch, play_other_code, result

WHOLE = Plan(first=100, count=50)


def campaign(plan: Plan, workers: ManualWorkers) -> Campaign:
    return Campaign(plan, workers, code=code_digest(), poll=workers.finish_one, has_time=lambda: True)


def results_of(plan: Plan, workers: ManualWorkers) -> list[Result]:
    return list(campaign(plan, workers).results())


def summarized(plan: Plan, workers: ManualWorkers) -> CampaignReport:
    summary = Summary(plan)
    for each in campaign(plan, workers).results():
        summary.add(each)
    return summary.conclude("all seeds played", code="", wall_s=1.0, branches=())


def test_fuzzing_plan_divides_the_seeds_into_batches() -> None:
    assert [batch.seeds for batch in Plan(first=3, count=20).batches()] == [range(3, 11), range(11, 19), range(19, 23)]


def test_fuzzing_batches_inherit_the_plans_option_to_restart_replicas_without_their_state() -> None:
    assert [batch.amnesia for batch in Plan(first=0, count=9, amnesia=True).batches()] == [True, True]


def test_fuzzing_plan_without_a_count_yields_batches_forever() -> None:
    batches = Plan(first=0, count=None).batches()
    assert [next(batches).seeds for _ in range(100)][-1] == range(792, 800)


@pytest.mark.parametrize("order", range(10))
def test_fuzzing_campaign_yields_results_in_seed_order(order: int) -> None:
    found = results_of(WHOLE, ManualWorkers(order=order))
    assert found == [result(seed, broken=seed % 10 == 7) for seed in range(100, 150)]


def test_fuzzing_summary_is_the_same_for_any_order_and_number_of_workers() -> None:
    alone = summarized(WHOLE, ManualWorkers(capacity=1))
    assert all(summarized(WHOLE, ManualWorkers(capacity=7, order=order)) == alone for order in range(10))


def test_fuzzing_campaign_keeps_workers_busy_within_their_capacity() -> None:
    workers = ManualWorkers(capacity=3)
    results = campaign(Plan(first=0, count=80), workers).results()
    next(results)
    assert 1 <= len(workers.under_way) <= 3
    results.close()


@pytest.mark.parametrize("order", range(10))
def test_fuzzing_campaign_stopping_at_the_first_failure_yields_no_later_seed(order: int) -> None:
    """Seed 117 may finish before seed 107."""
    plan = Plan(first=100, count=50, stop_at_failure=True, batch_seeds=2)
    workers = ManualWorkers(order=order)
    assert [each.seed for each in results_of(plan, workers)] == list(range(100, 108))
    assert workers.closed == [True]


def test_fuzzing_campaign_out_of_time_finishes_started_batches_and_starts_no_more() -> None:
    workers = ManualWorkers(capacity=2)
    plan = Plan(first=0, count=None)
    whole = Campaign(
        plan, workers, code=code_digest(), poll=workers.finish_one, has_time=lambda: len(workers.given) < 5
    )
    assert [each.seed for each in whole.results()] == list(range(40))
    assert workers.closed == [False]


def test_finished_fuzzing_campaign_closes_its_workers_gracefully() -> None:
    workers = ManualWorkers()
    results_of(WHOLE, workers)
    assert workers.closed == [False]


def test_interrupted_fuzzing_campaign_kills_its_workers() -> None:
    workers = ManualWorkers()

    def poll() -> None:
        raise KeyboardInterrupt

    broken_off = Campaign(WHOLE, workers, code=code_digest(), poll=poll, has_time=lambda: True)
    with pytest.raises(KeyboardInterrupt):
        list(broken_off.results())
    assert workers.closed == [True]


def test_fuzzing_campaign_refuses_results_from_different_code() -> None:
    workers = ManualWorkers(play_other_code)
    with pytest.raises(
        WorkersError, match=r"^A worker runs different code \(other\) than this command \(.*\): start .*\.$"
    ):
        results_of(WHOLE, workers)
    assert workers.closed == [True]


def test_failed_fuzzing_batch_raises_the_error_of_its_worker() -> None:
    with pytest.raises(WorkersError, match="explained: seven is not lucky"):
        results_of(WHOLE, ManualWorkers(fail))


def test_fake_fuzzing_batch_fails_exactly_the_seeds_ending_in_7() -> None:
    batch = next(Plan(first=0, count=20, batch_seeds=20).batches())
    assert [each.seed for each in fake_batch(batch).results if each.findings] == [7, 17]
