"""A run can be limited to a number of steps; later violations are not looked for."""

import pytest

from simulator.scenarios.config import Virtual
from simulator.virtual import simulate
from simulator.virtual.runner import WHOLE
from simulator.virtual.world.node import Node
from simulator.virtual.world.world import ASSERTIONS, World
from tests.simulator.virtual import stage
from tests.simulator.virtual.cases import FORGETFUL, SEED, small
from tests.simulator.virtual.stage import FIRST, actor, only

PLAIN = small(Virtual())


def counting_to(number: int, steps_max: int) -> World:
    """Run a world with a step limit and an actor that fails at the given message."""

    def build(node: Node) -> None:
        def take(message: object) -> None:
            if message == number:
                raise ArithmeticError("it is too much")

        address = actor(node, "clerk", take)
        for message in range(1, 20):
            address.tell(message)

    played = stage.world(only(FIRST, build), steps_max=steps_max)
    played.play()
    return played


def test_simulation_stops_at_the_step_limit() -> None:
    played = counting_to(20, steps_max=7)
    assert (played.steps, played.is_cut_short) == (7, True)


def test_simulator_finds_a_violation_in_the_last_step_before_its_step_limit() -> None:
    (found,) = counting_to(7, steps_max=7).monitor.findings
    assert (found.rule, found.step) == (ASSERTIONS, 7)


def test_simulator_does_not_find_a_violation_after_its_step_limit() -> None:
    assert counting_to(8, steps_max=7).monitor.findings == []


def test_simulation_whose_step_limit_equals_the_steps_it_needs_is_not_cut_short() -> None:
    whole = counting_to(20, steps_max=19)
    assert (whole.steps, whole.is_cut_short) == (19, False)


def test_simulation_failure_is_reproduced_with_its_own_step_count_as_the_limit() -> None:
    failed = simulate(FORGETFUL, SEED)
    assert failed.findings
    again = simulate(FORGETFUL, SEED, steps_max=failed.steps)
    assert (again.findings, again.steps) == (failed.findings, failed.steps)


def test_simulation_cut_short_by_the_step_limit_has_no_violations_but_does_not_pass() -> None:
    played = simulate(PLAIN, SEED, steps_max=150)
    assert (played.findings, played.steps) == ((), 150)
    (whole,) = (check for check in played.report.checks if check.name == WHOLE)
    assert not whole.held
    assert whole.detail.startswith("no: it was stopped at step 150")
    assert not played.report.passed


@pytest.mark.parametrize("steps_max", [0, 1])
def test_simulator_respects_a_step_limit_of_zero_or_one(steps_max: int) -> None:
    assert simulate(PLAIN, SEED, steps_max=steps_max).steps == steps_max
