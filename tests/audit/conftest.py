"""The recorded run that the time travel tests share, because noting every state in it is slow."""

import pytest

from tests.audit.noted_run import NotedRun


@pytest.fixture(scope="session")
def run(tmp_path_factory: pytest.TempPathFactory) -> NotedRun:
    """Return the shared run, which must not be changed."""
    return NotedRun(tmp_path_factory.mktemp("run"))
