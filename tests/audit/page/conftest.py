"""The browser that the tests of a module share."""

import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.audit.browser import Browser, browser, chromium


@pytest.fixture(scope="module")
def chrome() -> Iterator[Browser]:
    chromium()
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as profile, browser(Path(profile)) as running:
        yield running
