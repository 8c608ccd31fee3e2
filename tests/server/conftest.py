"""The stage on which tests of the network run their nodes."""

from collections.abc import Iterator

import pytest

from tests.server.stage import Stage


@pytest.fixture
def stage() -> Iterator[Stage]:
    with Stage() as stage:
        yield stage
