"""The replicator under test, unless a file needs other settings."""

import pytest

from tests.actors.replication.replicator_stage import Stage


@pytest.fixture
def stage() -> Stage:
    return Stage()
