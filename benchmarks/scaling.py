"""Growth of each command's CPU time with the size of its key and the number of keys, compared with Redis.

Every command that touches data runs in this process at n and at 10 n. Its time includes execution, applying the entry,
and the bookkeeping for the change feed and the next snapshot; it excludes the network and the disk.

A command may grow 3 times more than Redis' documented complexity says, which covers a logarithm and cache misses. One
that grows more is a failure, unless docs/commands.md lists it with a reason.

`MOVE` and `SWAPDB` refuse to move more than 100,000 records, so their n is at most 1,500.

A second table has small requests on collections of 20, n and 10 n members, 50 in one entry. `x Redis` is the highest
ratio to the CPU time of a `redis-server` that gets them in a pipeline. The last column is their growth from n to 10 n
in the entry that has added half of the members. Targets: at most 100 times Redis, and a growth of at most 3.
"""

import gc
import sys
import time
from argparse import Namespace
from collections.abc import Iterable, Iterator
from functools import cache
from pathlib import Path
from typing import Final

from benchmarks.support import small_requests
from kvstore.executor import BatchExecutor
from kvstore.keyspace.records import GENERATION, KEY, STRING, collection_id_of, has_member_records
from kvstore.store.change_buffer import expand
from kvstore.store.state import AppliedState
from messages.entry import Entry
from messages.ids import Term
from messages.kvstore.batch import Batch
from messages.kvstore.call import Call
from messages.leadership import VersionEnabled
from messages.snapshot import Change
from messages.versions import NEWEST
from tests.harness.command_cases import CASES, SCRIPT, STRING_BYTES_PER_MEMBER, Case, key, member, words_of
from tests.harness.programs import redis_server
from tests.harness.runner import Parser, require

FACTOR: Final = 10
TOLERANCE: Final = 3.0
SMALL: Final = 10
"""The number of keys while the size of a key is varied, and the size of a key while their number is varied."""
KEYS_PER_MEMBER: Final = 4
LARGEST_N: Final = {"MOVE": 1_500, "SWAPDB": 1_500}
"""The largest n for the commands that limit the amount of data."""
RUNS: Final = 5
MEASURED_S: Final = 0.05
"""Total measured CPU seconds after which a command is not repeated, even before `RUNS` runs. Its shortest run
counts.
"""
CASE_S: Final = 0.5
"""Total CPU seconds after which a command is not repeated, including the time to restore the data between runs."""

_FILLED_BY: Final = {
    "string": "SET string {text} EX 99999",
    "number": "SET number 1",
    "hash": "HSET hash {fields}",
    "set": "SADD set {members}",
    "zset": "ZADD zset {scored}",
    "list": "RPUSH list {members}",
}


class Dataset:
    """An in-memory store on which commands are timed: `keys` small keys, and a string and collections of `size`.

    The data is restored after each command.
    """

    def __init__(self, *, size: int, keys: int) -> None:
        self._size: Final = size
        self._keys: Final = keys
        self._fill()

    def _fill(self) -> None:
        self._state = AppliedState()
        self._run(("SCRIPT", "LOAD", SCRIPT))
        self._run(words_of("FUNCTION LOAD {library}", 0))
        self._run(("MSET", *(word for number in range(self._keys) for word in (key(number), "v"))))
        for name in (*_FILLED_BY, "lex", "stream"):
            self._fill_key(name)

    def _fill_key(self, name: str) -> None:
        if name == "lex":
            self._run(("ZADD", name, *(word for number in range(self._size) for word in ("0", member(number)))))
        elif name == "stream":
            for _ in range(self._size // 10):
                self._run(("XADD", name, "0-*", "f", "v"))
            self._run(("XGROUP", "CREATE", name, "g", "0"))
            self._run(("XREADGROUP", "GROUP", "g", "c", "STREAMS", name, ">"))
        else:
            self._run(words_of(_FILLED_BY[name], self._size))

    def _run(self, words: tuple[str, ...]) -> tuple[float, list[Change]]:
        """Run a command; return its CPU seconds, and the previous content of the records that it changed."""
        state, call = self._state, Call(db=0, protocol=2, arguments=words)
        began = time.process_time()
        batch = BatchExecutor(
            state.keyspace, index=state.last_applied + 1, now_ms=1, usable=VersionEnabled(version=NEWEST)
        )
        reply = batch.execute(call)
        changes = batch.for_log()
        spent = time.process_time() - began
        if reply.startswith("-"):
            raise AssertionError(f"{' '.join(words[:4])[:60]}: {reply}")
        before = [(name, state.keyspace.content(name)) for name, _ in changes]
        began = time.process_time()
        expand(changes, state.keyspace)
        state.apply(Entry(term=Term(1), batch=Batch(changes=changes, answers=())))
        state.take_changes()
        return spent + time.process_time() - began, before

    def _undo(self, before: list[Change]) -> None:
        """Restore the records; a flushed database or a deleted collection has to be filled again."""
        if any(name.startswith(GENERATION) for name, _ in before):
            self._fill()
            return
        keyspace = self._state.keyspace
        lost = dict(self._lost_collections(before))
        owners = tuple(f"/{collection_id_of(content)}/" for content in lost.values())
        keyspace.put(
            (name, None if name in lost else content)
            for name, content in before
            if not any(owner in name for owner in owners)
        )
        for name in lost:
            self._fill_key(name.rpartition("/")[2])
        while keyspace.take_garbage(100 * self._size):
            pass

    def _lost_collections(self, before: list[Change]) -> Iterator[tuple[str, str]]:
        collections = self._state.keyspace.database(0).collections
        for name, content in before:
            was_collection = name.startswith(KEY) and has_member_records(content or STRING)
            if content and was_collection and collections.of(collection_id_of(content)) is None:
                yield name, content

    def seconds(self, case: Case) -> float:
        """Return the shortest CPU time of a case."""
        words, times = words_of(case.line, self._size), list[float]()
        until = time.process_time() + CASE_S
        while not times or (len(times) < RUNS and sum(times) < MEASURED_S and time.process_time() < until):
            spent, before = self._run(words)
            times.append(spent)
            self._undo(before)
        return min(times)


def verdict(case: Case, by_size: float, by_keys: float) -> str:
    """Compare the growth of a command's time, by key size and by number of keys, with Redis' documented complexity.

    Returns `ok`, `WORSE`, or the documented reason why this command is allowed to be slower.
    """
    size = max(case.size, bool(case.excuse))
    if by_size > TOLERANCE * FACTOR**size or by_keys > TOLERANCE * FACTOR**case.keys:
        return "WORSE"
    return f"listed: {case.excuse}" if by_size > TOLERANCE * FACTOR**case.size else "ok"


def _datasets(n: int) -> list[Dataset]:
    return [
        *(Dataset(size=size, keys=SMALL) for size in (n, FACTOR * n)),
        *(Dataset(size=SMALL, keys=KEYS_PER_MEMBER * keys) for keys in (n, FACTOR * n)),
    ]


def measure(cases: Iterable[Case], n: int) -> int:
    """Print a line for each case, and return the number of those that are worse than documented."""
    datasets = cache(_datasets)
    print(f"{n:,} members, {n * STRING_BYTES_PER_MEMBER:,} bytes or {n * KEYS_PER_MEMBER:,} keys, and ten times that")
    print(f"{'':48}{'us at n':>9}{'size x10':>10}{'Redis':>7}{'keys x10':>10}{'Redis':>7}")
    worse = 0
    for case in cases:
        limited = min(n, LARGEST_N.get(case.line.split()[0], n))
        small, large, few, many = (dataset.seconds(case) for dataset in datasets(limited))
        found = verdict(case, large / small, many / few)
        worse += found == "WORSE"
        growth = f"{large / small:10.1f}{FACTOR**case.size:7}{many / few:10.1f}{FACTOR**case.keys:7}"
        print(f"{case.line:48}{small * 1e6:9.0f}{growth}  {found}", flush=True)
    return worse


def add_options(parser: Parser) -> None:
    parser.add_argument("names", nargs="*", metavar="COMMAND", help="measure only these commands (default: all)")
    parser.number("-n", 3_000, "members of the smaller collections", least=SMALL)


def run(options: Namespace, directory: Path) -> Iterator[str]:
    names = {name.upper() for name in options.names}
    cases = [case for case in CASES if not names or case.line.split()[0] in names]
    if not cases:
        sys.exit("None of these commands touches data.")
    gc.disable()  # a node, too, never collects its old objects
    if worse := measure(cases, options.n):
        yield f"{worse} of {len(cases)} cases grow faster than Redis documents, without a listed reason"
    if lines := [line for line in small_requests.rounds() if not names or line.split()[0] in names]:
        require("redis-server")
        with redis_server(directory) as port:
            if slow := small_requests.measure(lines, (20, options.n, FACTOR * options.n), port):
                yield f"{slow} of {len(lines)} small requests miss a target"
