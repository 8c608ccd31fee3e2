"""A replicated object gives the results of a plain one whose process never ended, or advice that leads to them."""

from collections import Counter

import pytest

from tests.sizes import sized
from tests.typed_raft.objects.plain_oracle import Program
from tests.typed_raft.objects.sweeping import seeds

pytestmark = pytest.mark.sweep


def test_each_result_equals_that_of_the_plain_class_once_the_advice_is_followed(monkeypatch):
    followed = Counter()
    for seed in seeds(sized(2000, sample=30), monkeypatch):
        program = Program(seed)
        try:
            program.run()
        except Exception as error:
            error.add_note("\n".join([f"seed {seed}", *program.log, str(program.migrations), program.source()]))
            raise
        followed += program.followed
    assert followed.keys() - {"outer path"} == {
        "other places",
        "computed field",
        "undeclared attribute",
        "alias",
        "Convert",
        "Rename",
    }


@pytest.mark.parametrize(
    "seed",
    [
        pytest.param(402, id="a whole tree below a list of another class"),
        pytest.param(428, id="a whole tree below a dict of another class"),
        pytest.param(504, id="a second Convert of a field in a recursive union"),
        pytest.param(784, id="a converted model with an unset field in a union"),
        pytest.param(2300, id="a third Convert of an inherited field at an inner path"),
        pytest.param(2367, id="a later Convert at an inner path, after one of the whole record"),
        pytest.param(1807, id="a read needs a Convert at the inner path itself"),
        pytest.param(2456, id="an unchanged tree whose inner records have tags and sets"),
    ],
)
def test_advice_for_a_rare_program_ends_and_converts_each_record_once(seed):
    Program(seed).run()
