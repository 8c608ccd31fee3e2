"""Injecting a bug into a copy of the code, and running a story with that copy."""

import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from tests.audit.faults.table import Fault

ROOT: Final = Path(__file__).resolve().parents[3]

_COPIED: Final = ("messages", "actors")
"""The packages that faults change. All others are imported from `ROOT`."""


def copied(to: Path) -> Path:
    """Copy the code to the directory `to`, and compile it there, so that a fault costs no more than its own module."""
    for name in _COPIED:
        shutil.copytree(ROOT / name, to / name, ignore=shutil.ignore_patterns("__pycache__"))
    subprocess.run([sys.executable, "-m", "compileall", "-q", str(to)], env={}, check=True)
    return to


@contextmanager
def put(fault: Fault, code: Path) -> Iterator[None]:
    """Apply `fault` temporarily to the copy `code`; the text that it replaces must occur exactly once."""
    path = code / fault.file
    text = path.read_text("utf-8")
    assert text.count(fault.right) == 1, f"{fault.file} holds {text.count(fault.right)} times: {fault.right}"
    path.write_text(text.replace(fault.right, fault.wrong), "utf-8")
    try:
        yield
    finally:
        shutil.copy2(ROOT / fault.file, path)  # with its time, by which Python knows what it has compiled


def told(fault: Fault, seed: int, code: Path, trails: Path) -> Path:
    """Run the story `seed` with the faulty code, and return the directory `trails`."""
    of_snapshots = ["snapshots"] if fault.of_snapshots else []
    command = [sys.executable, "-m", "tests.audit.stories", str(trails), str(seed), str(fault.trouble_s), *of_snapshots]
    environment = {"PYTHONPATH": f"{code}{os.pathsep}{ROOT}", "PYTHONDONTWRITEBYTECODE": "1"}
    with put(fault, code):
        subprocess.run(command, cwd=code, env=environment, check=True, timeout=60)
    return trails
