"""The checker agrees with brute force, accepts correct stores, rejects broken ones, and stays fast."""

import random
from collections.abc import Callable, Hashable
from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from linearizability import Action, Commands, Request, Unexplained, judge
from linearizability.contradiction import Contradiction
from linearizability.requests import ANYTHING
from linearizability.search import Search
from tests.linearizability.effort import Effort
from tests.linearizability.stores import (
    Command,
    Execute,
    Store,
    execute,
    history,
    is_linearizable_by_brute_force,
    mixed,
)
from tests.sizes import sized

pytestmark = pytest.mark.sweep

COMMANDS: list[Command] = [
    ("GET", "x"),
    ("SET", "x", "a"),
    ("SET", "y", "b"),
    ("SET", "x", "b", "NX"),
    ("SET", "y", "a", "XX"),
    ("SET", "x", "a", "GET"),
    ("APPEND", "y", "a"),
    ("DEL", "x"),
    ("DEL", "x", "y"),
    ("EXISTS", "y"),
    ("EXISTS", "x", "y"),
    ("MGET", "x", "y"),
    ("MSET", "x", "a", "y", "a"),
    ("INCR", "n"),
    ("GET", "n"),
    (("INCR", "n"), ("SET", "x", "b")),
    (("GET", "y"), ("INCR", "n")),
]


@st.composite
def small_histories(draw: st.DrawFn) -> list[Request]:
    """What up to six clients see of a store that may execute requests at the wrong time."""
    store: Store = {}
    seen = []
    for asked in draw(st.lists(st.sampled_from(COMMANDS), min_size=1, max_size=6)):
        invoked_at = draw(st.integers(0, 8))
        lasted = draw(st.sampled_from([0, 1, 2, 4, 8, None]))
        answered = execute(store, asked) if lasted is not None or draw(st.booleans()) else None
        returned_at = None if lasted is None else invoked_at + lasted
        seen.append(Request(client="c", asked=asked, answered=answered, invoked_at=invoked_at, returned_at=returned_at))
    return seen


class WithoutHints(Commands):
    """The same model without its optional search hints."""

    def action(self, request: Request) -> Action:
        action = super().action(request)
        return Action(keys=action.keys, step=action.step)


@given(small_histories())
def test_linearizability_checker_agrees_with_brute_force(history: list[Request]) -> None:
    expected = is_linearizable_by_brute_force(history)
    assert (judge(history) is None) == expected
    assert (judge(history, model=WithoutHints()) is None) == expected


def test_linearizability_checker_and_brute_force_agree_on_many_valid_and_invalid_histories() -> None:
    rng = random.Random(4)
    verdicts = {True: 0, False: 0}
    for _ in range(1_000):
        store: Store = {}
        seen = []
        for asked in rng.choices(COMMANDS, k=rng.randint(2, 5)):
            invoked_at, lasted = rng.randint(0, 8), rng.choice([0, 1, 2, 4, 8, None])
            answered = execute(store, asked) if lasted is not None or rng.random() < 0.5 else None
            returned_at = None if lasted is None else invoked_at + lasted
            seen.append(
                Request(client="c", asked=asked, answered=answered, invoked_at=invoked_at, returned_at=returned_at)
            )
        expected = is_linearizable_by_brute_force(seen)
        found = judge(seen)
        assert (found is None) == expected, seen
        if isinstance(found, Unexplained):
            assert not is_linearizable_by_brute_force(found.requests), found
        verdicts[expected] += 1
    assert min(verdicts.values()) >= 200, verdicts


@pytest.mark.parametrize("shared", [0.0, 0.1, 0.3], ids="{} on several keys".format)
@pytest.mark.parametrize("unknown", [0.0, 0.02], ids="{} unknown".format)
def test_linearizability_checker_accepts_the_history_of_a_correct_store_in_few_steps(
    shared: float, unknown: float
) -> None:
    for seed in range(2):
        seen = history(seed, 600, mixed(50, shared), unknown=unknown)
        with Effort() as effort:
            assert judge(seen) is None
        assert effort.calls < 400_000


def test_unfinished_linearizability_search_of_a_correct_history_suspects_no_contradiction() -> None:
    model = Commands()
    looked = 0
    for seed in range(12):
        seen = [each for each in history(seed, 120, mixed(4 + seed % 3, 0.1 * (seed % 4))) if each.returned_at]
        group = [(request, model.action(request)) for request in seen]
        search = Search(group, model.initial)
        for steps in (50, 100, 150):
            if search.finds_an_order(steps) is None:
                assert Contradiction(group, model, search).suspected() is None
                looked += 1
    assert looked >= 20


def test_linearizable_history_stays_so_with_an_unknown_initial_state() -> None:
    """`Contradiction` checks only the end of a history, where a read may return any earlier write."""
    both = (("INCR", "n"), ("INCR", "m"))
    commands: list[Command] = [("INCR", "n"), ("GET", "n"), ("INCR", "m"), ("GET", "m"), both, both]
    for seed in range(sized(2_000)):
        seen = history(seed, 8, lambda rng, _: rng.choice(commands), clients=4, unknown=0.3)
        model = Commands(seen)
        assert Search([(request, model.action(request)) for request in seen], ANYTHING).finds_an_order(), seed


def test_linearizability_checker_uses_a_transaction_with_unknown_outcome_to_explain_another_key() -> None:
    seen = [
        Request(client="a", asked=("SET", "m", "5"), invoked_at=5, returned_at=None),
        Request(client="b", asked=(("INCR", "m"), ("INCR", "k")), invoked_at=2, returned_at=None),
        Request(client="c", asked=("INCR", "k"), answered=2, invoked_at=3, returned_at=7),
        Request(client="d", asked=(("GET", "k"), ("INCR", "m")), answered=("2", 7), invoked_at=8, returned_at=11),
    ]
    assert is_linearizable_by_brute_force(seen)
    assert judge(seen) is None


def stale_read(store: Store, asked: Command, past: Store) -> Hashable:
    return execute(dict(past), asked)


def lost_update(store: Store, asked: Command, past: Store) -> Hashable:
    return execute(dict(store), asked)


def applied_twice(store: Store, asked: Command, past: Store) -> Hashable:
    execute(store, asked)
    return execute(store, asked)


def read_of_what_was_never_written(store: Store, asked: Command, past: Store) -> Hashable:
    return "never written"


def half_of_it(store: Store, asked: Command, past: Store) -> Hashable:
    """Only the first key is written."""
    execute(store, asked[:3] if asked[0] == "MSET" else asked[0])
    return execute(dict(store), asked)


def broken(bug: Callable[[Store, Command, Store], Hashable], commands: set[object], every: int) -> Execute:
    """A store that executes every nth of these commands wrongly."""
    past: Store = {}
    executed = 0

    def executing(store: Store, asked: Command) -> Hashable:
        nonlocal past, executed
        executed += asked[0] in commands
        if executed == every:
            executed = 0
            return bug(store, asked, past)
        if executed == 1:
            past = dict(store)
        return execute(store, asked)

    return executing


@pytest.mark.parametrize(
    ("bug", "commands", "every"),
    [
        (stale_read, {"GET"}, 20),
        (lost_update, {"INCR"}, 20),
        (applied_twice, {"INCR"}, 20),
        (read_of_what_was_never_written, {"GET"}, 20),
        (half_of_it, {"MSET"}, 2),
        (half_of_it, {("INCR", "c0"), ("INCR", "c1")}, 2),
    ],
    ids=["stale read", "lost update", "applied twice", "never written", "MSET in halves", "transaction in halves"],
)
def test_linearizability_checker_rejects_the_history_of_a_broken_store_citing_few_requests(
    bug: Callable[[Store, Command, Store], Hashable], commands: set[object], every: int
) -> None:
    for seed in (1, 2):
        seen = history(seed, 600, mixed(6, 0.2), clients=4, executing=broken(bug, commands, every))
        found = judge(seen)
        assert isinstance(found, Unexplained)
        assert len(found.requests) <= 8
        assert isinstance(judge(found.requests), Unexplained)


def test_every_reply_cited_in_a_linearizability_violation_is_needed_for_it() -> None:
    seen = history(1, 600, mixed(6, 0.2), clients=4, executing=broken(lost_update, {"INCR"}, every=20))
    found = judge(seen)
    assert isinstance(found, Unexplained)
    culprit = max(found.requests, key=lambda each: each.returned_at or 0)
    without = [replace(each, answered=None, returned_at=None) if each == culprit else each for each in seen]
    assert len(found.requests) >= 2
    assert judge(without) != found
