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

from tests.harness.background import Background
from tests.harness.nodes import ROOT, Node, Nodes, endpoints_with_metrics
from tests.harness.screenshot import screenshot

PICTURE: Final = ROOT / "docs" / "console.png"
WINDOW_SIZE: Final = "1200,985"
BEFORE_S: Final = 45
AFTER_S: Final = 16


def write(node: Node, is_over: threading.Event) -> None:
    """Write sessions through a node until `is_over` is set."""
    with node.endpoint.connect(retries=True) as client:
        while not is_over.wait(0.01):
            with suppress(redis.ResponseError):
                client.set(f"session:{client.incr('visits')}", "x" * 200, ex=3600)


def main() -> None:
    """Run a cluster under load, kill its leader, and take a screenshot."""
    with TemporaryDirectory() as directory, Nodes(Path(directory), endpoints_with_metrics()) as nodes:
        leader = nodes.leader()
        followers = [node for node in nodes.all if node is not leader]
        with Background(partial(write, node) for node in 2 * followers):
            time.sleep(BEFORE_S)
            leader.kill()
            time.sleep(AFTER_S)
            url = f"http://{followers[0].endpoint.options[1]}/#overview?seconds=60"
            screenshot(url, PICTURE, WINDOW_SIZE, "--virtual-time-budget=900", "--hide-scrollbars")


if __name__ == "__main__":
    main()
