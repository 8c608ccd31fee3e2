"""Small file systems of their own for a test: an image, mounted over a loop device, and gone when the test is over."""

import contextlib
import os
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Final

import pytest

MB: Final = 1_000_000
IMAGE_MB: Final = {"ext4": 60, "btrfs": 120, "xfs": 320}
"""The approximate minimum size of each file system."""

FREE_MB: Final = 40
"""Free space that the ballast file leaves at first."""

TOOL_S: Final = 20.0


def _tool(*command: str | Path) -> None:
    """Run a tool; raises CalledProcessError, with what it said."""
    subprocess.run(command, check=True, capture_output=True, text=True, timeout=TOOL_S)


@contextmanager
def disk(kind: str, directory: Path) -> Iterator[Path]:
    """Where a new file system is mounted; the test is skipped where there can be none."""
    if os.geteuid() != 0 or not Path("/dev/loop-control").exists():
        pytest.skip("only root can mount an image, and only where there are loop devices")
    if shutil.which(f"mkfs.{kind}") is None:
        pytest.skip(f"mkfs.{kind} is not installed")
    image, place = directory / f"{kind}.img", directory / kind
    with ExitStack() as undo:
        image.touch()
        undo.callback(image.unlink)
        os.truncate(image, IMAGE_MB[kind] * 2**20)
        _tool(f"mkfs.{kind}", "-q", image)
        place.mkdir()
        try:
            _tool("mount", "-o", "loop", image, place)
        except subprocess.CalledProcessError as error:
            pytest.skip(f"no {kind} can be mounted here: {error.stderr.strip()}")
        undo.callback(_tool, "umount", place)
        yield place


def limited(place: Path, limit_mb: int) -> Path:
    """A btrfs directory with a quota."""
    _tool("btrfs", "quota", "enable", place)
    _tool("btrfs", "subvolume", "create", place / "limited")
    _tool("btrfs", "qgroup", "limit", f"{limit_mb}M", place / "limited")
    return place / "limited"


def take(ballast: Path, *, leave_mb: int = 0) -> None:
    """Fill the disk with a file, leaving the given free space."""
    with ballast.open("ab", buffering=0) as file:
        there = max(shutil.disk_usage(ballast.parent).free - leave_mb * MB, 0)
        with contextlib.suppress(OSError):
            os.posix_fallocate(file.fileno(), 0, there)
        for size in () if leave_mb else (MB, 4096):
            with contextlib.suppress(OSError):
                file.seek(0, os.SEEK_END)
                while file.write(bytes(size)):
                    pass


def give_back(ballast: Path) -> None:
    """Free the space again; some file systems count it only after a sync."""
    ballast.unlink()
    _tool("sync", "--file-system", ballast.parent)


@contextmanager
def unwritable(directory: Path) -> Iterator[None]:
    """Make the directory read-only meanwhile; skip the test where that is impossible."""
    if os.geteuid() != 0:
        directory.chmod(0o555)
        yield
        directory.chmod(0o755)
        return
    with ExitStack() as undo:
        try:
            _tool("mount", "--bind", directory, directory)
            undo.callback(_tool, "umount", directory)
            _tool("mount", "-o", "remount,ro,bind", directory)
        except subprocess.CalledProcessError as error:
            pytest.skip(f"nothing can be mounted read only here: {error.stderr.strip()}")
        yield
