"""The second table of the benchmark `scaling`: costs of small requests that their growth with a key's size hides."""

import time
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from typing import Final, TypeAlias

import hiredis

from kvstore.commands.table import find
from kvstore.executor import BatchExecutor
from kvstore.store.change_buffer import expand
from kvstore.store.state import AppliedState
from messages.entry import Entry
from messages.ids import Term
from messages.kvstore.batch import Batch
from messages.kvstore.call import Call
from messages.leadership import VersionEnabled
from messages.versions import NEWEST
from tests.harness.command_cases import CASES, member, words_of
from tests.harness.nodes import Endpoint
from tests.harness.real_data import write

Words: TypeAlias = tuple[str, ...]

RATIO_MAX: Final = 100
GROWTH_MAX: Final = 3
REPEATS: Final = 50
_RUNS: Final = 3
_WRITES: Final = (
    "SADD set new; SREM set new",
    "HSET hash new v; HDEL hash new",
    "RPUSH list v; LPOP list",
    "ZADD zset -1 new; ZPOPMIN zset",
    "RPUSH queue a b c; LPOP queue 3",
    "RENAME hash new; RENAME new hash",
    "RENAME list new; RENAME new list",
    "PFADD counter {middle}",
    "PFMERGE total counter",
)
_READS: Final = ("PFCOUNT counter", "OBJECT ENCODING list", "GEOSEARCH places FROMMEMBER {middle} BYRADIUS 5 km ASC")
_KEYS: Final = frozenset({"hash", "set", "zset", "lex", "list"})


def rounds() -> list[str]:
    """Return the rounds: small reads of collections, and writes that leave their sizes as they were."""
    small = (case.line for case in CASES if not (case.size or case.keys or case.excuse))
    reads = (line for line in small if _KEYS & {*line.split()} and "readonly" in find(words_of(line, 10)).flags)
    return [*reads, *_READS, *_WRITES]


def _fill(numbers: range) -> list[Words]:
    """Return the commands that add the members with these numbers to each key."""
    members = [*map(member, numbers)]
    places = ((f"{number % 100 / 25:.2f}", f"{number // 100 / 25:.2f}", member(number)) for number in numbers)
    return [
        ("HSET", "hash", *(word for each in members for word in (each, "v"))),
        ("SADD", "set", *members),
        ("RPUSH", "list", *members),
        ("PFADD", "counter", *members),
        ("ZADD", "zset", *(word for number in numbers for word in (str(number), member(number)))),
        ("ZADD", "lex", *(word for each in members for word in ("0", each))),
        ("GEOADD", "places", *(word for place in places for word in place)),
    ]


def _commands(round_: str, size: int) -> list[Words]:
    return [words_of(line, size) for line in round_.split(";")]


def _execute(batch: BatchExecutor, commands: Iterable[Words]) -> None:
    for words in commands:
        if (reply := batch.execute(Call(db=0, protocol=2, arguments=words))).startswith("-"):
            raise AssertionError(f"{' '.join(words[:4])}: {reply}")


def _begin(state: AppliedState) -> BatchExecutor:
    return BatchExecutor(state.keyspace, index=state.last_applied + 1, now_ms=1, usable=VersionEnabled(version=NEWEST))


def _commit(state: AppliedState, commands: Iterable[Words]) -> None:
    _execute(batch := _begin(state), commands)
    changes = batch.for_log()
    expand(changes, state.keyspace)
    state.apply(Entry(term=Term(1), batch=Batch(changes=changes, answers=())))
    state.take_changes()


def committed_s(lines: Sequence[str], size: int) -> Iterator[float]:
    """Yield the CPU seconds of each round on keys of this size, with `REPEATS` rounds in one entry."""
    _commit(state := AppliedState(), _fill(range(size)))
    for line in lines:
        commands, times = _commands(line, size) * REPEATS, []
        for _ in range(_RUNS):
            began = time.process_time()
            _commit(state, commands)
            times.append(time.process_time() - began)
        yield min(times) / REPEATS


def uncommitted_s(lines: Sequence[str], size: int) -> Iterator[float]:
    """Yield the CPU seconds of each round in the entry that has added half of the members, as a script may."""
    _commit(state := AppliedState(), _fill(range(size // 2)))
    _execute(batch := _begin(state), _fill(range(size // 2, size)))
    for line in lines:
        commands, times = _commands(line, size) * REPEATS, []
        for _ in range(_RUNS):
            began = time.process_time()
            _execute(batch, commands)
            times.append(time.process_time() - began)
        yield min(times) / REPEATS


def redis_s(lines: Sequence[str], size: int, port: int) -> Iterator[float | None]:
    """Yield the CPU seconds of Redis' process for each round, in a pipeline; None if it lacks a command."""
    write(port, [("FLUSHALL",), *_fill(range(size))])
    with Endpoint(port=port).connect() as client:

        def used_s() -> float:
            facts = client.info("cpu")
            return float(facts["used_cpu_sys"] + facts["used_cpu_user"])

        for line in lines:
            found, began = None, used_s()
            with suppress(hiredis.ReplyError):
                write(port, _commands(line, size) * 20 * REPEATS)
                found = (used_s() - began) / (20 * REPEATS)
            yield found


def measure(lines: Sequence[str], sizes: tuple[int, int, int], port: int) -> int:
    """Print a line for each round, and return the number of those that are too slow."""
    ours = zip(*([*committed_s(lines, size)] for size in sizes), strict=True)
    theirs = zip(*([*redis_s(lines, size, port)] for size in sizes), strict=True)
    after_writes = zip(*([*uncommitted_s(lines, size)] for size in sizes[1:]), strict=True)
    print(f"\n{'':56}{'us at':>9}{sizes[0]:>5}{sizes[1]:>7}{sizes[2]:>7}{'x Redis':>9}{'after writes, size x10':>24}")
    slow = 0
    for line, mine, others, (few, many) in zip(lines, ours, theirs, after_writes, strict=True):
        ratio = max((one / other for one, other in zip(mine, others, strict=True) if other), default=0)
        is_slow = ratio > RATIO_MAX or many > GROWTH_MAX * few
        slow += is_slow
        times = "".join(f"{each * 1e6:7.0f}" for each in mine)
        print(f"{line:63}{times}{f'{ratio:.0f}' if ratio else '':>9}{many / few:24.1f}  {'SLOW' if is_slow else 'ok'}")
    return slow
