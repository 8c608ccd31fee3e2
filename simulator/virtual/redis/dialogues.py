"""What clients ask at once: single commands, pipelines, and several that belong together."""

from __future__ import annotations

from collections.abc import Callable, Generator, Sequence
from random import Random
from typing import Final, TypeAlias

import hiredis

from simulator.clients.requests import Kind
from simulator.scenarios.config import Redis
from simulator.virtual.redis import scripts
from simulator.virtual.redis.change_feed import ChangeFeedReader
from simulator.virtual.redis.random_commands import COUNTERS, EXPIRING_KEYS, Command, RandomCommands
from simulator.virtual.redis.random_hashes_and_sets import RandomHashesAndSets
from simulator.virtual.redis.random_ordered import RandomOrdered
from simulator.virtual.redis.random_queues import RandomQueues

Dialogue: TypeAlias = Generator[Sequence[Command], Sequence[object], None]
"""Gives what is to be sent at once, and is sent the answers; closed when the connection breaks."""

_PIPELINES: Final = 0.4
_FOLLOWING: Final = 0.15
"""In the place of a look at what has an order."""
_DISCARDED: Final = 0.1
_MORE: Final = 0.3
_BLINDLY: Final = 0.3
"""All at once, without waiting for what is read."""
_ALONE: Final = frozenset({"PEXPIRE", "PERSIST", "PUBLISH"})
"""When a key ends is judged with nothing else beside it, and what is published by itself."""
_LOADED: Final = 0.1
"""In the place of a script that does several things, one is only made known."""
_WATCHED_ALONE: Final = 0.7
"""Otherwise, behind a write, and so in its batch."""


class Dialogues:
    """Draws them, in such shares as the configuration has it."""

    def __init__(self, options: Redis, random_commands: RandomCommands, rng: Random) -> None:
        self._options: Final = options
        self._random_commands: Final = random_commands
        self._random_hashes_and_sets: Final = RandomHashesAndSets(rng, random_commands.text)
        self._random_ordered: Final = RandomOrdered(rng, random_commands.text)
        self.random_queues: Final = RandomQueues(rng, random_commands.text)
        self._rng: Final = rng
        self.followers: Final[list[ChangeFeedReader]] = []

    def next_one(self, kind: Kind) -> Dialogue:
        """Something that reads, or something that writes; or that waits, or is waited for."""
        if self._happens(self._options.waiting):
            return once((self.random_queues.command(),))
        if kind == "put" and self._happens(self._options.rewrites):
            return once(self._rewritten())
        return self._at_once(kind)

    def _at_once(self, kind: Kind) -> Dialogue:
        random_commands = self._random_commands
        if self._happens(self._options.expiry):
            return once((random_commands.read_expiring() if kind == "get" else random_commands.write_expiring(),))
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
        """Mostly one; in a pipeline, anything may follow."""
        more = self._rng.randrange(self._options.pipeline) if self._rng.random() < _PIPELINES else 0
        commands = [first(), *(self._any() for _ in range(more))]
        if more:
            commands.insert(self._rng.randrange(len(commands) + 1), self._random_commands.echo())
        return commands

    def _rewritten(self) -> Sequence[Command]:
        """Each text is read, and overwritten: whoever reads again what was done too late sees what is written then."""
        keys = [self._random_commands.register() for _ in range(self._rng.randint(1, 3))]
        return [each for key in keys for each in (("GET", key), ("SET", key, self._random_commands.text()))]

    def _a_few(self, some: RandomHashesAndSets | RandomOrdered, kind: Kind) -> Sequence[Command]:
        """Mostly one; or a few, which may take effect together."""
        first = some.read() if kind == "get" else some.write()
        if self._rng.random() >= _PIPELINES:
            return (first,)
        commands = [first, some.write(), some.read()][: self._rng.randint(2, 3)]
        if not self._happens(self._options.transactions) or any(command[0] in _ALONE for command in commands):
            return commands
        return ("MULTI",), *commands, ("EXEC",)

    def _follow(self) -> Dialogue:
        """Hear of changes, from where somebody has heard of the last ones."""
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
        """A part of what a key has is changed if nothing of it has been since it was read."""
        look, change = self._random_hashes_and_sets.watched()
        *_, read = yield ("WATCH", look[1]), look
        if isinstance(read, hiredis.ReplyError):
            yield (("UNWATCH",),)
            return
        yield ("MULTI",), change, look, ("EXEC",)

    def _script(self) -> Dialogue:
        """Several commands, which may be in vain; or one, if something is still as it was read; or a lock."""
        what = self._rng.choices(("together", "in vain", "if same", "lock"), (3, 2, 3, 2))[0]
        if what == "if same":
            return self._if_same()
        if what == "lock":
            return self._lock()
        if self._rng.random() < _LOADED:
            return once((("SCRIPT", "LOAD", self._rng.choice((scripts.TOGETHER, scripts.IF_SAME))),))
        commands = [self._any() for _ in range(self._rng.randint(1, 4))]
        return _run(scripts.together(scripts.TOGETHER if what == "together" else scripts.FAILING, commands))

    def _if_same(self) -> Dialogue:
        key = self._random_commands.register()
        (read,) = yield (("GET", key),)
        if isinstance(read, bytes):
            yield from _run(scripts.call(scripts.IF_SAME, key, read.decode(), "SET", key, self._random_commands.text()))

    def _lock(self) -> Dialogue:
        """Get a lock, and a number that only grows; and let go of it (docs/clients.md)."""
        key, token = self._rng.choice(EXPIRING_KEYS), self._random_commands.text()
        (got,) = yield (("SET", key, token, "PX", str(self._rng.randint(20, 2000)), "NX"),)
        if got == b"OK":
            yield from _run(scripts.call(scripts.IF_SAME, key, token, "INCR", COUNTERS[1]))
            yield from _run(scripts.call(scripts.IF_SAME, key, token, "DEL", key))

    def _transaction(self) -> Sequence[Command]:
        """Two counters that always go up together, and maybe something else; or nothing of it, after all."""
        commands: list[Command] = [("INCR", counter) for counter in COUNTERS]
        if self._rng.random() < _MORE:
            commands.insert(self._rng.randrange(3), self._any())
        return ("MULTI",), *commands, ("DISCARD" if self._rng.random() < _DISCARDED else "EXEC",)

    def _compare_and_set(self) -> Dialogue:
        """What is written follows from what was read, so nothing may come between."""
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
    """Run a script by its digest, and by its text when it is not known, as libraries do."""
    (answer,) = yield (command,)
    if isinstance(answer, hiredis.ReplyError) and str(answer).startswith("NOSCRIPT"):
        yield (scripts.as_eval(command),)


def greeting() -> Dialogue:
    """Choose the newer protocol."""
    return once((("HELLO", "3"),))


def once(commands: Sequence[Command]) -> Dialogue:
    """Ask this, whatever the answers are."""
    yield commands
