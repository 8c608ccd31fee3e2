"""The client requests of a directed test, and the linearizability check of their replies."""

from __future__ import annotations

import string
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from random import Random
from typing import Final

from linearizability import Operation, check
from simulator.clients.client import AnswerError
from simulator.clients.requests import Kind
from simulator.grading.outcomes import FailureError
from simulator.network.wire import Answer, Get, Put, write_request
from simulator.run.journal import Entry
from simulator.scenarios.ids import NodeId

_TEXT_LENGTH: Final = 32
"""Characters in a key or value, as the simulator protocol promises."""
_TICK_S: Final = 1e-6
REJECTED: Final = "precondition failed"
"""The value in the reply to a compare-and-set that found another value."""


@dataclass(slots=True, kw_only=True, eq=False)
class Request:
    """One get or put, sent once to one replica."""

    mid: str
    number: int
    client: NodeId
    replica: NodeId
    kind: Kind
    key: str
    value: str
    """The value that a put writes, or that a get returned."""
    sent_at: float
    expected: str | None = None
    """The value that a put must find, which makes it a compare-and-set."""
    reply: Answer | None = None
    """The first `ok`, or else the first reply."""
    replied_at: float = 0.0

    @property
    def is_ok(self) -> bool:
        """True if the request was acknowledged."""
        return self.reply is not None and self.reply.type == "ok"

    @property
    def is_rejected(self) -> bool:
        """True if a compare-and-set has not found the value that it expected, and so has no effect."""
        return self.expected is not None and self.reply is not None and self.reply.value == REJECTED

    @property
    def payload(self) -> bytes:
        """The request as a datagram."""
        src, dst = self.client, self.replica
        if self.kind == "get":
            return write_request(Get(src=src, dst=dst, leader=dst, mid=self.mid, key=self.key))
        return write_request(Put(src=src, dst=dst, leader=dst, mid=self.mid, key=self.key, value=self.value))

    @property
    def operation(self) -> Operation:
        """The request as an operation. Without an `ok`, even after a redirect, a put may take effect at any time."""
        return Operation(
            client=self.client,
            mid=self.mid,
            kind=self.kind,
            key=self.key,
            value=self.value,
            invoked_at=self.sent_at,
            returned_at=self.replied_at if self.is_ok else None,
        )


class History:
    """All requests of a run. Keys and values are unique, and each has a short label that reports use instead."""

    def __init__(self, clients: tuple[NodeId, ...], rng: Random) -> None:
        self._clients: Final = clients
        self._rng: Final = rng
        self._labels: Final[dict[str, str]] = {}
        self._by_key: Final[defaultdict[str, list[Request]]] = defaultdict(list)
        self._by_mid: Final[dict[str, Request]] = {}
        self._keys = 0
        self._latest = 0.0
        self.marker: Final = self._new_marker()
        """Text that every value contains."""

    def __len__(self) -> int:
        return len(self._by_mid)

    def new_key(self) -> str:
        """Return a key that was never used."""
        self._keys += 1
        return self._labelled(f"k{self._keys}", self._key(self._keys))

    def find(self, client: NodeId, number: int) -> Request | None:
        """Return the request that a client has sent with this number."""
        return self._by_mid.get(_mid(client, number))

    def label(self, text: str) -> str:
        """Return the short name of a key or value, or any other text in quotes."""
        return self._labels.get(text) or repr(text[: 2 * _TEXT_LENGTH])

    def add(self, now: float, replica: NodeId, kind: Kind, key: str, expected: str | None = None) -> Request:
        """Record a request; a put gets a new value. All requests for a key come from one client."""
        earlier, number = self._by_key[key], len(self) + 1
        client = earlier[0].client if earlier else self._clients[len(self._by_key) % len(self._clients)]
        request = Request(
            mid=_mid(client, number),
            number=number,
            expected=expected,
            client=client,
            replica=replica,
            kind=kind,
            key=key,
            value=self._labelled(f"v{number}", self._value(number)) if kind == "put" else "",
            sent_at=self._instant(now),
        )
        earlier.append(request)
        self._by_mid[request.mid] = request
        return request

    def answer(self, now: float, client: NodeId, reply: Answer) -> None:
        """Record a reply. Raises `AnswerError` if nothing was requested, and `FailureError` if the value is wrong."""
        request = self._by_mid.get(reply.mid)
        if request is None or request.client != client:
            raise AnswerError(f"replied to {client} with the MID {reply.mid!r}, which that client never sent")
        if request.is_ok or (request.reply is not None and reply.type != "ok"):
            return
        request.reply, request.replied_at = reply, self._instant(now)
        if request.kind == "get" and reply.type == "ok":
            request.value = reply.value or ""
            self._check(request)

    def events(self, key: str) -> Iterator[Entry]:
        """Describe the puts of a key and its successful gets."""
        for each in self._by_key[key]:
            name, value = self.label(key), self.label(each.value)
            if each.kind == "put":
                what = f"put {name} = {value}"
                if each.expected is not None:
                    what = f"cas {name} from {self.label(each.expected)} to {value}"
                yield Entry(at=each.sent_at, text=f"a client sends {what} to {each.replica}")
                if each.reply is not None:
                    reply = each.reply.type if each.reply.type != "fail" else each.reply.value or "fail"
                    at = each.replied_at - 5 * _TICK_S  # before the step that the test took on this reply
                    yield Entry(at=at, text=f"{what} at {each.replica} gets {reply[:_TEXT_LENGTH]!r}")
            elif each.is_ok:
                yield Entry(at=each.replied_at, text=f"get {name} at {each.replica} returns {value} (MID {each.mid})")

    def _check(self, read: Request) -> None:
        requests = self._by_key[read.key]
        violation = check(each.operation for each in requests if not each.is_rejected)
        if violation is None:
            return
        text = f"get {self.label(read.key)} at {read.replica} returned {self.label(read.value)}"
        conflicts = [self._by_mid[each.mid] for each in violation.operations if each.value != read.value]
        done = [each for each in conflicts if each.is_ok]
        is_invented = read.value not in {"", *(each.value for each in requests if each.kind == "put")}
        if is_invented:
            text += ", which no client wrote to that key"
        elif not done:
            text += ", the value of a cas that had failed"
        elif done[-1].kind == "put":
            text += f" after {done[-1].replica} had acknowledged {self.label(done[-1].value)}"
        else:
            text += f" after a get at {done[-1].replica} had returned {self.label(done[-1].value)}"
        raise FailureError("wrong reply", text, read.key, is_invented=is_invented)

    def _instant(self, now: float) -> float:
        """Return a time after all earlier ones, so that a request sent on a reply does not count as concurrent."""
        self._latest = max(now, self._latest + _TICK_S)
        return self._latest

    def _labelled(self, label: str, text: str) -> str:
        self._labels[text] = label
        return text

    def _new_marker(self) -> str:
        return self._letters(8)

    def _key(self, number: int) -> str:
        return self._padded(f"k{number}", "")

    def _value(self, number: int) -> str:
        return self._padded(f"v{number}", self.marker)

    def _padded(self, label: str, end: str) -> str:
        return label + self._letters(_TEXT_LENGTH - len(label) - len(end)) + end

    def _letters(self, count: int) -> str:
        return "".join(self._rng.choices(string.ascii_uppercase, k=count))


class NumericHistory(History):
    """A history whose keys and values are integers below 2^31, and still long enough to be found in a message."""

    def _new_marker(self) -> str:
        return str(self._rng.randrange(11_000, 16_000))  # a Unix time begins with other digits

    def _key(self, number: int) -> str:
        return str(9_000_000 + number)

    def _value(self, number: int) -> str:
        return f"{self.marker}{number:05}"


def _mid(client: NodeId, number: int) -> str:
    return f"{client}-{number:06}"
