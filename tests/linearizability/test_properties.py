"""The checker agrees with a real register, with a check by brute force, and stays quick on hard histories."""

import itertools
import random
import tracemalloc
from collections.abc import Sequence
from dataclasses import replace
from typing import Literal

import pytest
from hypothesis import given
from hypothesis import strategies as st

from linearizability import Operation, check
from tests.linearizability.effort import Effort

pytestmark = pytest.mark.sweep

FOREVER = float("inf")


def operation(
    number: int, kind: Literal["get", "put"], value: str, invoked_at: float, returned_at: float | None
) -> Operation:
    return Operation(
        client=f"{number % 8:04X}",
        mid=f"m{number}",
        kind=kind,
        key="k",
        value=value,
        invoked_at=invoked_at,
        returned_at=returned_at,
    )


def is_linearizable_by_brute_force(history: Sequence[Operation]) -> bool:
    """Apply the definition: some subset of the unknown puts, in some order, is a run of one register."""
    completed = [each for each in history if each.returned_at is not None]
    unknown = [each for each in history if each.returned_at is None and each.kind == "put"]
    return any(
        is_run_of_one_register(order)
        for count in range(len(unknown) + 1)
        for taken in itertools.combinations(unknown, count)
        for order in itertools.permutations([*completed, *taken])
    )


def is_run_of_one_register(order: Sequence[Operation]) -> bool:
    value = ""
    latest_invocation = -FOREVER
    for each in order:
        if each.returned_at is not None and each.returned_at < latest_invocation:
            return False
        if each.kind == "get" and each.value != value:
            return False
        latest_invocation = max(latest_invocation, each.invoked_at)
        value = each.value
    return True


def random_tiny_history(rng: random.Random) -> list[Operation]:
    """Up to seven operations on few values and few instants, so that ties, overlaps and repeated values are common."""
    history = []
    for number in range(rng.randint(1, 7)):
        kind: Literal["get", "put"] = "put" if rng.random() < 0.5 else "get"
        values = ["a", "b"] if kind == "put" else ["a", "b", "a", "b", ""]
        invoked_at = rng.randint(0, 6) if kind == "put" else rng.randint(1, 10)
        returned_at = None if rng.random() < 0.15 else invoked_at + rng.choice([0, 1, 1, 2, 3, 6])
        history.append(operation(number, kind, rng.choice(values), invoked_at, returned_at))
    return history


@st.composite
def atomic_histories(draw: st.DrawFn, min_size: int = 0, max_size: int = 40) -> list[Operation]:
    """What clients see of a real register, which executes each operation at an instant between its two ends."""
    instants = st.integers(0, 30)
    history: list[Operation] = []
    value = ""
    size = draw(st.integers(min_size, max_size))
    executed_at = sorted(draw(st.lists(instants, min_size=size, max_size=size)))
    for number, instant in enumerate(executed_at):
        invoked_at = instant - draw(st.integers(0, 8))
        returned_at = None if draw(st.integers(0, 5)) == 0 else instant + draw(st.integers(0, 8))
        if draw(st.booleans()):
            history.append(operation(number, "get", value, invoked_at, returned_at))
            continue
        written = draw(st.sampled_from(["a", "b", f"v{number}"]))
        if returned_at is not None or draw(st.booleans()):
            value = written
        history.append(operation(number, "put", written, invoked_at, returned_at))
    return draw(st.permutations(history))


def contended_history(seed: int, operations: int, clients: int, values: int, unknown: float) -> list[Operation]:
    """The history of one real register, with `clients` that always have a request in flight."""
    rng = random.Random(seed)
    free_at = [rng.random() for _ in range(clients)]
    spans = []
    for number in range(operations):
        client = rng.randrange(clients)
        invoked_at = free_at[client]
        executed_at = invoked_at + rng.random()
        free_at[client] = executed_at + rng.random()
        spans.append((executed_at, number, invoked_at, free_at[client]))
    history = []
    value = ""
    for executed_at, number, invoked_at, answered_at in sorted(spans):
        returned_at = None if rng.random() < unknown else answered_at
        if rng.random() < 0.5:
            history.append(operation(number, "get", value, invoked_at, returned_at))
        else:
            value = f"v{rng.randrange(values)}"
            history.append(operation(number, "put", value, invoked_at, returned_at))
        assert invoked_at <= executed_at <= answered_at
    return history


@given(atomic_histories())
def test_linearizability_checker_accepts_the_history_of_a_real_register(history: list[Operation]) -> None:
    assert check(history) is None


@given(atomic_histories(min_size=1, max_size=6), st.data())
def test_linearizability_checker_accepts_a_changed_reply_only_where_brute_force_does(
    history: list[Operation], data: st.DataObject
) -> None:
    place = data.draw(st.integers(0, len(history) - 1))
    answer = data.draw(st.sampled_from(["", "a", "b", "never written"]))
    changed = [*history]
    changed[place] = replace(history[place], kind="get", value=answer)
    assert (check(changed) is None) == is_linearizable_by_brute_force(changed)


def test_linearizability_checker_and_brute_force_agree_on_tiny_valid_and_invalid_histories() -> None:
    rng = random.Random(4)
    verdicts = {True: 0, False: 0}
    for _ in range(2_000):
        history = random_tiny_history(rng)
        expected = is_linearizable_by_brute_force(history)
        assert (check(history) is None) == expected, history
        verdicts[expected] += 1
    assert min(verdicts.values()) >= 500, verdicts


def test_reported_linearizability_violation_is_minimal() -> None:
    rng = random.Random(5)
    sizes = set()
    for _ in range(2_000):
        violation = check(random_tiny_history(rng))
        if violation is None:
            continue
        core = violation.operations
        sizes.add(len(core))
        assert not is_linearizable_by_brute_force(core)
        for left_out in core:
            if left_out.kind == "get":
                assert is_linearizable_by_brute_force([each for each in core if each is not left_out])
            assert is_linearizable_by_brute_force([each for each in core if each.value != left_out.value])
    assert sizes >= {1, 2, 3, 4}


@pytest.mark.parametrize("clients", [8, 16], ids="{} clients".format)
@pytest.mark.parametrize("values", [2, 10, 10_000], ids="{} values".format)
@pytest.mark.parametrize("unknown", [0.0, 0.1], ids="{} unknown".format)
def test_linearizability_checker_accepts_a_contended_history_in_few_steps(
    clients: int, values: int, unknown: float
) -> None:
    history = contended_history(2, 16_000 // clients, clients=clients, values=values, unknown=unknown)
    with Effort() as effort:
        assert check(history) is None
    assert effort.calls < 5_000_000


@pytest.mark.parametrize(
    ("values", "operations", "calls"), [(3, 1_000, 15_000_000), (10, 250, 2_000_000), (10_000, 1_000, 15_000_000)]
)
def test_linearizability_checker_finds_a_stale_read_in_a_contended_history_in_few_steps(
    values: int, operations: int, calls: int
) -> None:
    history = contended_history(2, operations, clients=8, values=values, unknown=0.0)
    last_write = operation(2_000, "put", "last", 10_000, 10_001)
    stale_read = operation(2_001, "get", history[-1].value, 10_002, 10_003)
    with Effort() as effort:
        violation = check([*history, last_write, stale_read])
    assert effort.calls < calls
    assert violation is not None
    assert {last_write, stale_read} <= set(violation.operations)


def test_explaining_a_stale_read_in_a_long_history_costs_only_a_few_linearizability_checks() -> None:
    history = contended_history(2, 8_000, clients=8, values=10**9, unknown=0.01)
    (place,) = [place for place, each in enumerate(history) if place > 7_900 and each.kind == "get"][:1]
    with Effort() as accepted:
        assert check(history) is None
    history[place] = replace(history[place], value=history[place - 1_000].value)
    with Effort() as refused:
        violation = check(history)
    assert violation is not None
    assert violation.operations[-1] == history[place]
    assert refused.calls < 5 * accepted.calls


def test_linearizability_checker_decides_ten_thousand_operations_on_a_thousand_keys_in_few_steps() -> None:
    history = [
        replace(each, key=f"k{key}")
        for key in range(1_000)
        for each in contended_history(key, 10, clients=8, values=10_000, unknown=0.0)
    ]
    with Effort() as effort:
        assert check(history) is None
    assert effort.calls < 1_000_000


def test_linearizability_checker_memory_grows_linearly_with_the_operations() -> None:
    def peak(operations: int) -> int:
        history = [operation(n, "put", f"v{n}", n, n + 0.5) for n in range(operations)]
        tracemalloc.start()
        try:
            assert check(history) is None
            return tracemalloc.get_traced_memory()[1]
        finally:
            tracemalloc.stop()

    assert peak(12_000) < 5 * peak(3_000)


@pytest.mark.parametrize("returned_at", [1_000, None], ids=["answered", "unknown"])
def test_linearizability_checker_decides_hundreds_of_concurrent_puts_in_few_steps(returned_at: float | None) -> None:
    numbers = list(range(400))
    puts = [operation(n, "put", f"v{n}", n / 1_000, returned_at) for n in numbers]
    random.Random(3).shuffle(numbers)
    reads = [operation(n, "get", f"v{n}", 2 + at, 2 + at) for at, n in enumerate(numbers[:133])]
    again = replace(reads[0], invoked_at=2_000, returned_at=2_000)
    with Effort() as effort:
        assert check(puts + reads) is None
        assert check([*puts, *reads, again]) is not None
    assert effort.calls < 12_000_000


def test_linearizability_checker_lets_a_put_with_unknown_outcome_explain_only_one_change_of_value() -> None:
    puts = [operation(n, "put", f"v{n % 2}", n / 100, None) for n in range(20)]
    reads = [operation(20 + n, "get", f"v{n % 2}", 1 + n, 1.5 + n) for n in range(21)]
    with Effort() as effort:
        assert check(puts + reads[:20]) is None
        assert check(puts + reads) is not None
    assert effort.calls < 300_000
