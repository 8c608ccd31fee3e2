"""A test that fails during a machine pause is rerun; one that fails by itself is not."""

from itertools import chain, repeat

import pytest

from tests.standstill import Standstill

pytest_plugins = "pytester"

SECOND_TIME = """
    import pytest
    plays = []

    @pytest.fixture(scope="module")
    def shared():
        return []

    def test_is_late_once(shared):
        shared.append(1)
        plays.append(1)
        assert shared == [1]
        assert len(plays) == 2

    def test_the_next_one(shared):
        pass
"""


def test_test_that_failed_while_the_machine_was_suspended_is_rerun(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(SECOND_TIME)
    stood_s = chain((0.0, 24.6), repeat(24.6))
    done = pytester.inline_run("-p", "no:cacheprovider", plugins=[Standstill(lambda: next(stood_s))])
    done.assertoutcome(passed=2)


def test_tests_rerun_after_a_machine_pause_are_named_in_the_pytest_summary(
    pytester: pytest.Pytester, capsys: pytest.CaptureFixture[str]
) -> None:
    pytester.makepyfile(SECOND_TIME)
    stood_s = chain((0.0, 24.6), repeat(24.6))
    pytester.inline_run("-p", "no:cacheprovider", plugins=[Standstill(lambda: next(stood_s))])
    assert "test_is_late_once: it failed while the machine stood still for 24.6 s" in capsys.readouterr().out


@pytest.mark.parametrize("stood_s", [chain((0.0,), repeat(0.0)), (0.0, 5.0, 5.0, 9.0, 9.0, 12.0, 12.0, 12.0)])
def test_test_that_fails_without_a_machine_pause_or_repeatedly_stays_failed(stood_s, pytester: pytest.Pytester) -> None:
    pytester.makepyfile("def test_fails():\n    assert False\n\ndef test_holds():\n    pass\n")
    each = iter(stood_s)
    done = pytester.inline_run("-p", "no:cacheprovider", plugins=[Standstill(lambda: next(each))])
    done.assertoutcome(passed=1, failed=1)
