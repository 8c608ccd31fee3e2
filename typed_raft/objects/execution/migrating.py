"""One batch of `migrate_object`: a command that converts and saves the next values, and notes how far it came."""

import time
from contextlib import suppress
from typing import Final

import msgspec

from protocol.scan_cursor import SCAN_POSITIONS, scan_position
from typed_raft.objects.errors import ObjectError
from typed_raft.objects.execution.hashes import Hash, HashWithBacklog
from typed_raft.objects.execution.state import State
from typed_raft.objects.values.keys import KeyCodec
from typed_raft.objects.versions.schema_record import FORMER_KEYS, RECORD, Placement, split_stamp
from util.typed_json import decode_json

PROGRESS: Final = "$migration"
"""The entry of the hash of plain fields that holds the position of an unfinished migration."""

_BATCH_S: Final = 0.01
_BATCH_BYTES: Final = 1 << 20
"""The time and the size of values after which a batch ends. Other requests wait for a batch.

The time counts from its first value, so that a batch makes progress on a busy machine too.
"""


class _Progress(msgspec.Struct, array_like=True):
    digest: str
    """The version of the class that made the progress. Another version starts again."""
    field: str
    cursor: int


def migrate_batch(state: State, migrations: int) -> tuple[int, bool]:
    """Return the number of values that this batch rewrites, and whether it is the last. The caller has `migrations`."""
    schema = state.schema
    if len(schema.steps) < migrations or state.plan.is_outdated:
        raise ObjectError(
            f"The leader's code of {schema.label} lacks migrations: restart every node with the new code."
        )
    stored, names, batch = state.plain.get(PROGRESS), sorted(schema.fields), _Batch(state)
    progress = _Progress("", "", 0) if stored is None else decode_json(stored.encode("latin-1"), _Progress)
    if progress.digest != schema.digest:
        progress = _Progress(schema.digest, min(names, default=""), 0)
    if state.plan.new_record is not None:
        if state.plain.get(RECORD) is None and not any(state.plan.probes.values()):
            return 0, True
        state.plain.changed[RECORD] = state.plan.new_record
    if (record := state.plan.with_indexes(_to_be_sorted(state))) is not None:
        # A changed plan saves its own record instead, and then the next batch gets here again.
        state.plain.changed.update({RECORD: record} | ({} if stored is None else {PROGRESS: None}))
        return 0, False
    for name in (each for each in names if each >= progress.field):
        cursor: int | None
        start, placement = progress.cursor if name == progress.field else 0, state.plan.placements[name]
        if placement.has_unchecked_keys:
            cursor = batch.check_keys(placement, start)
        else:
            cursor = batch.convert(state.placement(name), start)
        if cursor is not None:
            text = msgspec.json.encode(_Progress(schema.digest, name, cursor)).decode("latin-1")
            state.plain.changed[PROGRESS] = text
            return batch.count, False
    if stored is not None:
        state.plain.changed[PROGRESS] = None
    return batch.count, True


def _to_be_sorted(state: State) -> list[str]:
    """Return the Maps that a newer caller declares as SortedMaps, so that their indexes precede its deployment."""
    found = []
    for name in state.caller_version.sorted_maps if state.caller_version else ():
        if (field := state.schema.fields.get(name)) is not None and field.keys is not None:
            with suppress(TypeError):  # its keys have no order yet
                KeyCodec(field.keys.type.annotation, name, is_sorted=True)
                found.append(name)
    return found


class _Batch:
    def __init__(self, state: State) -> None:
        self.count = 0
        self._state: Final = state
        self._began_at = 0.0
        self._bytes = 0

    def _is_full(self) -> bool:
        return self._bytes > _BATCH_BYTES or (self._bytes > 0 and time.monotonic() - self._began_at > _BATCH_S)

    def convert(self, placement: Placement, cursor: int) -> int | None:
        """Convert values of a field from a scan position on. Return the next position, or None at the field's end."""
        if self._is_full():
            return cursor
        hash_ = self._state.hash_of(placement)
        if placement.field.keys is None:
            self._convert(placement, hash_, placement.slot)
            return None
        if isinstance(hash_, HashWithBacklog) and (moved := hash_.batch()) is not None:
            hash_.must_move = True
            self.count += sum(self._is_current(placement, hash_.get(name)) for name in moved)
            return 0
        index = self._state.index_of(placement)
        if index is None or cursor < SCAN_POSITIONS:
            following = self._convert_entries(placement, hash_, cursor)
            # One more batch checks the index, once the members of this one are stored.
            return SCAN_POSITIONS if index is not None and following is None else following
        if index.is_complete():
            return None
        index.clear()  # it has members without entries
        return 0

    def check_keys(self, placement: Placement, cursor: int) -> int:
        """Check a page of a Map's keys. Return the next position, which after the last page is the first."""
        keys = placement.field.keys
        assert keys is not None
        names, cursor = self._state.hash_of(placement).page(cursor)
        if not all(map(keys.is_reachable, names)):
            raise ObjectError(f"{placement.field.label} of {self._state.name!r} cannot be used: {FORMER_KEYS}.")
        if not cursor:
            self._state.accept_keys(placement.field)
        return cursor

    def _convert_entries(self, placement: Placement, hash_: Hash, cursor: int) -> int | None:
        while True:
            names, following = hash_.page(cursor)
            for position, name in sorted((scan_position(each), each) for each in names):
                if position > cursor and self._is_full():
                    return position
                if position >= cursor:  # a small hash is returned whole
                    cursor = position
                    self._convert(placement, hash_, name)
            if not (cursor := following):
                return None
            if self._is_full():
                return cursor

    @staticmethod
    def _is_current(placement: Placement, text: str | None) -> bool:
        """Return True if a moved value is final. The others are counted when they are converted."""
        return text is not None and not placement.reading(split_stamp(text.encode("latin-1"))[0]).changes

    def _convert(self, placement: Placement, hash_: Hash, name: str) -> None:
        entry = self._state.entry(placement, hash_, name)
        if entry.text is not None:
            if not self._bytes:
                self._began_at = time.monotonic()
            self._bytes += len(entry.text)
            self.count += self._state.save_if_outdated(entry)
            if (index := self._state.index_of(placement)) is not None:
                index.restore(name)
