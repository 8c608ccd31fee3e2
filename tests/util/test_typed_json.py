"""Threads may decode into a class for the first time at once."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

from util.installation import child_environment

RACE = """
import sys, threading, msgspec
from concurrent.futures import ThreadPoolExecutor
from util.typed_json import decode_json

def decode(kind):
    barrier.wait()
    return decode_json('{"name": "a", "parts": [{"sizes": [1]}]}', kind).parts[0].sizes

sys.setswitchinterval(1e-6)
barrier = threading.Barrier(2)
with ThreadPoolExecutor(2) as pool:
    for _ in range(2000):
        part = msgspec.defstruct("Part", [("sizes", tuple[int, ...])])
        whole = msgspec.defstruct("Whole", [("parts", list[part]), ("name", str)])
        assert list(pool.map(decode, [whole, whole])) == [(1,), (1,)]
"""


@pytest.mark.processes
def test_first_use_of_a_class_by_two_threads_does_not_crash_the_process():
    assert subprocess.run([sys.executable, "-c", RACE], env=child_environment(), check=False).returncode == 0


@pytest.mark.parametrize("package", ["protocol/health", "protocol/net", "server", "simulator/play", "typed_raft"])
def test_package_with_threads_passes_no_class_to_the_unlocked_decode(package):
    unlocked = re.compile(r"json\.decode\(.*type=(?!Raw\b)_?[A-Z]")
    files = list((Path(__file__).parents[2] / package).rglob("*.py"))
    assert files
    assert not [file for file in files if unlocked.search(file.read_text("utf-8"))]
