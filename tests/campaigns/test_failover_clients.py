"""The checks of `python -m tests.campaigns client-failover`, and the snippets that it takes from the guide."""

import ast

import pytest

from tests.campaigns.client_failover import CLIENTS
from tests.campaigns.support.failover_clients import NODE_JS, Round, source_of

COUNTED = Round("key", acknowledged={"0": (1.0, "1"), "2": (4.0, "1")})


@pytest.mark.parametrize(
    ("stored", "faults"),
    [
        ({"0": "1", "2": "1"}, []),
        ({"0": "1", "1": "1", "2": "1"}, []),
        ({"0": "1"}, ["increment 2 was lost"]),
        ({"0": "1", "1": "2", "2": "1"}, ["increment 1 was executed 2 times"]),
    ],
)
def test_failover_benchmark_requires_an_increment_to_run_once_if_acknowledged_and_at_most_once_otherwise(
    stored, faults
) -> None:
    assert list(COUNTED.faults(stored)) == faults


def test_longest_gap_in_the_failover_benchmark_includes_a_client_that_never_resumes() -> None:
    assert (COUNTED.longest_gap_s(2.0, 5.0), COUNTED.longest_gap_s(2.0, 30.0)) == (2.0, 26.0)


@pytest.mark.parametrize("name", CLIENTS)
def test_guide_has_a_code_snippet_for_every_client_library_of_the_failover_benchmark(name: str) -> None:
    source = source_of(name)
    assert "store" in source if name in NODE_JS else ast.parse(source).body
