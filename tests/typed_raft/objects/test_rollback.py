"""A caught nested command leaves no trace in loops, random numbers, caches or its own exception."""

import functools
import gc
import random
import weakref
from collections import Counter
from contextlib import suppress
from dataclasses import dataclass

import pytest

from typed_raft import Map, Replicated, SortedMap, command
from typed_raft.objects.execution import savepoints


class Script(Replicated):
    """An object whose commands run the test's functions."""

    table: dict[int, int] = {}  # noqa: RUF012  # every object gets a copy
    members: set[int] = set()  # noqa: RUF012
    row: list[int] = []  # noqa: RUF012
    entries: Map[int, int]
    ordered: SortedMap[int, int]
    accounts: Map[str, list[int]]

    @command
    def run(self) -> None:
        RESULTS.append(FUNCTIONS[-1](self))


FUNCTIONS, RESULTS = [], []
"""The functions of the running commands."""


def inside(script, function):
    FUNCTIONS.append(function)
    try:
        script.run()
        return RESULTS.pop()
    finally:
        FUNCTIONS.pop()


def attempt(self, change):
    def fail(self):
        change(self)
        raise LookupError

    with suppress(LookupError):
        inside(self, fail)


@pytest.fixture
def script(monkeypatch):
    monkeypatch.setattr(savepoints, "_EAGER_SUCCESSES", 10**9)
    monkeypatch.setattr(savepoints, "_EAGER_SIZE", 10**9)
    return Script.local()


def add(collection, key):
    if isinstance(collection, set | list):
        collection.add(key) if isinstance(collection, set) else collection.insert(0, key)
    else:
        collection[key] = key


def remove(collection, key):
    collection.remove(key) if isinstance(collection, set | list) else collection.pop(key)


LOOPS = [
    *((field, iter) for field in ("table", "members", "row", "entries", "ordered")),
    *((field, reversed) for field in ("table", "row", "ordered")),
    ("table", lambda table: (key for key, _ in table.items())),
    ("table", lambda table: iter(table.values())),
]


@pytest.mark.parametrize(("field", "loop"), LOOPS)
def test_loop_sees_each_element_once_or_the_call_fails(script, field, loop):
    gc.freeze()  # as in the worker, so that the search for loops skips the objects of other tests
    outcomes = Counter()
    for seed in range(60):
        draws = random.Random(seed)
        keys = draws.sample(range(100), draws.randrange(2, 16))
        deleted, how = draws.sample(keys, draws.choice([0, 0, 1, len(keys) // 2])), draws.randrange(4)

        def change(self, key, how=how, kept=(*{*keys} - {*deleted},), draws=draws):
            collection = getattr(self, field)
            for each in range(100, 100 + draws.randrange(30)) if how == 0 else ():
                add(collection, each)
            collection.clear() if how == 1 else how and remove(collection, key if how == 2 else draws.choice(kept))

        def visit(self, deleted=deleted, change=change):
            collection, seen = getattr(self, field), []
            for key in deleted:
                remove(collection, key)
            expected = list(loop(collection))
            for key in loop(collection):
                seen.append(key)
                with suppress(RuntimeError):  # a caller cannot hide the error
                    attempt(self, functools.partial(change, key=key))
            return seen, expected

        script.delete_object()
        inside(script, lambda self, keys=keys: [add(getattr(self, field), each) for each in keys])
        try:
            seen, expected = inside(script, visit)
        except RuntimeError as error:
            outcomes[str(error)] += 1
            assert deleted or field == "members" or loop is reversed
            assert sorted(getattr(script, field)) == sorted(keys)
        else:
            assert seen == expected, seed
    assert any("loop over a copy" in each for each in outcomes) == (field in {"table", "members"})
    assert all("loop over a copy" in each or "keys changed during iteration" in each for each in outcomes), outcomes


def test_call_that_starts_again_draws_the_same_random_numbers(monkeypatch):
    monkeypatch.setattr(savepoints, "_EAGER_SIZE", 0)
    draws = []

    def spin(self):
        draws.append((random.random(), random.gauss()))
        attempt(self, lambda _: draws.append(random.random()))

    for _ in range(2):
        inside(Script.local(), spin)
    assert (len(draws), len(set(draws)), draws[:2], draws[4:6]) == (8, 4, draws[2:4], draws[6:])


def weakly_cached(function):
    cache = weakref.WeakKeyDictionary()
    return lambda self: cache[self] if self in cache else cache.setdefault(self, function(self))


@pytest.mark.parametrize("cache", [functools.lru_cache, functools.cache, weakly_cached])
def test_value_behind_a_cache_is_restored(script, cache):
    account = cache(lambda self: self.accounts["ann"])
    inside(script, lambda self: self.accounts.update(ann=[1]))
    inside(script, lambda self: (account(self).append(2), attempt(self, lambda self: account(self).append(3))))
    assert script.accounts["ann"] == [1, 2]


def test_cache_forgets_what_it_has_learned_in_a_command_that_is_undone(script):
    account = functools.cache(lambda self: self.accounts.setdefault("ann", []))
    inside(script, lambda self: (attempt(self, lambda self: account(self).append(1)), account(self).append(2)))
    assert script.accounts["ann"] == [2]


def test_value_in_a_global_variable_is_restored(script):
    held = []
    inside(script, lambda self: (held.append(self.row), attempt(self, lambda _: held[0].append(1))))
    assert script.row == []


@dataclass(frozen=True, slots=True)
class FrozenError(Exception):
    row: list[int]


def caused_by(cause):
    (error := ValueError()).__cause__ = cause
    return error


@pytest.mark.parametrize(
    ("make", "read"),
    [
        (ValueError, lambda error: error.args[0]),
        (lambda row: ValueError({"rows": [row]}), lambda error: error.args[0]["rows"][0]),
        (FrozenError, lambda error: error.row),
        (lambda row: caused_by(KeyError(row)), lambda error: error.__cause__.args[0]),
        (lambda row: ExceptionGroup("", [KeyError(row)]), lambda error: error.exceptions[0].args[0]),
    ],
)
def test_exception_keeps_the_values_with_which_it_was_raised(script, make, read):
    def fail(self):
        self.row.append(2)
        raise make(self.row)

    def call(self):
        self.row.append(1)
        try:
            inside(self, fail)
        except Exception as error:  # noqa: BLE001
            return read(error), list(self.row)

    assert inside(script, call) == ([1, 2], [1])


def test_exception_keeps_the_identity_of_values_that_the_rollback_does_not_change(script):
    def fail(self):
        self.row.append(1)
        raise ValueError(self, self.table, self.entries)

    def call(self):
        with pytest.raises(ValueError, match="Map") as raised:
            inside(self, fail)
        return [a is b for a, b in zip(raised.value.args, (self, self.table, self.entries), strict=True)]

    assert inside(script, call) == [True] * 3
