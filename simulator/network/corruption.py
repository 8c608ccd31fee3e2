"""Seeded corruption of datagrams.

A flipped or overwritten byte can leave valid JSON with a different meaning (term 7 instead of 5), which only the
replicas' own checksum can detect. This module knows nothing about the replicas' message formats.
"""

from __future__ import annotations

import random
from typing import assert_never

from simulator.scenarios.events import Corruption


def corrupted(rng: random.Random, kind: Corruption, payload: bytes) -> bytes:
    """Return `payload` with one bit flipped, truncated, or partly overwritten; the result always differs."""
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
