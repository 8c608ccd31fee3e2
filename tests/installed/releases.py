"""Earlier releases, installed from the history of the repository. `.ci/run` requires the commits in this file."""

import io
import shutil
import subprocess
import zipfile
from functools import cache
from pathlib import Path

import pytest

from tests.installed.environment import ROOT, Environment, made_in

PREVIOUS = "65beb9ea16c6e54216f3b29c0b70eb387f2ab1b5"
"""The latest release, 2.1.0. It is the oldest that can run beside this one."""

TOO_OLD = "01c185c0440139de413f42c88cf458bea86ec329"
"""The latest release that cannot run beside this one, 2.0.0."""

WITHOUT_SECRET = "c76f565c682034664fe0e7dacf3201283d437619"
"""The latest release whose clusters have data version 19, and so no secret: 1.1.0."""


def extract_source(commit: str, folder: Path) -> bool:
    """Write the files of a commit to `folder`. Returns False without git, or if the history lacks the commit."""
    archive = ["git", "-C", str(ROOT), "archive", "--format=zip", commit]
    if shutil.which("git") is None or (found := subprocess.run(archive, capture_output=True, check=False)).returncode:
        return False
    with zipfile.ZipFile(io.BytesIO(found.stdout)) as files:
        files.extractall(folder)
    return True


@cache
def release_of(commit: str, parent: Path) -> Environment:
    """The package of an earlier commit, from the repository's own history."""
    scratch = parent / f"release-{commit[:7]}"
    if not extract_source(commit, scratch / "source"):
        pytest.skip(f"needs git, and the commit {commit[:7]}: this is no clone, or a shallow one")
    return made_in(scratch, scratch / "source")
