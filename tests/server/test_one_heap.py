"""Memory that one thread of a node has freed serves the others."""

import platform
import subprocess
import sys
from pathlib import Path

import pytest

from tests.harness.nodes import ROOT, Nodes

pytestmark = [
    pytest.mark.real_starts,
    pytest.mark.processes,
    pytest.mark.skipif(platform.libc_ver()[0] != "glibc", reason="only glibc has a heap per thread"),
]

THREAD_HEAP_BYTES = 64 * 2**20
"""The address space that glibc reserves for the heap of a thread, and the alignment of that space."""

THREADS_IN_TURN = """
import threading
from pathlib import Path
from server.resources import use_one_heap

def resident_mb():
    return int(Path("/proc/self/status").read_text().partition("VmRSS:")[2].split()[0]) // 1000

def work(done):
    values = [b"x" * 100_000 for _ in range(200)]
    del values[:-1]  # the last one keeps the heap from shrinking
    done.set()
    threading.Event().wait()

use_one_heap()
before = resident_mb()
for _ in range(4):
    done = threading.Event()
    threading.Thread(target=work, args=(done,), daemon=True).start()
    done.wait()
print(resident_mb() - before)
"""

COPYING = """
import resource
from server.resources import use_one_heap

use_one_heap()
before = resource.getrusage(resource.RUSAGE_SELF).ru_minflt
for _ in range(100):
    copies = [b"x" * 1_000_000 for _ in range(4)]
    del copies
print(resource.getrusage(resource.RUSAGE_SELF).ru_minflt - before)
"""

TRIMMING = """
from server import resources

trimmer = resources.HeapTrimmer()
before = resources._resident_bytes()
values = [b"x" * 100_000 for _ in range(600)]
del values[:-1]
for _ in range(2):
    trimmer.check()
    print((resources._resident_bytes() - before) // 10**6)
"""


@pytest.fixture(autouse=True)
def _default_allocator(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("MALLOC_ARENA_MAX", raising=False)


def test_four_threads_that_hold_20_mb_one_after_another_reuse_the_same_memory() -> None:
    grown_mb = int(subprocess.check_output([sys.executable, "-c", THREADS_IN_TURN], cwd=ROOT))
    assert grown_mb < 40


def test_freed_memory_returns_to_the_system_once_the_process_is_at_rest() -> None:
    growing_mb, resting_mb = map(int, subprocess.check_output([sys.executable, "-c", TRIMMING], cwd=ROOT).split())
    assert growing_mb > 50
    assert resting_mb < 10


def test_no_thread_of_a_node_has_its_own_heap(tmp_path: Path) -> None:
    with Nodes(tmp_path, size=1) as nodes:
        mappings = [line.split() for line in Path(f"/proc/{nodes.all[0].pid}/maps").read_text().splitlines()]
    reserved = [[int(address, 16) for address in each[0].split("-")] for each in mappings if each[1] == "---p"]
    assert not [end for start, end in reserved if end % THREAD_HEAP_BYTES == 0 and end - start > THREAD_HEAP_BYTES // 2]


def test_copies_of_a_large_value_reuse_their_pages() -> None:
    assert int(subprocess.check_output([sys.executable, "-c", COPYING], cwd=ROOT)) < 2000
