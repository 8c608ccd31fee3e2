"""The order of the log explains the history of every kind of client, so a wrong reply cannot hide in a hard one."""

from dataclasses import replace
from itertools import islice

import pytest

from linearizability import model_check
from simulator.explore.generation.generator import generate_scenario
from simulator.explore.generation.selection import seeds_of
from simulator.virtual import simulate
from simulator.virtual.redis import history_check
from tests.simulator.virtual.scenario_files import play_file
from tests.sizes import sized

NAMES = ("redis", "sessions", "streams", "blocking", "hidden_writes")


@pytest.fixture(autouse=True)
def search_gives_up(monkeypatch) -> None:
    search = model_check._check_group

    def give_up(group, model, steps_max, zero_s):
        return model_check._undecided(group, steps_max) if group else search(group, model, steps_max, zero_s)

    monkeypatch.setattr(model_check, "_check_group", give_up)


@pytest.mark.parametrize("seed", [seed for name in NAMES for seed in islice(seeds_of(name, 0), sized(20, sample=1))])
def test_order_of_the_log_alone_decides_a_run(seed: int) -> None:
    played = simulate(generate_scenario(seed), seed)
    assert not played.findings
    assert history_check.ONE_COPY not in played.report.not_checked


def test_command_and_transaction_with_the_same_write_are_not_mistaken_for_each_other() -> None:
    assert not play_file("command-and-transaction-with-the-same-write").findings


def test_blocking_command_that_is_resent_with_less_time_is_found_in_the_log() -> None:
    assert not play_file("blocking-command-is-resent-with-less-time").findings


@pytest.mark.parametrize("is_provable", [True, False])
def test_wrong_reply_fails_a_run_although_the_search_gives_up(is_provable, monkeypatch) -> None:
    with_draws, seed = history_check.with_draws, next(seeds_of("pipelines", 0))

    def falsified(history):
        at = next(at for at, each in enumerate(history) if each.asked[0] == "INCR" and each.answered)
        history[at] = replace(history[at], answered=100_001)
        return with_draws(history)

    monkeypatch.setattr(history_check, "with_draws", falsified)
    if not is_provable:
        monkeypatch.setattr(model_check.Contradiction, "suspected", lambda _: None)
    (finding,) = simulate(generate_scenario(seed), seed).findings
    assert finding.checker == "linearizability"
    assert ("the order of the log does not explain" in finding.sentence) != is_provable
