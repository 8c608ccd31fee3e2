"""The browser that the console's tests share. It keeps a login for each node's address."""

import tempfile
from pathlib import Path

import pytest

from tests.audit.browser import browser
from tests.server.console.page import Page


@pytest.fixture(scope="package")
def page():
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as profile, browser(Path(profile)) as chrome:
        yield Page(chrome)
