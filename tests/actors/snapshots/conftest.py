"""The replicator and the log store under test."""

import pytest

from tests.actors.log_store_stage import Store, filled_store
from tests.actors.snapshots.snapshot_stage import SnapshotStage


@pytest.fixture
def stage() -> SnapshotStage:
    return SnapshotStage()


@pytest.fixture
def store() -> Store:
    return filled_store()
