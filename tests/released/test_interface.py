"""The released interface still exists. See "What stays compatible" in `docs/upgrading.md`."""

import pytest
import redis

from tests.released.interface import inputs, outputs, python_names, released


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
def test_released_python_names_take_their_arguments() -> None:
    breaks = list(python_names.breaks(released("python_names")))
    if not hasattr(redis.RedisError(), "status_code"):  # our errors inherit that argument from a newer redis-py
        breaks = [each for each in breaks if not each.endswith("`status_code`")]
    assert not breaks, "\n".join(breaks)


def test_released_commands_options_and_variables_exist() -> None:
    assert set(released("inputs")) - set(inputs.offered()) == set()


@pytest.mark.processes
def test_released_json_keys_routes_and_metrics_exist(tmp_path) -> None:
    assert set(released("outputs")) - set(outputs.offered(tmp_path)) == set()


def example(first, second=0, *, third=0):
    """A current signature, which the test below compares with older ones."""


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("example first *", []),
        ("example * second first third", []),
        ("other first *", ["other is gone"]),
        ("example first * fourth=", ["example no longer takes `fourth`"]),
        ("example *", ["example now requires `first`"]),
        ("example first= *", ["example now requires `first`"]),
        ("example second first *", ["example no longer takes (second, first) by position"]),
        ("example first second= third= *", ["example no longer takes (first, second, third) by position"]),
    ],
)
def test_only_a_change_that_breaks_a_caller_is_reported(line, expected) -> None:
    assert list(python_names.breaks([f"{__name__}:{line}"])) == [f"{__name__}:{each}" for each in expected]
