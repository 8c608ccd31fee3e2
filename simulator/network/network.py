"""Seeded fault model of the network between replicas: loss, partition, delay, duplication, reordering, corruption.

Client traffic bypasses it, and is never lost, delayed or corrupted.
"""

import random
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Literal, TypeAlias, assert_never

from simulator.network.partition import Partition
from simulator.scenarios.events import Corrupt, Corruption, Delay, Drops, Duplicate, Reorder
from simulator.scenarios.ids import NodeId

Fault: TypeAlias = Drops | Duplicate | Delay | Reorder | Corrupt
Loss: TypeAlias = Literal["dropped", "partitioned"]


@dataclass(frozen=True, slots=True, kw_only=True)
class Delivery:
    """One copy of a message, to be delivered after `delay_s` seconds."""

    delay_s: float
    payload: bytes


def corrupted(rng: random.Random, kind: Corruption, payload: bytes) -> bytes:
    """Return `payload` with one bit flipped, truncated, or partly overwritten; the result always differs.

    A flipped or overwritten byte can leave valid JSON with a different meaning (term 7 instead of 5), which only the
    replicas' own checksum can detect.
    """
    match kind:
        case "flip":
            return _flipped(rng, payload)
        case "truncate":
            return payload[: rng.randrange(len(payload))] if payload else b"\0"
        case "rewrite":
            return _rewritten(rng, payload)
        case _:
            assert_never(kind)


def _flipped(rng: random.Random, payload: bytes) -> bytes:
    changed = bytearray(payload or b"\0")
    changed[rng.randrange(len(changed))] ^= 1 << rng.randrange(8)
    return bytes(changed)


def _rewritten(rng: random.Random, payload: bytes) -> bytes:
    """Overwrite up to 8 bytes with random bytes or with digits; digits often leave the JSON valid."""
    if not payload:
        return b"\0"
    start = rng.randrange(len(payload))
    size = min(rng.randint(1, 8), len(payload) - start)
    stretch = rng.randbytes(size) if rng.random() < 0.5 else bytes(rng.choices(b"0123456789", k=size))
    changed = payload[:start] + stretch + payload[start + size :]
    return changed if changed != payload else _flipped(rng, payload)


@dataclass(slots=True)
class NetworkCounts:
    """Number of messages between replicas affected by each kind of network fault.

    Messages are lost if `dropped` at random or `partitioned` from their receiver. The others may be `duplicated`,
    `delayed`, `reordered` or `corrupted`.
    """

    dropped: int = 0
    partitioned: int = 0
    duplicated: int = 0
    delayed: int = 0
    reordered: int = 0
    corrupted: int = 0


@dataclass(slots=True)
class Faults:
    """The currently active network faults. `drops` is the loss rate; a fault that is off is None."""

    drops: float = 0.0
    drops_only: str = ""
    """Message type to which loss is restricted; empty for all types."""
    duplicate: Duplicate | None = None
    delay: Delay | None = None
    reorder: Reorder | None = None
    corrupt: Corrupt | None = None

    def set(self, event: Fault) -> None:
        """Activate a fault, replacing any earlier one of the same kind; a rate of 0 turns it off."""
        match event:
            case Drops():
                self.drops, self.drops_only = event.rate, event.only
            case Duplicate():
                self.duplicate = event if event.rate else None
            case Delay():
                self.delay = event if event.rate else None
            case Reorder():
                self.reorder = event if event.rate else None
            case Corrupt():
                self.corrupt = event if event.rate else None

    @property
    def harmless(self) -> bool:
        """True if every message that is not lost arrives exactly once, unchanged and without delay."""
        return self.duplicate is None and self.delay is None and self.reorder is None and self.corrupt is None


@dataclass(slots=True)
class Network:
    """Fault injector for messages between replicas. It consumes random numbers only for active faults."""

    rng: random.Random
    faults: Faults = field(default_factory=Faults)
    partition: Partition = field(default_factory=Partition)
    counts: NetworkCounts = field(default_factory=NetworkCounts)
    is_relayed: Callable[[NodeId, NodeId], bool] | None = None
    """Returns True if a third replica carries the messages between two whose link is cut."""

    @property
    def is_reliable(self) -> bool:
        """True if every message not blocked by a partition arrives exactly once, unchanged and without delay."""
        return not self.faults.drops and self.faults.harmless

    def lose(self, src: NodeId, dst: NodeId, kind: str) -> Loss | None:
        """Decide whether a message of type `kind` is lost; return the cause, or None if it gets through."""
        if (
            self.partition.active
            and self.partition.cuts(src, dst)
            and not (self.is_relayed and self.is_relayed(src, dst))
        ):
            self.counts.partitioned += 1
            return "partitioned"
        faults = self.faults
        if faults.drops and faults.drops_only in {"", kind} and self.rng.random() < faults.drops:
            self.counts.dropped += 1
            return "dropped"
        return None

    def deliveries(self, kind: str, payload: bytes) -> tuple[Delivery, ...]:
        """Return the one or two copies in which a message arrives, each with its delay and possibly corrupted
        payload.
        """
        first = Delivery(delay_s=self._delay_s(kind), payload=self._maybe_damaged(payload))
        duplicate = self.faults.duplicate
        if duplicate is None or duplicate.only not in {"", kind} or self.rng.random() >= duplicate.rate:
            return (first,)
        self.counts.duplicated += 1
        later_s = first.delay_s + self.rng.uniform(0, duplicate.max_ms) / 1000
        return first, Delivery(delay_s=later_s, payload=payload)

    def hold_back_s(self) -> float | None:
        """Decide whether to reorder a message; return the maximum seconds to wait for the next one to overtake, or
        None.
        """
        reorder = self.faults.reorder
        if reorder is None or self.rng.random() >= reorder.rate:
            return None
        self.counts.reordered += 1
        return reorder.max_ms / 1000

    def heal(self) -> None:
        """Turn off all faults and remove all partitions."""
        self.faults = Faults()
        self.partition.heal()

    def _delay_s(self, kind: str) -> float:
        delay = self.faults.delay
        if delay is None or delay.only not in {"", kind} or self.rng.random() >= delay.rate:
            return 0.0
        self.counts.delayed += 1
        share = self.rng.random()
        if delay.tail:
            share *= share * share
            share *= share
        return (delay.min_ms + (delay.max_ms - delay.min_ms) * share) / 1000

    def _maybe_damaged(self, payload: bytes) -> bytes:
        corrupt = self.faults.corrupt
        if corrupt is None or self.rng.random() >= corrupt.rate:
            return payload
        self.counts.corrupted += 1
        return corrupted(self.rng, self.rng.choice(corrupt.kinds), payload)
