"""The trial of each field, value and pending timer of the stored objects."""

import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Final

import msgspec

from protocol.objects import DUE, KEY_PREFIX, ORDER_SUFFIX, PLAIN_FIELDS, TIMERS, MethodCall
from protocol.timers import FAILED, TimerRecord, decode_timer
from typed_raft.objects.errors import ObjectError
from typed_raft.objects.execution.entries import Entry
from typed_raft.objects.execution.hashes import HashWithBacklog
from typed_raft.objects.execution.order_index import SORTED_MAX, incomplete_index
from typed_raft.objects.execution.state import State
from typed_raft.objects.rehearsal.effects import ABSENT, Effect, Effects, Finding, Kind
from typed_raft.objects.rehearsal.findings import changes_in_field, changes_in_timer, violations_in, violations_of_key
from typed_raft.objects.rehearsal.masking import marking_secrets, without_secrets
from typed_raft.objects.rehearsal.refusals import Cause, Reason, Refusal, Refusals
from typed_raft.objects.rehearsal.stored import Calls, StoredObject
from typed_raft.objects.replicated import Replicated, schema_of
from typed_raft.objects.timers import ReadArguments, predict
from typed_raft.objects.values.defaults import constructor_defaults
from typed_raft.objects.values.json_types import EACH
from typed_raft.objects.values.unknown import Json
from typed_raft.objects.versions.changes import Change
from typed_raft.objects.versions.schema import Schema
from typed_raft.objects.versions.schema_record import Move, Past, Placement, split_stamp
from typed_raft.objects.versions.skips import Skip, noting_skips
from typed_raft.objects.versions.stored_values import convert, load_entries
from util.latin1 import to_text

SLOW_S: Final = 0.1
"""The time from which the conversion of one value is slow. A method that takes as long appears in the slow log."""


class Rehearsal:
    """The trial of some classes, by their stored names. `on_value` is called for each value and timer."""

    def __init__(self, classes: Mapping[str, type[Replicated]], on_value: Callable[[], None] = lambda: None) -> None:
        self.objects = self.values = self.timers = 0
        self.on_value: Final = on_value
        self._classes: Final = classes
        self._effects: Final = Effects()
        self._refusals: Final = Refusals()

    @property
    def effects(self) -> list[Effect]:
        """The plan so far, by its places. It lacks the values that cannot be read."""
        return list(self._effects)

    @property
    def refusals(self) -> list[Refusal]:
        """The refusals so far, by their places. They include the warnings."""
        return list(self._refusals)

    def read(self, key: str, stored: StoredObject) -> None:
        """Try all data of the object with the Latin-1 key `object:CLASS:NAME`."""
        self.objects += 1
        class_name, _, name = key.removeprefix(KEY_PREFIX).partition(":")
        if (cls := self._classes.get(label := to_text(class_name))) is None:
            advice = f"If it was renamed, add stored_as={label!r} to the class statement. Otherwise add it to --objects"
            text = f"The new code has no class {label}. {advice}, or delete its objects."
            self._refusals.add(Refusal(label, "object", Reason.READ, to_text(key), text))
            return
        calls = Calls(schema := schema_of(cls), MethodCall(class_name, "", "", False, name), stored)
        with schema.room:
            _Trial(self, schema, key, calls).run()


class _Trial:
    """The trial of one object."""

    def __init__(self, rehearsal: Rehearsal, schema: Schema, key: str, calls: Calls) -> None:
        self._rehearsal, self._schema, self._key, self._calls = rehearsal, schema, key, calls
        self._stored: Final = calls.stored
        self._past = Past(0, 0, False, set())

    def run(self) -> None:
        with suppress(ObjectError):  # each field has the same error
            plan = self._calls.state().plan
            self._past = plan.past
            self._rehearsal._refusals.note_past(self._schema.label, self._past)
            for move in plan.moves:
                self._note_move(move)
        for field in self._schema.fields:
            try:
                self._try_field(field)
            except ObjectError as error:
                self._refuse(field, "object", Reason.READ, error)
        for timer, score in self._stored.entries(DUE):
            if float(score) != float(FAILED):
                self._rehearsal.timers += 1
                self._rehearsal.on_value()
                self._try_timer(decode_timer(self._stored.get(TIMERS, timer)))

    def _try_timer(self, record: TimerRecord) -> None:
        with noting_skips() as skips:
            method, text, cause = predict(self._calls.state(), record, read := ReadArguments({}, {}))
        if not text:
            found = changes_in_timer(method, self._schema.methods[method], bytes(record.arguments), read)
            self._note(None, found, "timer")
        if not self._refuse_skips(skips, "timer", has_failed=bool(text)) and text:
            self._refuse(method, "timer", Reason.READ, cause, text)

    def _note(self, entry: str | None, found: Iterable[Finding], unit: str = "value") -> None:
        for each in found:
            self._rehearsal._effects.add(self._schema.label, self._key, entry, unit, each)

    def _refuse(
        self,
        path: str,
        unit: str,
        reason: Reason,
        error: Exception | None,
        text: str = "",
        *,
        causes: Iterable[Cause] = (None,),
    ) -> None:
        text = without_secrets(text or str(error), error, self._schema)
        first = Refusal(f"{self._schema.label}.{path}", unit, reason, to_text(self._key), text)
        self._rehearsal._refusals.add(first, error, causes)

    def _refuse_skips(self, skips: set[Skip], unit: str, *, has_failed: bool = False) -> bool:
        """Count the first skip of each path. Return True if one is new: then an error may only be its consequence."""
        is_new = any(each.number > self._past.migrations for each in skips)
        for path, skip in {each.path: each for each in sorted(skips, reverse=True)}.items():
            causes = [None] if has_failed and is_new else [each.number for each in skips if each.path == path]
            self._refuse(path, unit, Reason.DEFAULT, None, skip.advice, causes=causes)
        return is_new

    def _note_move(self, move: Move) -> None:
        """Count the values of a field of the class that is renamed, removed or no longer declared."""
        entry, text = next(self._stored.entries(move.slot), (None, None)) if move.is_map else (None, None)
        count = (move.is_map and self._stored.count(move.slot)) or 0
        if (plain := self._stored.get(PLAIN_FIELDS, move.slot)) is not None:
            backlog = _parsed(plain) if move.is_map else None
            count, text = count + (len(backlog) if isinstance(backlog, dict) else 1), text or plain
        if text is not None and move.new_name not in {"", move.name}:
            self._note(entry, [Finding(move.name, Kind.RENAMED, detail=move.new_name, times=count)])
        if text is not None and not move.is_declared:
            kind = Kind.HIDDEN if move.new_name else Kind.DROPPED
            self._note(entry, [Finding(move.new_name or move.name, kind, _parsed(text), times=count)])

    def _try_field(self, field: str) -> None:
        placement = (state := self._calls.state()).placement(field)
        for name, text in self._entries(state, placement):
            self._rehearsal.values += text is not None
            self._rehearsal.on_value()
            self._try_value(placement, name, text)
        count = state.hash_of(placement).count() if placement.field.is_sorted else 0
        if count > SORTED_MAX and self._stored.count(placement.slot + ORDER_SUFFIX) != count:
            raise incomplete_index(f"{placement.field.label} of {state.name!r}")

    def _entries(self, state: State, placement: Placement) -> Iterator[tuple[str, str | None]]:
        """Yield the name and the text of each value of a field. Raises ObjectError."""
        if placement.field.keys is None:
            yield placement.slot, state.plain.get(placement.slot)
            return
        stopwatch = _Stopwatch()
        (hash_ := state.hash_of(placement)).count()
        if isinstance(hash_, HashWithBacklog) and (text := state.plain.get(placement.slot)) is not None:
            with noting_skips() as skips:
                self._note(None, _changes_of_dict(placement, text, stopwatch))
            self._refuse_skips(skips, "value")
            for name in hash_.unmoved():
                self._note(name, [Finding(placement.field.name, Kind.MOVED)])
                yield name, hash_.get(name)
        yield from self._stored.entries(placement.slot)

    def _try_value(self, placement: Placement, name: str, text: str | None) -> None:
        """Read a value, note its effects, and replace it. A current one of only scalars can always be written back."""
        field, state, stopwatch = placement.field, self._calls.state(), _Stopwatch()
        key = None if field.keys is None else name
        with noting_skips() as skips:
            try:
                entry = state.rehearse(placement, name, text)
            except (ObjectError, TypeError) as error:
                if not self._refuse_skips(skips, "value", has_failed=True):
                    self._refuse(field.name, "value", Reason.READ, error)
                return
        stopwatch.stop()
        if skips:
            self._refuse_skips(skips, "value")
        loaded, codec = entry.loaded, entry.codec
        assert loaded is not None
        changes: Sequence[Change] = ()
        found: Sequence[Finding] = ()
        if text is None:
            filled = Finding(field.name, Kind.FILLED, after=msgspec.Raw(loaded.known))
            self._note(None, marking_secrets([filled], field.values, (), in_map=False))
        else:
            stamp, original = split_stamp(text.encode("latin-1"))
            if (changes := placement.reading(stamp).changes) or original != loaded.known:
                found = list(changes_in_field(field, key, changes, (original, loaded.stored, loaded.known)))
                self._note(key, found)
            if stopwatch.is_slow(changes, original, key):
                self._note(key, [Finding(field.name if key is None else f"{field.name}.{EACH}", Kind.SLOW)])
        if entry.must_save or codec.traits.records or codec.traits.may_be_deep or codec.has_constraints:
            self._try_replacement(state, entry, found)
        if state.kept_violations:
            self._note(key, violations_in(field, state.kept_violations, loaded.known, changes))
        if field.keys is not None and field.keys.has_constraints:
            self._note(key, violations_of_key(field, name))

    def _try_replacement(self, state: State, entry: Entry, found: Iterable[Finding]) -> None:
        try:
            state.rehearse_replacement(entry, constructor_defaults(entry.codec.type))
        except Exception as error:  # noqa: BLE001  # a validator or a record's class may raise anything
            causes = self._causes(entry, found) if isinstance(error, ObjectError) else [None]
            self._refuse(entry.placement.field.name, "value", Reason.REPLACE, error, causes=causes)

    def _causes(self, entry: Entry, found: Iterable[Finding]) -> Sequence[Cause]:
        """Return the fields that a replacement could lose. A higher `version` marks their deletion as intended."""
        if entry.must_save:  # a command that only reads it may fail too
            try:
                (state := self._calls.state()).rehearse(entry.placement, entry.name, entry.text)
                state.writes()
            except Exception:  # noqa: BLE001  # as above
                return [None]
        if self._schema.rank[1] > self._past.version:
            return []
        names = {each.path.rpartition(".")[2] for each in found if each.kind is Kind.HIDDEN}
        return [(entry.placement.slot, path) for path in entry.placement.undeclared_paths(names) or [""]]


class _Stopwatch:
    """The time of one reading."""

    def __init__(self) -> None:
        self._began_s, self._ended_s = time.perf_counter(), 0.0

    def stop(self) -> None:
        self._ended_s = time.perf_counter()

    def is_slow(self, changes: Sequence[Change], original: bytes, key: str | None) -> bool:
        """Return True if the changes alone are slow too. The reading may have waited for the CPU, or for an import."""
        if not changes or self._ended_s - self._began_s < SLOW_S:
            return False
        began_s = time.perf_counter()
        with suppress(ObjectError):
            convert(changes, original, key)
        return time.perf_counter() - began_s >= SLOW_S


def _changes_of_dict(placement: Placement, text: str, stopwatch: _Stopwatch) -> Iterator[Finding]:
    """Yield the effects of the migrations that a dict gets as a whole, before its entries move to a Map."""
    stopwatch.stop()
    stamp, original = split_stamp(text.encode("latin-1"))
    new_stamp, entries = load_entries(placement, text)
    if new_stamp != stamp:
        changes = [each for each in placement.reading(stamp).changes if each.number <= int(new_stamp)]
        forms = original, *[msgspec.json.encode(entries)] * 2
        yield from changes_in_field(placement.field, None, changes, forms)
        if stopwatch.is_slow(changes, original, None):
            yield Finding(placement.field.name, Kind.SLOW)


def _parsed(text: str) -> Json:
    with suppress(msgspec.DecodeError, UnicodeDecodeError, RecursionError):  # no class reads this value any more
        return msgspec.json.decode(split_stamp(text.encode("latin-1"))[1])
    return ABSENT
