"""CPU cost of parsing and executing commands on one core, and the memory cost of a million keys.

All times are CPU times, so other load on the machine has little effect.
"""

import time
from collections.abc import Callable
from pathlib import Path

from benchmarks.support.command_line import benchmark_parser
from kvstore.executor import BatchExecutor
from kvstore.keyspace.keyspace import Keyspace
from kvstore.session.node_port import StubNode
from kvstore.session.session import Session
from messages.call import Call

REQUESTS = 50_000
KEYS = 1_000_000
RECEIVED_BYTES = 65_536
REQUEST = {
    "GET": b"*2\r\n$3\r\nGET\r\n$8\r\nkey:%04d\r\n",
    "SET": b"*3\r\n$3\r\nSET\r\n$8\r\nkey:%04d\r\n$5\r\nvalue\r\n",
    "INCR": b"*2\r\n$4\r\nINCR\r\n$8\r\nsum:%04d\r\n",
}


def pipelined(request: bytes) -> tuple[float, float]:
    """Return the CPU microseconds per pipelined request spent in the session and in the batch executor."""
    data = b"".join(request % (number % 10_000) for number in range(REQUESTS))
    session, batch = Session(id=1, node=StubNode()), BatchExecutor(Keyspace(), index=1, now_ms=1)
    began, working = time.process_time(), 0.0
    for start in range(0, len(data), RECEIVED_BYTES):
        session.receive(data[start : start + RECEIVED_BYTES])
        calls = session.calls()
        batch_began = time.process_time()
        texts = [batch.execute(call) for _, call in calls]
        working += time.process_time() - batch_began
        for (number, _), text in zip(calls, texts, strict=True):
            session.answer(number, text)
        session.outgoing()
    total = time.process_time() - began
    return (total - working) / REQUESTS * 1e6, working / REQUESTS * 1e6


def resident_bytes() -> int:
    """Return the resident memory of this process."""
    return int(Path("/proc/self/statm").read_text(encoding="ascii").split()[1]) * 4096


def longest_ms(act: Callable[[], object], times: int = 100) -> float:
    """Call `act` repeatedly and return the longest CPU time of a call, in milliseconds."""
    spent = []
    for _ in range(times):
        began = time.process_time()
        act()
        spent.append(time.process_time() - began)
    return max(spent) * 1000


def main() -> None:
    """Run the benchmark and print the results."""
    benchmark_parser("commands", __doc__).parse_args()
    for name, request in REQUEST.items():
        session, batch = (min(each) for each in zip(*(pipelined(request) for _ in range(7)), strict=True))
        print(f"{name:5} {session:.1f} us in the session, {batch:.1f} us executing")
    keyspace, before = Keyspace(), resident_bytes()
    for start in range(0, KEYS, 1000):
        keyspace.apply([(f"k/0.0/user:{number:07}", f"s{number}::{number}") for number in range(start, start + 1000)])
    print(f"{KEYS:,} keys: {(resident_bytes() - before) / KEYS:.0f} bytes each, {keyspace.bytes / KEYS:.0f} accounted")
    for words in (("GET", "user:0000001"), ("SCAN", "1"), ("SCAN", "1", "COUNT", "1000"), ("FLUSHALL",)):
        call = Call(db=0, protocol=2, arguments=words)
        longest = longest_ms(lambda call=call: BatchExecutor(keyspace, index=1, now_ms=1).execute(call))  # type: ignore[misc]
        print(f"{' '.join(words):20} {longest:.2f} ms at most")


if __name__ == "__main__":
    main()
