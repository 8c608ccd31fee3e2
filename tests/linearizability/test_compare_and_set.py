"""The check of histories with cas agrees with trying every order."""

from collections import Counter
from itertools import combinations, permutations
from random import Random

from linearizability import Operation, Violation, as_cas, check_with_cas
from tests.sizes import sized

VALUES = ("", "a", "b", "c", "d")


def generated(random, number):
    kind, at = random.choice(("get", "put", "cas", "cas")), random.randrange(6)
    operation = Operation(
        client="c",
        mid=str(number),
        kind=kind,
        key="k",
        value=random.choice(VALUES),
        invoked_at=at,
        returned_at=at + random.randrange(4) if random.random() < 0.8 else None,
    )
    return as_cas(operation, random.choice(VALUES), result=random.random() < 0.4) if kind == "cas" else operation


def explains(order):
    value = ""
    for each in order:
        is_written = each.kind == "put" or (each.kind == "cas" and each.expected == value)
        is_wrong = each.value != value if each.kind == "get" else getattr(each, "result", True) != is_written
        if is_wrong and each.returned_at is not None:
            return False
        value = each.value if is_written else value
    return all(b.returned_at is None or a.invoked_at <= b.returned_at for a, b in combinations(order, 2))


def test_verdict_on_a_history_with_cas_equals_that_of_an_exhaustive_search():
    random, verdicts = Random(0), Counter()
    for _ in range(sized(4000)):
        history = [generated(random, number) for number in range(5)]
        found = check_with_cas(history)
        assert (found is None) == any(map(explains, permutations(history))), history
        verdicts[type(found)] += 1
    assert verdicts.keys() == {Violation, type(None)}


def test_history_with_many_concurrent_writes_is_decided():
    random, values, history = Random(0), [""], []
    for at in range(400):
        kind, expected = random.choice(("get", "put", "cas")), random.choice(values[-2:])
        operation = Operation(
            client="c",
            mid=str(at),
            kind=kind,
            key="k",
            value=values[-1] if kind == "get" else str(at),
            invoked_at=at - random.uniform(0, 100),
            returned_at=at + random.uniform(0, 100) if random.random() < 0.9 else None,
        )
        history.append(as_cas(operation, expected, result=expected == values[-1]) if kind == "cas" else operation)
        if kind == "put" or (kind == "cas" and expected == values[-1]):
            values.append(operation.value)
    assert check_with_cas(history) is None
