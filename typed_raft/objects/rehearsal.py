"""The trial of a deployment: the code of a call reads each stored value and pending timer, and saves nothing."""

import re
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from itertools import islice
from traceback import extract_tb
from typing import Final, Protocol

from protocol.objects import DUE, KEY_PREFIX, ORDER_SUFFIX, TIMERS, Found, MethodCall, Read
from protocol.timers import FAILED, decode_timer
from typed_raft.objects.errors import ObjectError
from typed_raft.objects.execution.hashes import HashWithBacklog
from typed_raft.objects.execution.order_index import SORTED_MAX, incomplete_index
from typed_raft.objects.execution.state import State
from typed_raft.objects.replicated import Replicated, schema_of
from typed_raft.objects.timers import predict
from typed_raft.objects.versions.schema import Schema
from typed_raft.objects.versions.schema_record import Placement
from util.latin1 import to_text

_KINDS_MAX: Final = 20
"""Maximum number of refusals that are listed for one field or method. The last one also counts all further kinds."""
_PAGE: Final = 100
_DATA: Final = re.compile(r"""(?<!Convert\()(?<!Rename\()('[^']*'|"[^"]*")|\[[^]]*\]|\d+""")
"""The parts of a message that differ from value to value."""


class StoredObject(Protocol):
    """The keys of one object at one moment, by `Read.field`. All text is Latin-1."""

    def count(self, field: str) -> int | None:
        """Return the number of entries of a key, or None if it has another type than an object gives it."""

    def get(self, field: str, name: str) -> str | None:
        """Return an entry."""

    def entries(self, field: str) -> Iterator[tuple[str, str]]:
        """Yield the names and values of all entries."""


@dataclass
class Refusal:
    """The errors with one cause. `example` is the first of them, with its advice, and is from the object `key`."""

    place: str
    unit: str
    key: str
    example: str
    count: int = 0


class Rehearsal:
    """The trial of some classes, by their stored names. `on_value` is called for each value and timer."""

    def __init__(self, classes: Mapping[str, type[Replicated]], on_value: Callable[[], None] = lambda: None) -> None:
        self.objects = self.values = self.timers = 0
        self._classes: Final = classes
        self._on_value: Final = on_value
        self._refusals: Final[dict[str, dict[object, Refusal]]] = {}

    @property
    def refusals(self) -> list[Refusal]:
        """The refusals so far, by their places."""
        return [each for place in sorted(self._refusals) for each in self._refusals[place].values()]

    def read(self, key: str, stored: StoredObject) -> None:
        """Read all data of the object with the Latin-1 key `object:CLASS:NAME`."""
        self.objects += 1
        class_name, _, name = key.removeprefix(KEY_PREFIX).partition(":")
        if (cls := self._classes.get(label := to_text(class_name))) is None:
            advice = f"If it was renamed, add stored_as={label!r} to the class statement. Otherwise add it to --objects"
            error = ObjectError(f"The new code has no class {label}. {advice}, or delete its objects.")
            self._note(label, "object", key, error)
            return
        trial = _Trial(schema := schema_of(cls), MethodCall(class_name, "", "", False, name), stored)
        for field in schema.fields:
            try:
                with schema.room:
                    self._read_field(key, trial, field)
            except ObjectError as error:
                self._note(f"{schema.label}.{field}", "object", key, error)
        for timer, score in stored.entries(DUE):
            if float(score) != float(FAILED):
                self.timers += 1
                self._on_value()
                with schema.room:
                    method, text = predict(trial.state(), decode_timer(stored.get(TIMERS, timer)), decodes=True)
                if text:
                    self._note(f"{schema.label}.{method}", "timer", key, ObjectError(text))

    def _read_field(self, key: str, trial: _Trial, field: str) -> None:
        placement = (state := trial.state()).placement(field)
        for name, text in trial.entries(state, placement):
            self.values += text is not None
            self._on_value()
            try:
                trial.state().rehearse(placement, name, text)
            except (ObjectError, TypeError) as error:
                self._note(placement.field.label, "value", key, error)
        count = state.hash_of(placement).count() if placement.field.is_sorted else 0
        if count > SORTED_MAX and trial.stored.count(placement.slot + ORDER_SUFFIX) != count:
            raise incomplete_index(f"{placement.field.label} of {state.name!r}")

    def _note(self, place: str, unit: str, key: str, error: Exception) -> None:
        """Count an error. One that the user's code has caused is told from others by its line, whatever its text."""
        cause, found = error.__cause__, self._refusals.setdefault(place, {})
        lines = [(each.filename, each.lineno) for each in extract_tb(cause.__traceback__)] if cause else []
        kind = unit, type(cause), *lines, _DATA.sub("", str(error).replace(str(cause), "") if cause else str(error))
        if kind not in found and len(found) < _KINDS_MAX:
            found[kind] = Refusal(place, unit, to_text(key), str(error))
        found.get(kind, next(reversed(found.values()))).count += 1


class _Trial:
    """The calls of one object. Each value gets its own, so only one is in memory."""

    def __init__(self, schema: Schema, call: MethodCall, stored: StoredObject) -> None:
        self._schema, self._call, self.stored = schema, call, stored
        self._scans: Final[dict[str, Iterator[tuple[str, str]]]] = {}

    def state(self) -> State:
        return State(self._schema, self._call, self._read, {}, is_query=False)

    def _read(self, read: Read) -> Found:
        if (count := self.stored.count(read.field)) is None or read.cursor is None:
            return Found(count, {name: self.stored.get(read.field, name) for name in read.names})
        if not read.cursor:
            self._scans[read.field] = self.stored.entries(read.field)
        names = dict[str, str | None]((name, None) for name, _ in islice(self._scans[read.field], _PAGE))
        return Found(count, names, int(len(names) == _PAGE))

    def entries(self, state: State, placement: Placement) -> Iterator[tuple[str, str | None]]:
        """Yield the name and the text of each value of a field. Raises ObjectError."""
        if placement.field.keys is None:
            yield placement.slot, state.plain.get(placement.slot)
            return
        (hash_ := state.hash_of(placement)).count()
        if isinstance(hash_, HashWithBacklog):
            yield from ((name, hash_.get(name)) for name in hash_.unmoved())
        yield from self.stored.entries(placement.slot)
