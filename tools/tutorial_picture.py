"""Regenerates `docs/kill-leader.png`, the diagram in the replica's tutorial, from a seeded run in virtual time.

Usage: `python -m tools.tutorial_picture`. Requires Chromium.
"""

import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from tests.harness.screenshot import screenshot

ROOT: Final = Path(__file__).resolve().parent.parent
PICTURE: Final = ROOT / "docs" / "kill-leader.png"
SEED: Final = 1
WINDOW_SIZE: Final = "900,560"
FRAMING: Final = """
<style>
header, footer, #side, #divider, #overview { display: none !important }
main { display: flex }
#stage { flex: 1 }
</style>
<script>setInterval(() => window.viewer?.show(3.2, 6.2), 500)</script>
"""
"""HTML that hides the page's controls and zooms to the seconds around the kill."""


def main() -> None:
    """Run the scenario, write its page, and take a screenshot."""
    with TemporaryDirectory() as directory:
        page = Path(directory, "run.html")
        _run(sys.executable, "-m", "simulator", "kill-leader", "--virtual", f"--seed={SEED}", f"--page={page}")
        page.write_text(page.read_text("utf-8").replace("</head>", f"{FRAMING}</head>", 1), "utf-8")
        screenshot(page.as_uri(), PICTURE, WINDOW_SIZE, "--virtual-time-budget=5000")


def _run(*command: str) -> None:
    subprocess.run(command, cwd=ROOT, check=True, stdout=subprocess.DEVNULL)  # noqa: S603 - fixed arguments


if __name__ == "__main__":
    main()
