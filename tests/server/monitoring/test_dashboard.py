"""The live page, in a real browser."""

import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.audit.browser import Browser, browser, chromium
from tests.server.monitoring.conftest import metrics_of


@pytest.fixture
def chrome() -> Iterator[Browser]:
    chromium()
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as profile, browser(Path(profile)) as running:
        yield running


REFRESHES_MAX = 4
"""Page refreshes per second; a slow machine has fewer."""


def until(chrome: Browser, expression: str, within_s: float = 60.0) -> int:
    """Wait until the expression is true in the page; returns how many refreshes began while it was false."""
    chrome.evaluate(
        "window.plainFetch ??= window.fetch.bind(window); window.missed = 0;"
        f"window.fetch = (...all) => {{ window.missed += !({expression}); return window.plainFetch(...all); }}; 0"
    )
    begun = time.monotonic()
    while not chrome.evaluate(expression):
        assert time.monotonic() - begun < within_s, chrome.evaluate("document.body.innerText")
        time.sleep(0.02)
    return chrome.evaluate("window.missed ?? 0")


@pytest.mark.processes
def test_dashboard_follows_a_killed_leader_and_shows_no_stored_data(nodes, chrome) -> None:
    with nodes.leader().endpoint.connect() as client:
        pipeline = client.pipeline(transaction=False)
        for number in range(10_000):
            pipeline.set(f"<img src=x onerror=alert({number})></script><script>alert(1)</script>", "<b>")
        pipeline.execute()
    leader = nodes.leader()  # after the writes, which can cause an election on a busy machine
    other = next(node for node in nodes.all if node is not leader)
    chrome.call("Page.navigate", url=f"http://{metrics_of(other)}/")
    until(chrome, "document.querySelectorAll('#members tr').length === 3")
    until(chrome, "document.querySelectorAll('td.leader').length === 1")
    assert chrome.evaluate("document.querySelectorAll('img, b, script:not(:last-of-type)').length") == 0
    assert "onerror" not in str(chrome.evaluate("document.body.innerText"))
    role = (
        f"[...document.querySelectorAll('#members tr')].find(row => row.innerText.includes('{leader.name}')).innerText"
    )
    leader.kill()
    assert until(chrome, f"{role}.includes('unreachable')") <= REFRESHES_MAX
    new = nodes.leader()
    found = f"document.querySelector('td.leader')?.parentNode.innerText.includes('{new.name}')"
    assert until(chrome, found) <= REFRESHES_MAX
    assert until(chrome, "document.querySelectorAll('#picture line').length > 0") <= REFRESHES_MAX
    assert chrome.errors == []
    leader.start()
    leader.wait_until_serving()
    until(chrome, "document.querySelectorAll('td.away').length === 0")
