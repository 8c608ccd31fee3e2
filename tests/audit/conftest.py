"""Shared fixtures. The time travel tests share one recorded run, because noting every state in it is slow."""

import pytest

from tests.audit import machine_run
from tests.audit.noted_run import NotedRun
from tests.audit.trails import Replica, replicas


@pytest.fixture(scope="session")
def run(tmp_path_factory: pytest.TempPathFactory) -> NotedRun:
    """Return the shared run, which must not be changed."""
    return NotedRun(tmp_path_factory.mktemp("run"))


@pytest.fixture(scope="session")
def doors(tmp_path_factory: pytest.TempPathFactory) -> machine_run.MachineRun:
    """Return the shared run of a user's machine, which must not be changed."""
    return machine_run.record(tmp_path_factory.mktemp("doors"))


@pytest.fixture
def cluster() -> tuple[Replica, ...]:
    return replicas()
