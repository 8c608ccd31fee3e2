"""An sdist and a git URL install the same files as a wheel of the checkout; a zipped checkout runs as it is.

`test_installed.py` runs the commands, so identical files need no second run.
"""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.installed.environment import ROOT, Environment, call, first_datagram, made_in

pytestmark = [
    pytest.mark.processes,
    pytest.mark.skipif(not (shutil.which("git") and (ROOT / ".git").exists()), reason="needs git and a clone"),
]


@pytest.fixture(scope="module")
def repository(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A repository whose only commit is the working tree, including changes that are not committed yet."""
    path = tmp_path_factory.mktemp("repository")
    listing = ["git", "-C", str(ROOT), "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
    for name in subprocess.check_output(listing, text=True).split("\0"):
        if (ROOT / name).is_file():
            (path / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, path / name, follow_symlinks=False)
    git = ["git", "-C", str(path), "-c", "user.name=test", "-c", "user.email=test@example.org"]
    call([*git, "init"])
    call([*git, "add", "--all"])
    call([*git, "commit", "--no-gpg-sign", "--no-verify", "--message", "Snapshot"])
    return path


def files_of(environment: Environment) -> dict[str, bytes]:
    package = environment.packages / "typed_raft"
    paths = (path for path in package.rglob("*") if path.is_file() and path.suffix != ".pyc")
    return {path.relative_to(package).as_posix(): path.read_bytes() for path in paths}


def assert_same_installation(other: Environment, installed: Environment) -> None:
    ours, theirs = files_of(installed), files_of(other)
    assert [name for name in {*ours, *theirs} if ours.get(name) != theirs.get(name)] == []
    assert other.run("typed-raft", "--version").stdout.startswith("typed-raft ")


@pytest.mark.repeat
def test_sdist_installs_the_same_files_as_the_wheel(installed: Environment, repository: Path, tmp_path: Path) -> None:
    call([sys.executable, "-m", "hatchling", "build", "-t", "sdist", "-d", str(tmp_path / "dist")], cwd=repository)
    (sdist,) = (tmp_path / "dist").iterdir()
    assert_same_installation(made_in(tmp_path, sdist, compiled=False), installed)


def test_git_url_installs_the_same_files_as_the_wheel(installed: Environment, repository: Path, tmp_path: Path) -> None:
    assert_same_installation(made_in(tmp_path, f"git+{repository.as_uri()}", compiled=False), installed)


def test_a_replica_runs_from_an_unzipped_archive(repository: Path, tmp_path: Path) -> None:
    call(["git", "-C", str(repository), "archive", "--output", str(tmp_path / "source.zip"), "HEAD"])
    shutil.unpack_archive(tmp_path / "source.zip", tmp_path / "source")
    assert first_datagram([sys.executable, "node.py"], tmp_path / "source", {})["src"] == "0000"
