"""The browser that the tests of the live view share."""

import tempfile
from pathlib import Path

import pytest

from tests.audit.browser import browser, chromium


@pytest.fixture(scope="package")
def chrome():
    chromium()
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as profile, browser(Path(profile)) as running:
        yield running
