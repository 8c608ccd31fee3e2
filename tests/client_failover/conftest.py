"""The simulated cluster of the tests of sessions."""

import pytest

from tests.client_failover.application import SessionStage


@pytest.fixture
def stage():
    return SessionStage()
