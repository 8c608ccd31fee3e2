"""Earlier releases, installed from the history of the repository. `.ci/run` requires the commits in this file."""

import io
import shutil
import subprocess
import zipfile
from functools import cache
from pathlib import Path

import pytest

from tests.installed.environment import ROOT, Environment, made_in

OLDEST = "ddb52b6a650afa3991dfac05bf08eed342b5dd8b"
"""The oldest commit that can run beside this one: the first with data version 9."""

FIRST_RELEASE = "7ebd8698560eaf8416369f8af3abdb773f9473f8"
"""Release 0.1.0."""

BEFORE_SESSIONS = "d36b5705ca9f0bff552cd34d5aef1e667e5f06d4"
"""Release 0.2.0."""

BEFORE_TIMERS = "5ef8c623a170f66235ee9b31a6cea070d6306b80"
"""Release 0.3.0."""

BEFORE_CLASS_VERSIONS = "5d2be4b1bdf7fc6285578d9a86c3aa420c99241e"
"""Release 0.4.0."""

BEFORE_DIGESTS = "cbb5802540353ff2a75797e5b177b1e6cc11fad9"
"""Release 0.5.0."""

BEFORE_OUTVOTED_NODES_STOP = "d319c132177e64702c6992c375d3b5ed4488f98b"
"""Release 0.6.0."""

BEFORE_INLINE_HASHES = "67d1ba9c9775d45b533ddee458c11e488703f47b"
"""Release 0.7.0."""

BEFORE_INLINE_COLLECTIONS = "310834b56313c6e4cfe1496ab8ebafb886031047"
"""Release 0.9.0."""

BEFORE_STABLE_RELEASE = "3c6076d9de77511eb8f2f5bd47270e8531386c52"
"""Release 0.10.0."""

BEFORE_FORMER_KEYS = "d62b27fb30480e6106a6375722789d8f80d0151b"
"""Release 1.0.0."""

PREVIOUS = "d62b27fb30480e6106a6375722789d8f80d0151b"
"""The latest release, 1.0.0."""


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
