"""A class with timers, for the tests of timers."""

import os
import time
from datetime import datetime

from typed_raft import Map, Replicated, Timer, command, query


class Agenda(Replicated):
    timers: Map[int, Timer]
    rang: list[tuple[int, datetime]] = []  # noqa: RUF012  # each object gets a copy
    blocked: frozenset[int] = frozenset()

    @command
    def set(self, number: int, seconds: float, repeats: int = 0) -> None:
        self.timers[number] = self.call_later(seconds, self.ring, number, repeats=repeats)

    @command
    def set_at(self, number: int, when: datetime) -> None:
        self.timers[number] = self.call_at(when, self.ring, number)

    @command
    def set_many(self, first: int, count: int, seconds: float) -> None:
        for number in range(first, first + count):
            self.call_later(seconds, self.nothing, number)

    @command
    def set_and_fail(self, number: int, other: int) -> None:
        self.set(number, 1)
        self.cancel(other)
        raise ValueError(number)

    @command
    def set_and_cancel(self, number: int) -> list[bool]:
        self.set(number, 0)
        return [self.cancel(number), self.cancel(number)]

    @command
    def cancel(self, number: int) -> bool:
        return number in self.timers and self.cancel_timer(self.timers[number])

    @command
    def cancel_later(self, number: int, seconds: float) -> None:
        self.call_later(seconds, self.cancel, number)

    @command
    def retry(self, number: int) -> bool:
        return number in self.timers and self.retry_timer(self.timers[number])

    @command
    def toggle(self, number: int) -> None:
        """Make `ring` fail for this number, or work again."""
        self.blocked ^= {number}

    @command
    def ring(self, number: int, repeats: int = 0) -> None:
        self.rang.append((number, self.cluster_time))
        if repeats:
            self.set(number, number % 3, repeats - 1)
        if number in self.blocked:
            raise LookupError(number)

    @command
    def nothing(self, number: int) -> None: ...

    @command
    def close(self) -> None:
        self.delete_object()

    @command
    def close_later(self, seconds: float) -> None:
        self.call_later(seconds, self.close)

    @command
    def misbehave_later(self, seconds: float) -> None:
        self.call_later(0, self.misbehave, seconds)

    @command
    def misbehave(self, seconds: float) -> None:
        """Sleep, or for a negative time crash the process."""
        time.sleep(seconds) if seconds >= 0 else os._exit(1)

    @query
    def numbers(self) -> list[int]:
        return [number for number, _ in self.rang]
