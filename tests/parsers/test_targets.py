"""The checks of the campaign `parsers` pass on their seeds. This needs no atheris."""

import pytest

from tests.campaigns.parsers import PARSERS
from tests.parsers.targets import TARGETS


@pytest.mark.parametrize("name", sorted({*PARSERS, *TARGETS}))
def test_check_passes_on_its_seeds_and_on_their_first_halves(name):
    assert name in PARSERS
    target = TARGETS[name]
    for data in target.seeds():
        target.check(data)
        target.check(data[: len(data) // 2])
