"""Screenshots with Chromium, for the pictures in the documentation."""

import shutil
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory


def screenshot(url: str, picture: Path, window_size: str, *options: str) -> None:
    """Write a picture of a page, with these further options of Chromium. Exits if it is not installed."""
    chromium = shutil.which("chromium") or shutil.which("chromium-browser") or sys.exit("Chromium is not installed.")
    with TemporaryDirectory() as profile:
        fixed = ("--headless", "--no-sandbox", "--disable-background-networking", f"--user-data-dir={profile}")
        command = (chromium, *fixed, f"--window-size={window_size}", f"--screenshot={picture}", *options, url)
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL)  # fixed arguments
