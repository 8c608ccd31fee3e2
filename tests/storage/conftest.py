"""Fixtures for storage tests. Files go to a memory file system if there is one, because the tests sync often."""

from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from storage import SqliteStorage
from tests.storage.faulty import Connected
from tests.storage.places import IN_MEMORY, opened


@pytest.fixture
def place() -> Iterator[Path]:
    with TemporaryDirectory(dir=IN_MEMORY) as directory:
        yield Path(directory)


@pytest.fixture
def connected() -> Iterator[Connected]:
    """Yield a connection factory, and close the connections that a test abandons, as a crashed process does."""
    made = Connected()
    yield made
    for connection in made.connections:
        connection.close()


@pytest.fixture
def storage(place: Path, connected: Connected) -> SqliteStorage:
    """A new storage, whose connection can be made to fail."""
    return opened(place, connected)
