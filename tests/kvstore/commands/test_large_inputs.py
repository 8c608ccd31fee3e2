"""Large inputs take another path, in steps that release the GIL or with less work, to the same result."""

from itertools import product
from random import Random

import pytest

from kvstore.execution import glob
from kvstore.executor import BatchExecutor
from kvstore.keyspace import sorted_index
from kvstore.keyspace.keyspace import Keyspace
from tests.kvstore.single_leader import call


@pytest.mark.parametrize("steps_max", [1, 4])
def test_stepwise_glob_matching_gives_the_same_result_as_direct_matching(
    steps_max: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    rng = Random(1)
    patterns = ["".join(rng.choices(("a", "b", "*", "*", "?", "[^a]"), k=rng.randint(1, 7))) for _ in range(150)]
    texts = ["".join(letters) for length in range(8) for letters in product("ab", repeat=length)]
    expected = [list(filter(glob.matcher(pattern), texts)) for pattern in patterns]
    monkeypatch.setattr(glob, "_STEPS_MAX", steps_max)
    assert [list(filter(glob.matcher(pattern), texts)) for pattern in patterns] == expected


def test_sorting_in_runs_gives_the_same_order_as_one_sort(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sorted_index, "_RUN_MAX", 7)
    for count in (0, 7, 100):
        texts = [str(Random(number).random()) for number in range(count)]
        assert list(sorted_index.sorted_in_runs(iter(texts))) == sorted(texts)


@pytest.mark.parametrize("command", [("SDIFF",), ("ZDIFF", "301")])
def test_set_difference_with_many_small_sets_takes_linear_work(command: tuple[str, ...]) -> None:
    batch, names = BatchExecutor(Keyspace(), index=1, now_ms=1), [str(number) for number in range(300)]
    batch.execute(call("SADD", "all", "kept", *names))
    for name in names:
        batch.execute(call("SADD", name, name))
    before = batch.work
    assert batch.execute(call(*command, "all", *names)) == "*1\r\n$4\r\nkept\r\n"
    assert batch.work - before < 10 * len(names)
