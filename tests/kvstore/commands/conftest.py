"""The fixture that starts the reference Redis."""

from collections.abc import Iterator
from contextlib import closing

import pytest

from tests.kvstore.commands.reference import SERVER, Real, started


@pytest.fixture(scope="session")
def redis_server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Real]:
    if SERVER is None:
        pytest.skip("needs redis-server, to compare with")
    for path in started(tmp_path_factory.mktemp("redis")):
        with closing(Real(path)) as server:
            yield server


@pytest.fixture(scope="module")
def real(redis_server: Real) -> Real:
    """The shared Redis, without the keys of earlier files."""
    redis_server.reset()
    return redis_server
