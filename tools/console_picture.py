"""Regenerates `docs/console.png`, the README's picture of the console after the leader of a real cluster was killed.

Usage: `python -m tools.console_picture`. Requires Chromium, and takes a minute.
"""

import threading
import time
from contextlib import suppress
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

import redis

from tests.audit.browser import browser
from tests.harness.background import Background
from tests.harness.nodes import ROOT, Node, Nodes, endpoints_with_metrics

PICTURE: Final = ROOT / "docs" / "console.png"
WIDTH: Final = 1200
HEIGHT: Final = 985
BEFORE_S: Final = 45
AFTER_S: Final = 16


def write(node: Node, is_over: threading.Event) -> None:
    """Write sessions through a node until `is_over` is set."""
    with node.endpoint.connect(retries=True) as client:
        while not is_over.wait(0.01):
            with suppress(redis.ResponseError):
                client.set(f"session:{client.incr('visits')}", "x" * 200, ex=3600)


def main() -> None:
    """Run a cluster under load with its console open, kill its leader, and take a screenshot.

    The browser starts before the load, because its start takes the nodes' CPU and disk for seconds.
    """
    with (
        TemporaryDirectory(ignore_cleanup_errors=True) as directory,
        browser(Path(directory, "profile")) as chrome,
        Nodes(Path(directory), endpoints_with_metrics()) as nodes,
    ):
        leader = nodes.leader()
        followers = [node for node in nodes.all if node is not leader]
        chrome.call("Emulation.setDeviceMetricsOverride", width=WIDTH, height=HEIGHT, deviceScaleFactor=1, mobile=False)
        chrome.call("Emulation.setScrollbarsHidden", hidden=True)
        chrome.call("Page.navigate", url=f"http://{followers[0].endpoint.options[1]}/#overview?seconds=60")
        with Background(partial(write, node) for node in 2 * followers):
            time.sleep(BEFORE_S)
            leader.kill()
            time.sleep(AFTER_S)
            chrome.picture(PICTURE)


if __name__ == "__main__":
    main()
