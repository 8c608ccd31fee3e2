"""Long texts behind the JSON that they belong to, a byte for each character.

What clients of the Redis protocol store is any bytes, held as text of as many characters (Latin-1). JSON takes up to
six bytes for one of them, and hundreds of milliseconds for 8 MB, in which nothing else happens in the process. So a
text of `LONG` characters or more leaves only its length in the JSON, behind a character that no such text has:

```
{"changes":[["k/0/0/picture","\uffff8000012"]],"answers":[]}<8,000,012 bytes><8 bytes: so many in all>\xff
```

The last byte is none that JSON ends with, or any text in UTF-8.
"""

from collections.abc import Callable, Iterable
from dataclasses import replace
from typing import Final, TypeAlias, TypeVar

from msgspec import UNSET

from messages.batch import Batch
from messages.call import Call, Transaction
from messages.entry import Entry
from messages.wire import Answers, AppendEntries, Forward, InstallSnapshot

LONG: Final = 1024
"""So many characters are worth it."""

_PLACE: Final = "\uffff"
_END: Final = b"\xff"
_SIZE_BYTES: Final = 8

M = TypeVar("M")
Each: TypeAlias = Callable[[str], str]
"""What becomes of a text."""


class Attached:
    """Takes long texts out, in their order, and holds them as bytes."""

    def __init__(self) -> None:
        self.parts: Final[list[bytes]] = []
        self.size = 0

    def take(self, text: str) -> str:
        """What stands in the place of `text`; itself, where it is short, or more than bytes."""
        if len(text) < LONG:
            return text
        try:
            data = text.encode("latin-1")
        except UnicodeEncodeError:
            return text
        self.parts.append(data)
        self.size += len(data)
        return f"{_PLACE}{len(data)}"

    def behind(self, json: bytes) -> tuple[bytes, ...]:
        """All that is to be written, in pieces, which nobody has to copy before he needs it in one."""
        if not self.parts:
            return (json,)
        return json, *self.parts, self.size.to_bytes(_SIZE_BYTES, "big"), _END


class _Detached:
    """Puts them back."""

    def __init__(self, data: memoryview) -> None:
        self._data: Final = data
        self._next = 0

    def put(self, text: str) -> str:
        """What `text` stands for; raises ValueError when nothing of the kind is attached."""
        if not text.startswith(_PLACE):
            return text
        begin, self._next = self._next, self._next + int(text[len(_PLACE) :])
        if not begin <= self._next <= len(self._data):
            raise ValueError("less is attached than is said")
        return str(self._data[begin : self._next], "latin-1")

    def check(self) -> None:
        """Raise ValueError unless all of it was put back."""
        if self._next != len(self._data):
            raise ValueError("more is attached than is said")


def split(data: bytes) -> tuple[bytes, memoryview] | None:
    """The JSON, and what is attached; None where nothing is."""
    if not data.endswith(_END):
        return None
    end = len(data) - len(_END) - _SIZE_BYTES
    begin = end - int.from_bytes(data[max(end, 0) : end + _SIZE_BYTES], "big")
    return None if begin < 0 else (data[:begin], memoryview(data)[begin:end])


def restored(message: M, data: memoryview) -> M:
    """The message whose long texts are in `data`; raises ValueError when they are not."""
    detached = _Detached(data)
    whole = in_message(message, detached.put)
    detached.check()
    return whole


# --- where long texts may be ---------------------------------------------------------------------------------------


def has_long(message: object) -> bool:
    """Whether there is anything to attach; this is asked of every message, so in plain loops, which are quickest."""
    if type(message) is AppendEntries:
        return any(entry.batch is not UNSET and _has_long_text(entry.batch.changes) for entry in message.entries)
    if type(message) is Batch:
        return _has_long_text(message.changes)
    if type(message) is Answers:
        return _has_long_text(message.answers)
    if type(message) is Forward:
        return _has_long_call([asked.call for asked in message.asked])
    return type(message) is InstallSnapshot and _has_long_text(message.records)


def _has_long_text(pairs: Iterable[tuple[object, str | None]]) -> bool:
    for _, text in pairs:  # noqa: SIM110
        if text is not None and len(text) >= LONG:
            return True
    return False


def _has_long_call(calls: Iterable[Call | str]) -> bool:
    for call in calls:
        if isinstance(call, Call) and call.transaction is not None and _has_long_call(call.transaction.calls):
            return True
        for text in call.arguments if isinstance(call, Call) else (call,):
            if len(text) >= LONG:
                return True
    return False


def long_characters(message: object) -> int:
    """How many characters all that is to be attached has."""
    if not has_long(message):
        return 0
    found: list[int] = []

    def count(text: str) -> str:
        found.append(len(text) if len(text) >= LONG else 0)
        return text

    in_message(message, count)
    return sum(found)


def in_message(message: M, each: Each) -> M:
    """The same message, or batch, with other texts, which `each` is given in one and the same order."""
    match message:
        case AppendEntries():
            return replace(message, entries=tuple(in_entry(entry, each) for entry in message.entries))
        case InstallSnapshot():
            return replace(message, records=tuple((name, each(content)) for name, content in message.records))
        case Forward():
            asked = tuple(replace(one, call=_in_call(one.call, each)) for one in message.asked)
            return replace(message, asked=asked)
        case Answers():
            return replace(message, answers=tuple((number, each(answer)) for number, answer in message.answers))
        case Batch():
            changes = tuple((name, None if content is None else each(content)) for name, content in message.changes)
            return replace(message, changes=changes)  # the answers in it are short
        case _:
            return message


def in_entry(entry: Entry, each: Each) -> Entry:
    """Likewise, for an entry; those of the contract stay as they are."""
    return entry if entry.batch is UNSET else Entry(term=entry.term, batch=in_message(entry.batch, each))


def _in_call(call: Call, each: Each) -> Call:
    arguments = tuple(map(each, call.arguments))
    if call.transaction is None:
        return replace(call, arguments=arguments)
    calls = tuple(_in_call(one, each) if isinstance(one, Call) else each(one) for one in call.transaction.calls)
    return replace(call, arguments=arguments, transaction=Transaction(watched=call.transaction.watched, calls=calls))
