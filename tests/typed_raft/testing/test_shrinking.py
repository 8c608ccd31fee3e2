"""`explore` finds what breaks an invariant, and prints a short test that shows it."""

import re
import tempfile

import pytest

from tests.machines import book
from tests.machines.book import Book, Cancel, Place, Side, prices_do_not_cross, volume_is_the_sum
from typed_raft.testing import VirtualCluster, explore, exploring, shrinking

INVARIANTS = [volume_is_the_sum, prices_do_not_cross]


@pytest.fixture(autouse=True)
def _cheap_and_in_tmp_path(tmp_path, monkeypatch) -> None:
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    monkeypatch.setattr(shrinking, "_FRUITLESS_TRIES_MAX", 100)


def _pasted(failure):
    defined = {}
    exec(str(failure.value).partition("\n\n")[2], defined)
    return defined["test_shrunk_failure"]


@pytest.mark.parametrize(
    ("bug", "fewest"),
    [("three matches", 5), ("overflow", 4), ("cancel after a fill", 3), ("reused id", 4), ("fifth amendment", 6)],
)
def test_bug_is_shrunk_to_a_test_that_fails_until_it_is_fixed(bug, fewest, monkeypatch) -> None:
    monkeypatch.setattr(book, "PLANTED", [bug])
    with pytest.raises(AssertionError, match="the invariant") as failure:
        explore(Book, book.any_request, invariants=INVARIANTS)
    assert fewest <= str(failure.value).count("cluster.submit(") <= 2 * fewest
    with pytest.raises(AssertionError, match=re.search(r"the invariant \w+", str(failure.value))[0]):
        _pasted(failure)()
    book.PLANTED.clear()
    _pasted(failure)()


@pytest.mark.processes
def test_failure_in_the_cluster_is_shrunk_too(monkeypatch) -> None:
    monkeypatch.setattr(exploring, "_LENGTHS", ())
    monkeypatch.setattr(book, "PLANTED", ["cancel after a fill"])
    with pytest.raises(AssertionError, match="paste this test of 3 requests"):
        explore(Book, book.any_request, invariants=INVARIANTS)


def test_lambda_and_local_function_are_copied_into_the_test() -> None:
    def local(book):
        return book.last_id < 2

    for invariants in [lambda _: True, lambda book: len(book.orders) < 1], [local]:
        with pytest.raises(AssertionError) as failure:
            explore(Book, book.any_request, invariants=invariants)
        with pytest.raises(AssertionError, match="the invariant"):
            _pasted(failure)()


@pytest.mark.parametrize(
    ("invariant", "text"),
    [
        (lambda book: book.last_id > 0, "In the initial state, the invariant <lambda> does not hold"),
        (lambda _: "too many orders", "returns 'too many orders', not True or None"),
    ],
)
def test_invariant_is_checked_before_any_command(invariant, text) -> None:
    with pytest.raises(AssertionError, match=text) as failure:
        explore(Book, book.any_request, invariants=[invariant])
    with pytest.raises(AssertionError, match=text):
        _pasted(failure)()


@pytest.mark.processes
def test_generator_and_invariants_get_copies_of_the_state() -> None:
    def request(random, state):
        drawn = book.any_request(random, state)
        state.orders.clear()
        return drawn

    found = explore(Book, request, invariants=[*INVARIANTS, lambda state: state.orders.clear()], seeds=[0])
    assert found.requests["Cancel"].succeeded > found.requests["Cancel"].refused


def test_cluster_fails_at_the_command_that_breaks_an_invariant() -> None:
    cluster = VirtualCluster(Book, invariants=[lambda book: bool(book.orders) or not book.last_id])
    cluster.submit(Place(Side.BUY, 1, 1))
    with pytest.raises(AssertionError, match=r'After the command Cancel \{"id":1\}, the invariant'), cluster:
        cluster.submit(Cancel(1))
    with pytest.raises(ValueError, match="pass its class too"):
        VirtualCluster(invariants=INVARIANTS)
