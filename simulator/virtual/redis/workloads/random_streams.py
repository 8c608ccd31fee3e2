"""Generation of random dialogues on streams: producers, readers, and the workers of a consumer group."""

from collections.abc import Callable, Generator, Sequence
from dataclasses import dataclass, field
from random import Random
from typing import Final, TypeAlias

import hiredis

from linearizability.streams import entries_in
from simulator.virtual.redis import scripts
from simulator.virtual.redis.transcript import plain
from simulator.virtual.redis.workloads.random_commands import Command

_Dialogue: TypeAlias = Generator[Sequence[Command], Sequence[object]]

GROUP: Final = "g"
_NEWS: Final = "news"
"""The stream that is read with `$`. It gets few entries, so that its readers stay blocked while leaders change."""
_CONSUMERS: Final = ("ann", "bob", "cy")
_EACH: Final = 30
"""Number of dialogues per stream; with more, the linearizability check would become intractable."""
_ACKNOWLEDGES: Final = 0.6
"""Probability that a worker acknowledges the entries that it got; otherwise they stay pending."""


@dataclass(slots=True)
class _Queue:
    """The clients' shared knowledge of one stream."""

    key: str
    has_group: bool = False
    ids: list[str] = field(default_factory=list)
    """The IDs that XADD has replied with."""


class RandomStreams:
    """Generates dialogues on streams that each have one consumer group. All clients use one stream, then the next."""

    def __init__(self, rng: Random, text: Callable[[], str]) -> None:
        """Create the generator; `text` returns a unique value on each call."""
        self._rng: Final = rng
        self._text: Final = text
        self._queues: Final[list[_Queue]] = []
        self._drawn = 0
        self._has_library = False

    @property
    def keys(self) -> tuple[str, ...]:
        """The keys of all streams used so far."""
        return (_NEWS, *(queue.key for queue in self._queues)) if self._queues else ()

    def dialogue(self) -> _Dialogue:
        """Return a random dialogue on the current stream."""
        if self._drawn % _EACH == 0:
            self._queues.append(_Queue(f"x{len(self._queues)}"))
        self._drawn += 1
        kinds = {self._produce: 9, self._work: 8, self._recover: 3, self._read: 5, self._remove: 2, self._follow: 4}
        return self._rng.choices(tuple(kinds), tuple(kinds.values()))[0](self._queues[-1])

    def _produce(self, queue: _Queue) -> _Dialogue:
        """Add one entry, or two in a pipeline."""
        cap = ("MAXLEN", "4") if self._rng.random() < 0.1 else ()
        replies = yield [("XADD", queue.key, *cap, "*", "job", self._text()) for _ in range(self._one_of(1, 1, 2))]
        queue.ids += [reply.decode() for reply in replies if isinstance(reply, bytes)]

    def _work(self, queue: _Queue) -> _Dialogue:
        """Get new entries from the group, mostly with blocking."""
        options = *self._count(), *self._block(), *(("NOACK",) if self._rng.random() < 0.1 else ())
        command = "XREADGROUP", "GROUP", GROUP, self._rng.choice(_CONSUMERS), *options, "STREAMS", queue.key, ">"
        return self._process(queue, command)

    def _recover(self, queue: _Queue) -> _Dialogue:
        """Get pending entries again, as their consumer or by claiming them."""
        consumer = self._rng.choice(_CONSUMERS)
        command: Command = self._one_of(
            ("XREADGROUP", "GROUP", GROUP, consumer, *self._count(), "STREAMS", queue.key, "0"),
            ("XAUTOCLAIM", queue.key, GROUP, consumer, "0", "0", *self._count()),
            ("XCLAIM", queue.key, GROUP, consumer, "0", self._recent_id(queue), self._recent_id(queue)),
        )
        return self._process(queue, command)

    def _process(self, queue: _Queue, command: Command) -> _Dialogue:
        """Create the group if necessary, get entries with `command`, and usually acknowledge them."""
        if not queue.has_group:
            (reply,) = yield (("XGROUP", "CREATE", queue.key, GROUP, "0", "MKSTREAM"),)
            queue.has_group = reply == b"OK" or str(reply).startswith("BUSYGROUP")
        (reply,) = yield (command,)
        if isinstance(reply, hiredis.ReplyError) and str(reply).startswith("NOGROUP"):
            queue.has_group = False
        ids = [id_.decode() for id_, _ in entries_in(plain(reply))]
        if ids and self._rng.random() < _ACKNOWLEDGES:
            yield from self._acknowledge(("XACK", queue.key, GROUP, *ids), ("XDEL", queue.key, *ids))

    def _acknowledge(self, acknowledge: Command, delete: Command) -> _Dialogue:
        """Acknowledge entries, and sometimes delete them atomically, in a transaction or a function."""
        way = self._one_of("alone", "alone", "transaction", "function")
        if way == "function" and not self._has_library:
            (reply,) = yield (("FUNCTION", "LOAD", "REPLACE", scripts.LIBRARY),)
            self._has_library |= isinstance(reply, bytes)
        if way == "function" and self._has_library:
            yield (scripts.function_call((acknowledge, delete)),)
        else:
            yield (("MULTI",), acknowledge, delete, ("EXEC",)) if way == "transaction" else (acknowledge,)

    def _read(self, queue: _Queue) -> _Dialogue:
        """Read entries or pending entries."""
        command: Command = self._one_of(
            ("XLEN", queue.key),
            ("XRANGE", queue.key, self._one_of("-", self._recent_id(queue)), "+", *self._count()),
            ("XPENDING", queue.key, GROUP, "-", "+", "100", *self._one_of((), (self._rng.choice(_CONSUMERS),))),
            ("XREAD", *self._count(), *self._block(), "STREAMS", queue.key, self._recent_id(queue)),
            ("XREAD", *self._block(), "STREAMS", queue.key, queue.ids[-1] if queue.ids else "0"),
        )
        yield (command,)

    def _remove(self, queue: _Queue) -> _Dialogue:
        """Remove entries, a consumer or the group, or move the group's position."""
        command: Command = self._one_of(
            ("XTRIM", queue.key, "MAXLEN", str(self._rng.randrange(4))),
            ("XTRIM", queue.key, "MINID", self._recent_id(queue)),
            ("XDEL", queue.key, self._recent_id(queue)),
            ("XGROUP", "DELCONSUMER", queue.key, GROUP, self._rng.choice(_CONSUMERS)),
            ("XGROUP", "SETID", queue.key, GROUP, self._recent_id(queue)),
            ("XGROUP", "DESTROY", queue.key, GROUP),
        )
        yield (command,)

    def _follow(self, _: _Queue) -> _Dialogue:
        """Wait a long time for the next entry of the stream that gets few, or add one."""
        if self._rng.random() < 0.3:
            yield (("XADD", _NEWS, "*", "news", self._text()),)
        else:
            yield (("XREAD", "BLOCK", str(self._rng.randint(500, 2500)), "STREAMS", _NEWS, "$"),)

    def _count(self) -> Command:
        return ("COUNT", str(self._rng.randint(1, 2))) if self._rng.random() < 0.7 else ()

    def _block(self) -> Command:
        return ("BLOCK", str(10 + round(600 * self._rng.random() ** 2))) if self._rng.random() < 0.7 else ()

    def _recent_id(self, queue: _Queue) -> str:
        return self._rng.choice(queue.ids[-4:] or ["0-1"])

    def _one_of[T](self, *choices: T) -> T:
        return self._rng.choice(choices)
