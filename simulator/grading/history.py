"""The client requests of a directed test, and the linearizability check of their replies."""

import string
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from random import Random
from typing import Final

from linearizability import Request as CheckedRequest
from linearizability import Undecided, judge
from simulator.clients.client import AnswerError
from simulator.clients.requests import Kind
from simulator.grading.outcomes import FailureError, NotReachedError
from simulator.grading.register import Register, Step
from simulator.network.wire import Answer, Get, Put, write_request
from simulator.run.notable_events import Entry
from simulator.scenarios.ids import NodeId

_TEXT_LENGTH: Final = 32
"""Characters in a key or value, as the simulator protocol promises."""
_TICK_S: Final = 1e-6
_LISTED_MAX: Final = 12
"""Maximum number of requests for a key that a report lists in full. Beyond it, only those in conflict are listed."""
_UNOBSERVED: Final = "unobserved"
_KEY_DOES_NOT_EXIST: Final = 20
_PRECONDITION_FAILED: Final = 22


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
    """The first `ok` or definite error, or else the first reply."""
    replied_at: float = 0.0
    error: int | None = None
    """The code of a definite error in Maelstrom's protocol: the request has had no effect, and never will."""
    is_duplicated: bool = False
    """True if the test has duplicated a message that may forward this request. An error then covers only one copy."""

    @property
    def is_ok(self) -> bool:
        """True if the request was acknowledged."""
        return self.reply is not None and self.reply.type == "ok"

    @property
    def is_rejected(self) -> bool:
        """True if a compare-and-set has not found the value that it expected, and so has no effect."""
        return self.expected is not None and self.error in {_KEY_DOES_NOT_EXIST, _PRECONDITION_FAILED}

    @property
    def has_failed(self) -> bool:
        """True if the reply has promised that the request never takes effect."""
        return self.error is not None and not self.is_duplicated

    @property
    def observed(self) -> str | None:
        """The value that the key had, according to an `ok`."""
        return None if not self.is_ok else self.value if self.kind == "get" else self.expected

    @property
    def payload(self) -> bytes:
        """The request as a datagram."""
        src, dst = self.client, self.replica
        if self.kind == "get":
            return write_request(Get(src=src, dst=dst, leader=dst, mid=self.mid, key=self.key))
        return write_request(Put(src=src, dst=dst, leader=dst, mid=self.mid, key=self.key, value=self.value))

    @property
    def step(self) -> Step | None:
        """The request's meaning for its key, if any. Without a definite error, a put may still take effect."""
        if self.kind == "get":
            return Step("is", self.value) if self.is_ok else None
        if not self.has_failed:
            return Step(written=self.value) if self.expected is None else Step("is", self.expected, self.value)
        if self.expected is None or not self.is_rejected:
            return None
        return Step("is", "") if self.error == _KEY_DOES_NOT_EXIST else Step("is not", self.expected)


class History:
    """All requests of a run. Keys and values are unique, and each has a short label that reports use instead."""

    def __init__(self, clients: tuple[NodeId, ...], rng: Random) -> None:
        self._clients: Final = clients
        self._rng: Final = rng
        self._labels: Final[dict[str, str]] = {}
        self._by_key: Final[defaultdict[str, list[Request]]] = defaultdict(list)
        self._by_mid: Final[dict[str, Request]] = {}
        self._conflict: Sequence[Request] = ()
        self._keys = 0
        self._latest = 0.0
        self.marker: Final = self._new_marker()
        """Text that every value contains."""

    def __len__(self) -> int:
        return len(self._by_mid)

    @property
    def acknowledged_puts(self) -> int:
        """The number of puts that got `ok`."""
        return sum(each.kind == "put" and each.is_ok for each in self._by_mid.values())

    @property
    def entries_max(self) -> int:
        """The number of requests that may be in a log, if a redirect or a definite error is true."""
        possible = (each.reply for each in self._by_mid.values() if not each.has_failed)
        return sum(reply is None or reply.type != "redirect" for reply in possible)

    def new_key(self) -> str:
        """Return a key that was never used."""
        self._keys += 1
        return self._labelled(f"k{self._keys}", self._key(self._keys))

    def find(self, client: NodeId, number: int) -> Request | None:
        """Return the request that a client has sent with this number."""
        return self._by_mid.get(_mid(client, number))

    def by_mid(self, mid: str) -> Request:
        """Return the request that an accepted reply is for."""
        return self._by_mid[mid]

    def last_put(self, key: str) -> Request | None:
        """Return the put of a key that was acknowledged last."""
        puts = (each for each in self._by_key[key] if each.kind == "put" and each.is_ok)
        return max(puts, key=lambda each: each.replied_at, default=None)

    def label(self, text: str) -> str:
        """Return the short name of a key or value, or any other text in quotes."""
        return self._labels.get(text) or repr(text[: 2 * _TEXT_LENGTH])

    def add(
        self, now: float, replica: NodeId, kind: Kind, key: str, expected: str | None, client: NodeId | None
    ) -> Request:
        """Record a request; a put gets a new value. By default, all requests for a key come from one client."""
        earlier, number = self._by_key[key], len(self) + 1
        client = client or (earlier[0].client if earlier else self._clients[len(self._by_key) % len(self._clients)])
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

    def note_duplicate(self, carries: Callable[[str], bool]) -> None:
        """Record that a follower's message is delivered again. `carries` tells whether it contains a value."""
        for each in self._by_mid.values():
            if each.kind == "put" and not each.is_ok and carries(each.value):
                each.is_duplicated = True

    def answer(self, now: float, client: NodeId, reply: Answer, error: int | None = None) -> None:
        """Record a reply. Raises `AnswerError` if nothing was requested, and `FailureError` if the reply is wrong."""
        request = self._by_mid.get(reply.mid)
        if request is None or request.client != client:
            raise AnswerError(f"replied to {client} with the MID {reply.mid!r}, which that client never sent")
        is_final = request.is_ok or (request.has_failed and request.kind == "put")
        if is_final or (request.reply is not None and reply.type != "ok"):
            return
        request.reply, request.replied_at, request.error = reply, self._instant(now), error
        if request.kind == "get" and request.is_ok:
            request.value = reply.value or ""
        if request.observed is not None or (request.has_failed and request.kind == "put"):
            self._check(request)

    def describe(self, request: Request) -> str:
        """Name a request with its key and values."""
        key, value = self.label(request.key), self.label(request.value)
        if request.expected is not None:
            return f"cas {key} from {self.label(request.expected)} to {value}"
        return f"get {key}" if request.kind == "get" else f"put {key} = {value}"

    def events(self, key: str) -> Iterator[Entry]:
        """Describe the puts of a key and its successful gets."""
        requests = self._by_key[key]
        if len(requests) > _LISTED_MAX:
            values = {each.value for each in (*self._conflict, self.last_put(key)) if each}
            puts = [each for each in requests if each.kind == "put" and each.value in values] * bool(self._conflict)
            requests = [each for each in requests if each in self._conflict or each in puts] or requests
        for each in requests:
            what = self.describe(each)
            if each.kind == "put":
                yield Entry(at=each.sent_at, text=f"a client sends {what} to {each.replica}")
                if each.reply is not None:
                    reply = each.reply.type if each.reply.type != "fail" else each.reply.value or "fail"
                    at = each.replied_at - 5 * _TICK_S  # before the step that the test took on this reply
                    yield Entry(at=at, text=f"{what} at {each.replica} gets {reply[:_TEXT_LENGTH]!r}")
            elif each.is_ok:
                text = f"{what} at {each.replica} returns {self.label(each.value)} (MID {each.mid})"
                yield Entry(at=each.replied_at, text=text)

    def _check(self, latest: Request) -> None:
        """Check the history of a key, which was linearizable before the reply to `latest`."""
        requests = self._by_key[latest.key]
        found = judge(_operations(requests), model=Register())
        if isinstance(found, Undecided):
            raise NotReachedError(f"the history is too complex to check: {found.explanation}")
        if found is not None:
            self._conflict = [latest, *(self._by_mid[each.client] for each in found.requests)]
            raise self._failure(latest, requests)

    def _failure(self, latest: Request, requests: Sequence[Request]) -> FailureError:
        puts = {each.value: each for each in requests if each.kind == "put"}
        for reader in requests:
            if (put := puts.get(reader.observed or "")) and put.has_failed:
                self._conflict = [put, reader]
                text = f"{self._outcome(reader)}, although {self._outcome(put)}, which means that it had no effect"
                return FailureError("wrong reply", text, latest.key, cause="" if put.is_rejected else "definite error")
        text = self._outcome(latest)
        if latest.kind == "get" and latest.value not in {"", *puts}:
            return FailureError(
                "wrong reply", f"{text}, which no client wrote to that key", latest.key, cause="invented"
            )
        is_read = latest.kind == "get"
        done = [r for r in self._conflict if r.is_ok and r is not latest and not (is_read and r.value == latest.value)]
        if last := max(done, key=lambda each: each.replied_at, default=None):
            who = f"{last.replica} had acknowledged" if last.kind == "put" else f"a get at {last.replica} had returned"
            text += f" after {who} {self.label(last.value)}"
        else:
            text += ", which no order of the requests for that key explains"
        return FailureError("wrong reply", text, latest.key, cause="refused cas" if latest.is_rejected else "")

    def _outcome(self, request: Request) -> str:
        result = f"returned {self.label(request.value)}" if request.kind == "get" else "succeeded"
        return (
            f"{self.describe(request)} at {request.replica} {result if request.is_ok else f'got error {request.error}'}"
        )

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


def _operations(requests: Sequence[Request]) -> Iterator[CheckedRequest]:
    """Yield the input of the check. Values that no request mentions are made equal, which keeps the search small."""
    steps = [(each, step) for each in requests if (step := each.step) is not None]
    mentioned = {None, *(step.found for _, step in steps)}
    for each, step in steps:
        yield CheckedRequest(
            client=each.mid,
            asked=(each.key, step if step.written in mentioned else step._replace(written=_UNOBSERVED)),
            invoked_at=each.sent_at,
            returned_at=each.replied_at if each.is_ok or each.has_failed else None,
        )


def _mid(client: NodeId, number: int) -> str:
    return f"{client}-{number:06}"
