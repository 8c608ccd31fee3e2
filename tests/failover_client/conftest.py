"""The simulated cluster of the tests of sessions."""

import pytest

from tests.failover_client.application import SessionStage


@pytest.fixture
def stage():
    return SessionStage()
