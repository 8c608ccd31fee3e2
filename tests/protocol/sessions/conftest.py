"""The simulated cluster of the tests of sessions."""

import pytest

from tests.protocol.sessions.application import SessionStage


@pytest.fixture
def stage():
    return SessionStage()
