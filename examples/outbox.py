"""Effects from any number of objects: each calls one `Outbox`, which outbox_relay.py serves."""

from itertools import islice
from typing import NamedTuple
from uuid import UUID, uuid4

from typed_raft import Map, Replicated, SortedMap, command, query

Email = NamedTuple("Email", [("key", UUID), ("order", str), ("to", str), ("attempts", int)])  # noqa: UP014
"""A message. Its `key` is the idempotency key, which is the same in every attempt."""


class Order(Replicated):
    """A sender. Each order is an object of its own."""

    status: str = "new"

    @command
    def place(self, address: str) -> None:
        """Take an order. Its email is saved together with it, or not at all."""
        self.status = "placed"
        self.call_on(Outbox.add, "main", Email(uuid4(), self.object_name, address, attempts=0))

    @command
    def emailed(self, error: str | None) -> None:
        """Learn the result of the effect."""
        self.status = f"failed: {error}" if error else "confirmed"


class Outbox(Replicated):
    """The emails of all orders, and those that have failed for good."""

    count: int = 0
    queue: SortedMap[int, Email]
    failed: Map[UUID, Email]

    @command
    def add(self, email: Email) -> None:
        """Queue one attempt."""
        self.count += 1
        self.queue[self.count] = email

    @query
    def ready(self) -> list[tuple[int, Email]]:
        """Return the oldest attempts, with their numbers."""
        return list(islice(self.queue.items(), 50))

    @command
    def report(self, number: int, error: str | None, key: UUID | None = None) -> None:
        """End an attempt, unless another relay has done so. Retry after 2, 4, 8 and 16 s, and then give up."""
        if key and number in self.queue and self.queue[number].key != key:
            return  # an undo has set `count` back, and a newer email has this number
        email = self.queue.pop(number, None)
        if email and error and email.attempts < 4:
            self.call_later(2 ** (email.attempts + 1), self.add, email._replace(attempts=email.attempts + 1))
        elif email:
            self.call_on(Order.emailed, email.order, error)
            if error:
                self.failed[email.key] = email
