"""The port through which the store calls a method of a replicated object (docs/objects.md).

The store never runs the user's code. A `MethodHost` reads the object's hashes through a callback, and returns the reply
with the writes. All text is Latin-1, one character per byte, like the arguments of commands.
"""

import re
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from typing import Final, Protocol, TypeAlias

import msgspec

KEY_PREFIX: Final = "object:"
"""The plain fields of an object are in the hash `object:CLASS:NAME`, and each `Map` is in `object:CLASS:NAME/FIELD`."""

MAP_SEPARATOR: Final = "/"
PLAIN_FIELDS: Final = ""
"""The `field` of a read or write that refers to the hash of the plain fields."""

ORDER_SUFFIX: Final = f"{MAP_SEPARATOR}$order"
"""The end of the field and key of a SortedMap's index, a sorted set whose scores are 0."""

NAME_SEPARATOR: Final = "\xff"
"""The character between the sort key and the entry's name in a member of an index. Names are UTF-8, which lacks it."""

KEYS_METHOD: Final = "__keys__"
"""The query that returns the suffixes of all keys that an object of a class can have, for `typed-raft import`."""

REFUSALS_METHOD: Final = "__refusals__"
"""The query that takes the IDs of timers, and returns a reason for each one that the class will refuse."""

TIMERS: Final = "$timers"
DUE: Final = "$due"
"""The fields of the hash and of the sorted set that hold an object's timers (see `protocol.timers`)."""

PAUSE_SUFFIX: Final = f"{MAP_SEPARATOR}$paused"
"""The end of a `pause_key`."""

RAISED: Final = "RAISED"
NO_METHOD: Final = "NOMETHOD"
ABORTED: Final = "ABORTED"
"""The first words of the error replies: an exception, a class or method that the node lacks, and a stopped method."""

RELOADING: Final = f"{ABORTED} RELOADING"
"""The first words of the reply while the node replaces its worker process. The call can be sent again."""

PAUSED: Final = f"{ABORTED} PAUSED"
"""The first words of the reply to a command with a `call_on` from or to a paused class. It can be sent again."""

VERSION_MARK_LENGTH: Final = 33
VERSION_MARK: Final = re.compile(rf"\A\{{[ \t]{{{VERSION_MARK_LENGTH - 1}}}")
"""The start of the arguments of a Python caller: a brace, and the digest of its class's version as whitespace."""

WATCH_MARK: Final = "\r\t\r\r \t\r "
"""The whitespace after the arguments of a query that a watch runs. It asks for the reads."""

UNKNOWN_VERSION: Final = f"{ABORTED} VERSION"
"""The first words of the reply to a call with an unknown digest. The caller sends it again with its whole version."""

SMALL_VALUE_MAX: Final = 2048
"""Maximum length in bytes of a value that is passed to a method before the method asks for it."""

NAME_BYTES_MAX: Final = 200
"""Maximum length of the name of a class or method."""

OBJECT_KEY: Final = re.compile(f"{KEY_PREFIX}([^:{MAP_SEPARATOR}]{{1,{NAME_BYTES_MAX}}}):[^{MAP_SEPARATOR}]+")
"""The key of an object. The group is the name of its class."""


def object_of(key: str) -> str | None:
    """Return `object:CLASS:NAME` for every key of that object, which is this key or starts with it and a slash.

    Return None for a key that belongs to no object. The returned key need not exist, and an object's keys may have any
    type.
    """
    return None if (found := OBJECT_KEY.match(key)) is None else found[0]


def without_marks(arguments: str) -> str:
    """Return the arguments of a call without the whitespace that marks its version, or a watch."""
    return VERSION_MARK.sub("{", arguments).rstrip(" \t\r\n")


def pause_key(class_name: str) -> str:
    """Return the key that stops a class's timers and `call_on` in its database. It belongs to no object."""
    return f"{KEY_PREFIX}{class_name}:{PAUSE_SUFFIX}"


def paused_class_in(reply: str) -> str:
    """Return the class whose pause has caused an error reply; empty for any other reply."""
    return reply.split(":", 2)[1] if reply.startswith(PAUSED) else ""


def lacks_class(reply: str) -> bool:
    """Return True if an error reply says that the node does not serve the object's class."""
    return re.match(rf"{NO_METHOD} node \S+ has no class ", reply) is not None


def lacks_worker(reply: str) -> bool:
    """Return True if an error reply says that the node cannot start the process that runs methods."""
    return re.match(rf"{ABORTED} \S+ on node \S+ changed nothing: it cannot run\. ", reply) is not None


class MethodCall(msgspec.Struct, frozen=True, array_like=True):
    """A call of a method. `arguments` is a JSON array or object, and `name` is the object's."""

    class_name: str
    method: str
    arguments: str
    is_read_only: bool
    name: str = ""
    now_ms: int = 0
    uncertainty_ms: int = 0
    """Cluster time, and the milliseconds by which the true time may be later."""
    attempt: int = 0
    """The number of a timer's attempt, from 1; 0 for the call of a client."""
    version: str = ""
    """For a timer, the `version` of its record."""
    microsecond: int = 0
    """The microseconds by which cluster time is after `now_ms`."""

    @property
    def now_us(self) -> int:
        """Cluster time in microseconds."""
        return self.now_ms * 1000 + self.microsecond

    @property
    def key(self) -> str:
        """The key of the object."""
        return f"{KEY_PREFIX}{self.class_name}:{self.name}"

    @property
    def is_watched(self) -> bool:
        """True for a query of a watch. One character may follow its mark."""
        return self.is_read_only and WATCH_MARK in self.arguments[-len(WATCH_MARK) - 1 :]


class Span(msgspec.Struct, frozen=True, array_like=True):
    """The first or last `count` members of an index that are at least `low` and less than `high`."""

    low: str
    high: str
    count: int
    is_reversed: bool = False


class Read(msgspec.Struct, frozen=True, array_like=True):
    """A read of the hash of `field`: of the entries `names`, of the page at `cursor` as in `HSCAN`, or of a `Span`."""

    field: str
    names: tuple[str, ...] = ()
    cursor: int | Span | None = None
    edge: int = 0
    """For the sorted set `DUE`: the number of its first members to read, or if negative, of its last.

    For a `Span` that is not reversed: the number of its members to skip.
    """


class Found(msgspec.Struct, frozen=True, array_like=True):
    """The result of a `Read`. `count` is the size of the hash, or None if the key has another type.

    The value of an entry is None if it does not exist, or on a page if it exceeds `SMALL_VALUE_MAX`. For a `Span`,
    `entries` has the members of the index in order, and `cursor` is its size, or -1 if it is found to be wrong.
    """

    count: int | None
    entries: dict[str, str | None]
    cursor: int = 0
    version: str = ""
    """For a read of the size alone, a text that only a hash with the same entries shares. Empty if there is none."""


class Write(msgspec.Struct, frozen=True, array_like=True):
    """The changes to the hash of `field`. None deletes an entry, and `is_cleared` first deletes all."""

    field: str
    entries: dict[str, str | None]
    is_cleared: bool = False


class Sent(msgspec.Struct, frozen=True, array_like=True):
    """A call from `call_on`: a new timer of the object `key`, with its ID and the JSON of its record."""

    key: str
    timer: str
    record: str


class MethodResult(msgspec.Struct, kw_only=True, omit_defaults=True):
    """The result of a call: the JSON of the returned value, or the text of an error reply."""

    reply: str
    is_error: bool = False
    writes: tuple[Write, ...] = ()
    elapsed_us: int = 0
    sent: tuple[Sent, ...] = ()


Reader: TypeAlias = Callable[[Read], Found]
Peeker: TypeAlias = Callable[[str, Read], Found | None]
"""A reader without side effects, of the object with a given key. It returns None if it cannot serve the read."""


class MethodHost(Protocol):
    """The runner of a node's methods."""

    def call(self, call: MethodCall, read: Reader, used_us: int, /) -> MethodResult:
        """Run a method. Earlier methods of the same request have used `used_us` of its time limit."""

    def start(self, _calls: Iterable[MethodCall], _peek: Peeker, /) -> Sequence[MethodCall]:
        """Discard the calls that were started before, and start some of those that the store will execute next.

        Each sees the writes of those before it. Return the queue of started calls. `call` takes the first from the
        queue if it gets that very object, and otherwise discards them all.
        """
        return ()

    def note_refusal(self, _call: MethodCall, _reply: str, /) -> None:
        """Learn that the store has failed a call with this error reply, although the method itself did not fail."""
        return


class NoObjects(MethodHost):
    """The host of a node that was started without `--objects`."""

    def __init__(self, node: str) -> None:
        self._node: Final = node

    def call(self, call: MethodCall, _read: Reader, _used_us: int, /) -> MethodResult:
        """Refuse the call."""
        text = f"node {self._node} has no class {call.class_name}: start every node with --objects MODULE"
        return MethodResult(reply=f"{NO_METHOD} {text}", is_error=True)


NO_OBJECTS: Final = NoObjects("0000")
"""The host for tests and tools that have no node."""


class MethodRan(msgspec.Struct, frozen=True, kw_only=True):
    """The trail's record of a call. It has the reads too, because they count as work and delete expired keys."""

    method: str
    reads: tuple[Read, ...]
    result: MethodResult


class RecordingHost(MethodHost):
    """A host that passes each call's `MethodRan` to `record`, as a port, a method and a value."""

    def __init__(self, host: MethodHost, record: Callable[[str, str, object], None]) -> None:
        self._host: Final = host
        self._record: Final = record

    def call(self, call: MethodCall, read: Reader, used_us: int, /) -> MethodResult:
        """Run and record a call."""
        reads: list[Read] = []

        def noting(wanted: Read) -> Found:
            reads.append(wanted)
            return read(wanted)

        result = self._host.call(call, noting, used_us)
        ran = MethodRan(method=f"{call.class_name}.{call.method}", reads=tuple(reads), result=result)
        self._record("objects", "call", ran)
        return result

    def start(self, calls: Iterable[MethodCall], peek: Peeker, /) -> Sequence[MethodCall]:
        """Start calls. A replay does not depend on that."""
        return self._host.start(calls, peek)


class ReplayedHost(MethodHost):
    """A host that returns the recorded results in order, so replay needs neither the user's code nor its determinism.

    Without a further result, the node had no `--objects`, or its trail ends during the call.
    """

    def __init__(self, node: str, recorded: Iterable[MethodRan], record: Callable[[str, str, object], None]) -> None:
        self._recorded: Final = deque(recorded)
        self._record: Final = record
        self._no_objects: Final = NoObjects(node)

    def call(self, call: MethodCall, read: Reader, used_us: int, /) -> MethodResult:
        """Repeat the reads of the next recorded call, and return its result."""
        if not self._recorded:
            return self._no_objects.call(call, read, used_us)
        ran = self._recorded.popleft()
        for wanted in ran.reads:
            read(wanted)
        self._record("objects", "call", msgspec.structs.replace(ran, method=f"{call.class_name}.{call.method}"))
        return ran.result
