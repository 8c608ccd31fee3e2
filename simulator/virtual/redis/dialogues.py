"""Generation of random client dialogues: single commands, pipelines, transactions and multi-step exchanges."""

from collections.abc import Callable, Generator, Sequence
from random import Random
from typing import Final, TypeAlias

import hiredis

from simulator.clients.requests import Kind
from simulator.scenarios.config import Redis
from simulator.virtual.redis import scripts
from simulator.virtual.redis.change_feed import ChangeFeedReader
from simulator.virtual.redis.workloads.random_commands import COUNTERS, EXPIRING_KEYS, Command, RandomCommands
from simulator.virtual.redis.workloads.random_hashes_and_sets import RandomHashesAndSets
from simulator.virtual.redis.workloads.random_inline_collections import RandomInlineCollections
from simulator.virtual.redis.workloads.random_inline_hashes import RandomInlineHashes
from simulator.virtual.redis.workloads.random_large import RandomLarge
from simulator.virtual.redis.workloads.random_ordered import RandomOrdered
from simulator.virtual.redis.workloads.random_queues import RandomQueues
from simulator.virtual.redis.workloads.random_streams import RandomStreams

Dialogue: TypeAlias = Generator[Sequence[Command], Sequence[object]]
"""A generator that yields batches of commands and is sent their replies; it is closed if the connection breaks."""

_PIPELINES: Final = 0.4
_FOLLOWING: Final = 0.15
"""Probability that a read of a sorted set or list is replaced by a read of the change feed."""
_DISCARDED: Final = 0.1
_MORE: Final = 0.3
_BLINDLY: Final = 0.3
"""Probability that a WATCH transaction is sent as one pipeline, without waiting for the result of its read."""
_ALONE: Final = frozenset({"PEXPIRE", "PERSIST", "PUBLISH"})
"""Commands never put in a transaction, because expiry changes and published messages are checked in isolation."""
_LOADED: Final = 0.1
"""Probability that a multi-command script is replaced by a SCRIPT LOAD."""
_WATCHED_ALONE: Final = 0.7
"""Probability that WATCH is the first command of its pipeline; otherwise it follows an INCR, in the same batch."""


class Dialogues:
    """Generates random dialogues in the proportions that the configuration specifies."""

    def __init__(self, options: Redis, random_commands: RandomCommands, rng: Random) -> None:
        self._options: Final = options
        self._random_commands: Final = random_commands
        self._random_hashes_and_sets: Final = RandomHashesAndSets(rng, random_commands.text)
        self._random_ordered: Final = RandomOrdered(rng, random_commands.text)
        self._random_large: Final = RandomLarge(rng, random_commands.text)
        self._random_inline_hashes: Final = RandomInlineHashes(rng, random_commands.text)
        self._random_inline_collections: Final = RandomInlineCollections(rng, random_commands.text)
        self.random_queues: Final = RandomQueues(rng, random_commands.text)
        self.random_streams: Final = RandomStreams(rng, random_commands.text)
        self._rng: Final = rng
        self.followers: Final[list[ChangeFeedReader]] = []

    def next_one(self, kind: Kind) -> Dialogue:  # noqa: PLR0911  # one per workload
        """Generate a dialogue that reads or writes, according to `kind`, or one that uses a stream or a queue."""
        if self._happens(self._options.streams):
            return self.random_streams.dialogue()
        if self._happens(self._options.large):
            return once(self._random_large.commands())
        if self._happens(self._options.inline_hashes):
            return once(self._random_inline_hashes.commands())
        if self._happens(self._options.inline_collections):
            return once(self._random_inline_collections.commands())
        if self._happens(self._options.waiting):
            return once((self.random_queues.command(),))
        if kind == "put" and self._happens(self._options.rewrites):
            return once(self._rewritten())
        if kind == "put" and self._happens(self._options.short_lived):
            return self._short_lived()
        return self._at_once(kind)

    def _at_once(self, kind: Kind) -> Dialogue:
        random_commands = self._random_commands
        if self._happens(self._options.expiry):
            is_edit = kind == "put" and self._happens(self._options.edits)
            write = random_commands.edit_expiring if is_edit else random_commands.write_expiring
            return once((random_commands.read_expiring() if kind == "get" else write(),))
        if self._happens(self._options.members):
            is_watching = kind == "put" and self._happens(self._options.transactions / 2)
            return self._change_if_the_same() if is_watching else once(self._a_few(self._random_hashes_and_sets, kind))
        if self._happens(self._options.ranked):
            is_following = kind == "get" and self._rng.random() < _FOLLOWING
            return self._follow() if is_following else once(self._a_few(self._random_ordered, kind))
        if kind == "put" and self._happens(self._options.transactions):
            return self._compare_and_set() if self._rng.random() < 0.5 else once(self._transaction())
        if kind == "put" and self._happens(self._options.scripts):
            return self._script()
        return once(self._several(random_commands.read if kind == "get" else random_commands.write))

    def _happens(self, percent: float) -> bool:
        return percent > 0 and self._rng.random() * 100 < percent

    def _any(self) -> Command:
        return self._random_commands.read() if self._rng.random() < 0.5 else self._random_commands.write()

    def _several(self, first: Callable[[], Command]) -> Sequence[Command]:
        """Generate one command or, sometimes, a pipeline that continues it with random commands and an ECHO."""
        more = self._rng.randrange(self._options.pipeline) if self._rng.random() < _PIPELINES else 0
        commands = [first(), *(self._any() for _ in range(more))]
        if more:
            commands.insert(self._rng.randrange(len(commands) + 1), self._random_commands.echo())
        return commands

    def _rewritten(self) -> Sequence[Command]:
        """Generate a pipeline of GET and SET pairs; a GET that is wrongly re-executed later returns the new value."""
        keys = [self._random_commands.register() for _ in range(self._rng.randint(1, 3))]
        return [each for key in keys for each in (("GET", key), ("SET", key, self._random_commands.text()))]

    def _short_lived(self) -> Dialogue:
        """Create and delete a key, or watch it. Each step is a round trip, so the key may exist only for the read."""
        key = self._random_commands.register()
        if self._rng.random() < 0.5:
            yield (("SET", key, self._random_commands.text()),)
            yield (("DEL", key),)
            return
        for command in ("WATCH", key), ("GET", key):
            (reply,) = yield (command,)
            if isinstance(reply, hiredis.ReplyError):
                yield (("UNWATCH",),)
                return
        yield ("MULTI",), ("GET", key), ("INCR", COUNTERS[1]), ("EXEC",)

    def _a_few(self, some: RandomHashesAndSets | RandomOrdered, kind: Kind) -> Sequence[Command]:
        """Generate one command on collections or, sometimes, two or three, which may form a transaction."""
        first = some.read() if kind == "get" else some.write()
        if self._rng.random() >= _PIPELINES:
            return (first,)
        commands = [first, some.write(), some.read()][: self._rng.randint(2, 3)]
        if not self._happens(self._options.transactions) or any(command[0] in _ALONE for command in commands):
            return commands
        return ("MULTI",), *commands, ("EXEC",)

    def _follow(self) -> Dialogue:
        """Read the change feed, continuing from the position of an idle reader."""
        follower = next((each for each in self.followers if not each.is_asking), None)
        if follower is None:
            follower = ChangeFeedReader()
            self.followers.append(follower)
        follower.is_asking = True
        try:
            for question in follower.questions():
                (answer,) = yield (question,)
                follower.on_data(answer)
        finally:
            follower.is_asking = False

    def _change_if_the_same(self) -> Dialogue:
        """Modify a hash or set in a WATCH transaction, which applies only if the key is unchanged since it was read."""
        look, change = self._random_hashes_and_sets.watched()
        *_, read = yield ("WATCH", look[1]), look
        if isinstance(read, hiredis.ReplyError):
            yield (("UNWATCH",),)
            return
        yield ("MULTI",), change, look, ("EXEC",)

    def _script(self) -> Dialogue:
        """Generate a script dialogue: several commands (maybe failing at the end), a compare-and-set, or a lock."""
        what = self._rng.choices(
            (scripts.TOGETHER, scripts.FAILING, scripts.ABORTED, "if same", "lock"), (3, 1, 1, 3, 2)
        )[0]
        if what == "if same":
            return self._if_same()
        if what == "lock":
            return self._lock()
        if self._rng.random() < _LOADED:
            return once((("SCRIPT", "LOAD", self._rng.choice((scripts.TOGETHER, scripts.IF_SAME))),))
        commands = [self._any() for _ in range(self._rng.randint(1, 4))]
        return _run(scripts.together(what, commands))

    def _if_same(self) -> Dialogue:
        key = self._random_commands.register()
        (read,) = yield (("GET", key),)
        if isinstance(read, bytes):
            yield from _run(scripts.call(scripts.IF_SAME, key, read.decode(), "SET", key, self._random_commands.text()))

    def _lock(self) -> Dialogue:
        """Acquire a lock, increment a fencing token and release the lock (docs/clients.md)."""
        key, token = self._rng.choice(EXPIRING_KEYS), self._random_commands.text()
        (got,) = yield (("SET", key, token, "PX", str(self._rng.randint(20, 2000)), "NX"),)
        if got == b"OK":
            yield from _run(scripts.call(scripts.IF_SAME, key, token, "INCR", COUNTERS[1]))
            yield from _run(scripts.call(scripts.IF_SAME, key, token, "DEL", key))

    def _transaction(self) -> Sequence[Command]:
        """Generate a transaction that increments both counter keys, sometimes with another command or ending in
        DISCARD.
        """
        commands: list[Command] = [("INCR", counter) for counter in COUNTERS]
        if self._rng.random() < _MORE:
            commands.insert(self._rng.randrange(3), self._any())
        return ("MULTI",), *commands, ("DISCARD" if self._rng.random() < _DISCARDED else "EXEC",)

    def _compare_and_set(self) -> Dialogue:
        """Read a key and write it in a WATCH transaction, which must abort if another write comes in between."""
        key = self._rng.choice((self._random_commands.register(), COUNTERS[0]))
        if self._rng.random() < _BLINDLY:
            yield ("WATCH", key), ("GET", key), ("MULTI",), ("INCR", COUNTERS[1]), ("INCR", COUNTERS[0]), ("EXEC",)
            return
        before = () if self._rng.random() < _WATCHED_ALONE else (("INCR", COUNTERS[1]),)
        *_, watched, read = yield *before, ("WATCH", key), ("GET", key)
        if isinstance(watched, hiredis.ReplyError) or isinstance(read, hiredis.ReplyError):
            yield (("UNWATCH",),)
            return
        change = ("INCR", key) if key in COUNTERS else ("SET", key, self._random_commands.text())
        yield ("MULTI",), change, ("INCR", COUNTERS[1]), ("EXEC",)


def _run(command: Command) -> Dialogue:
    """Run a script with EVALSHA, and fall back to EVAL on NOSCRIPT, as client libraries do."""
    (answer,) = yield (command,)
    if isinstance(answer, hiredis.ReplyError) and str(answer).startswith("NOSCRIPT"):
        yield (scripts.as_eval(command),)


def greeting() -> Dialogue:
    """Return the dialogue that switches a connection to RESP3."""
    return once((("HELLO", "3"),))


def once(commands: Sequence[Command]) -> Dialogue:
    """Send the commands as one pipeline and ignore the replies."""
    yield commands
