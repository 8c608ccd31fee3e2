"""Seeded generator of malformed datagrams, for fuzzing a replica's input handling.

None is a valid message of the simulator protocol or, as far as can be known from outside, of the replicas' own
protocol, so a replica must drop them all. Some are captured messages between replicas with one defect added.
"""

import random
from collections import deque
from typing import Final

import msgspec

from simulator.scenarios.ids import NOBODY, NodeId, outsider_ids

DATAGRAM_BYTES_MAX: Final = 65_507
_CAPTURED_MAX: Final = 64
_CAPTURED_BYTES_MAX: Final = 8_192
_HUGE: Final = 10**30
_object = msgspec.json.Decoder(dict[str, object])


class HostileSource:
    """Generator of malformed datagrams; each has one randomly chosen kind of defect."""

    def __init__(self, rng: random.Random, peers: tuple[NodeId, ...]) -> None:
        self._rng = rng
        self._peers = peers
        self._captured: deque[bytes] = deque(maxlen=_CAPTURED_MAX)
        self._kinds = (
            self._not_utf8,
            self._not_json,
            self._no_object,
            self._truncated,
            self._missing_field,
            self._wrong_type,
            self._huge_integer,
            self._deep,
            self._unknown_type,
            self._foreign,
            self._large,
            self._broken_message,
        )

    def capture(self, payload: bytes) -> None:
        """Keep a real message between replicas as a template for malformed copies."""
        if len(payload) <= _CAPTURED_BYTES_MAX:
            self._captured.append(payload)

    def make(self, target: NodeId) -> bytes:
        """Generate a malformed datagram of 0 to 65,507 bytes for `target`."""
        return self._rng.choice(self._kinds)(target)[:DATAGRAM_BYTES_MAX]

    def _not_utf8(self, target: NodeId) -> bytes:
        return self._message(target)[:-1] + b',"x":"\xff\xfe' + self._rng.randbytes(self._rng.randint(0, 64)) + b'"}'

    def _not_json(self, target: NodeId) -> bytes:
        return self._rng.choice((b"", b"\0", b"hello", b"{", b"{}}", self._message(target).replace(b":", b"=")))

    def _no_object(self, _: NodeId) -> bytes:
        return self._rng.choice((b"[]", b"null", b"0", b'"hello"', b"[{}]", b"{}"))

    def _truncated(self, target: NodeId) -> bytes:
        message = self._rng.choice(self._captured) if self._captured else self._message(target)
        return message[: self._rng.randrange(len(message))]

    def _missing_field(self, target: NodeId) -> bytes:
        fields = self._fields(target)
        del fields[self._rng.choice(("src", "dst", "leader", "type"))]
        return msgspec.json.encode(fields)

    def _wrong_type(self, target: NodeId) -> bytes:
        fields = self._fields(target)
        wrong: object = self._rng.choice((0, True, None, ["0000"], {"id": "0000"}, 0.5))
        return msgspec.json.encode(fields | {self._rng.choice(tuple(fields)): wrong})

    def _huge_integer(self, target: NodeId) -> bytes:
        digits = b"9" * self._rng.choice((19, 30, 400, 5_000))
        return self._message(target)[:-1] + b',"term":' + digits + b',"index":-' + digits + b"}"

    def _deep(self, target: NodeId) -> bytes:
        depth = self._rng.choice((500, 30_000))
        return self._message(target)[:-1] + b',"entries":' + b"[" * depth + b"]" * depth + b"}"

    def _unknown_type(self, target: NodeId) -> bytes:
        return msgspec.json.encode(self._fields(target) | {"type": self._rng.randbytes(4).hex()})

    def _foreign(self, target: NodeId) -> bytes:
        """Build a message from an unknown sender: a captured message with a forged `src`, or a put without a MID."""
        outsider: NodeId = self._rng.choice(outsider_ids())
        if self._captured and self._rng.random() < 0.5:
            return msgspec.json.encode(self._captured_fields() | {"src": outsider, "dst": target})
        return msgspec.json.encode(self._fields(target) | {"src": outsider, "type": "put", "key": "k", "value": "v"})

    def _large(self, target: NodeId) -> bytes:
        padding = b"x" * self._rng.choice((30_000, DATAGRAM_BYTES_MAX))
        return self._message(target)[:-1] + b',"padding":"' + padding + b'"}'

    def _broken_message(self, target: NodeId) -> bytes:
        """Build a copy of a captured message in which one field has an invalid type or magnitude."""
        if not self._captured:
            return self._wrong_type(target)
        fields = self._captured_fields()
        name = self._rng.choice(sorted(fields))
        if isinstance(fields[name], bool | float | list | dict):
            broken: object = "broken"
        elif isinstance(fields[name], int):
            broken = self._rng.choice(("broken", _HUGE, -_HUGE, 0.5, [1], {"n": 1}))
        else:
            broken = self._rng.choice((1, [1], {"n": 1}, 0.5))
        return msgspec.json.encode(fields | {name: broken})

    def _captured_fields(self) -> dict[str, object]:
        return _object.decode(self._rng.choice(self._captured))

    def _message(self, target: NodeId) -> bytes:
        return msgspec.json.encode(self._fields(target))

    def _fields(self, target: NodeId) -> dict[str, object]:
        """Return the four mandatory message fields, with a `type` that no replica knows."""
        peer: NodeId = self._rng.choice([name for name in self._peers if name != target])
        return {"src": peer, "dst": target, "leader": self._rng.choice((peer, NOBODY)), "type": "hostile"}
