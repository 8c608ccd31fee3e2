"""Regenerates `docs/play.png`, the picture of `play --browser` in the README and the replica's tutorial.

Usage: `python -m tools.play_picture`. Requires Chromium.
"""

from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from tests.audit.browser import browser
from tests.documents import DOCS
from tests.simulator.play.browser.view import View, playing

PICTURE: Final = DOCS / "play.png"
COMMANDS: Final = (
    "put fruit quince",
    "wait 0.5",
    "partition 0",
    "put fruit fig 0 &",
    "timeout 3 &",
    "wait until became leader",
    "wait 0.0012",
)


def main() -> None:
    """Cut the leader off, let the majority elect another, and take a screenshot."""
    with (
        TemporaryDirectory(ignore_cleanup_errors=True) as directory,
        browser(Path(directory, "profile")) as chrome,
        playing(Path(directory)) as play,
    ):
        view = View(chrome, play.address)
        view.start_afresh()
        view.enter(*COMMANDS)
        chrome.picture(PICTURE)


if __name__ == "__main__":
    main()
