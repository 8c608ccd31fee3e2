"""The leader's part of client-side caching: it records which keys the requests of tracking clients read and change.

A client's node cannot derive that from the request, because a script may use any key and a write may change nothing.
"""

from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Final

from msgspec import UNSET

from kvstore.execution.context import ExecutionContext
from kvstore.execution.key_specs import key_positions
from kvstore.execution.spec import Command
from kvstore.keyspace.records import GENERATION, KEY
from messages.ids import LogIndex, SequenceNumber
from messages.kvstore.access import Access
from messages.kvstore.call import Call
from protocol.objects import KEY_PREFIX, MAP_SEPARATOR

REPORTED_CHARACTERS_MAX: Final = 1_000_000
"""Maximum size of the reports of one batch. A gateway treats a request without a report conservatively."""
_KEY_OVERHEAD: Final = 8

SCRIPT_COMMANDS: Final = frozenset({"eval", "eval_ro", "evalsha", "evalsha_ro", "fcall", "fcall_ro"})


def keys_read(command: Command, arguments: tuple[str, ...]) -> list[str]:
    """Return the keys that Redis tracks for a command: those of a read-only command that is no script."""
    if "readonly" not in command.flags or command.name in SCRIPT_COMMANDS:
        return []
    return [arguments[position] for keys in command.keys for position in key_positions(keys, arguments)]


def changed_keys(names: Iterable[str]) -> Iterator[str]:
    """Yield the keys among the names of changed records. A change to a map of an object also changes the object."""
    for name in names:
        if name.startswith(KEY):
            yield (key := name.split("/", 2)[2])
            if key.startswith(KEY_PREFIX) and MAP_SEPARATOR in key:
                yield key.partition(MAP_SEPARATOR)[0]


class AccessRecorder:
    """The accesses of one call in a batch.

    Every write creates a new string for its key's record. So a record has changed again if it is another object.
    """

    def __init__(self, context: ExecutionContext, call: Call) -> None:
        self._context: Final = context
        self._call: Final = call
        self._read: Final[dict[str, object]] = {}
        """By record name, the record's content in the overlay at the first read."""
        self._written: Final[dict[str, object]] = {}
        """By record name, the record's content in the overlay after the last write."""
        self._shared: Final[set[str]] = set()
        self._has_flushed = False

    def note_command(self, command: Command, arguments: tuple[str, ...]) -> None:
        """Record the reads of a command that is about to run, also inside a transaction or a script."""
        overlay = self._context.overlay
        for key in keys_read(command, arguments) if self._call.tracks_reads else ():
            self._read.setdefault(overlay.prefix + key, overlay.changed.get(overlay.prefix + key, UNSET))

    def note_writes(self) -> None:
        """Record the changes of the request that has just run."""
        overlay = self._context.overlay
        expired = {key for _, key, _ in self._context.expired}
        for name, before in reversed(overlay.replaced().items()):
            if name.startswith(GENERATION):
                self._has_flushed = True
            elif name.startswith(KEY):
                if before is not self._written.get(name, UNSET) or _key_of(name) in expired:
                    self._shared.add(name)
                self._written[name] = overlay.changed.get(name, UNSET)

    def report(self, number: SequenceNumber, entry: ExecutedEntry) -> Access:
        """Return the report for the gateway, once the whole batch has executed."""
        changed = self._context.overlay.changed
        outdated = {
            _key_of(name): None
            for name, content in self._read.items()
            if entry.has_flush or changed.get(name, UNSET) is not content or _key_of(name) in entry.objects
        }
        written = [name for name in self._written if name in changed]
        own = {
            _key_of(name)
            for name in written
            if name not in self._shared and changed[name] is self._written[name] and entry.is_only_record(name)
        }
        writes = tuple(dict.fromkeys(changed_keys(written)))
        return Access(
            number=number,
            index=entry.index,
            reads=tuple(key for key in dict.fromkeys(map(_key_of, self._read)) if key not in outdated),
            outdated_reads=tuple(outdated),
            writes=writes,
            shared_writes=tuple(key for key in writes if key not in own or key in entry.objects),
            has_flushed=self._has_flushed and entry.has_flush,
        )


class ExecutedEntry:
    """The changes of a whole batch, as far as the reports of its calls depend on them."""

    def __init__(self, context: ExecutionContext) -> None:
        changed = context.overlay.changed
        self.index: Final = LogIndex(context.index if changed else context.index - 1)
        self.has_flush: Final = any(name.startswith(GENERATION) for name in changed)
        keys = Counter(_key_of(name) for name in changed if name.startswith(KEY))
        self._keys: Final = keys
        self.objects: Final = {key for key in changed_keys(changed) if key.startswith(KEY_PREFIX)}
        """The changed keys of replicated objects. An object can change although its own record does not."""

    def is_only_record(self, name: str) -> bool:
        """Return True unless the batch also changes the key of this record in another database."""
        return self._keys[_key_of(name)] == 1


def reports(
    context: ExecutionContext, recorded: Iterable[tuple[SequenceNumber, AccessRecorder]]
) -> Iterator[Access | None]:
    """Yield the report of each numbered request of an executed batch; None for one that exceeds the size limit."""
    entry, left = ExecutedEntry(context), REPORTED_CHARACTERS_MAX
    for number, recorder in recorded:
        access = recorder.report(number, entry)
        keys = (*access.reads, *access.outdated_reads, *access.writes, *access.shared_writes)
        size = sum(map(len, keys)) + _KEY_OVERHEAD * len(keys)
        left -= size if (fits := size <= left) else 0
        yield access if fits else None


def _key_of(name: str) -> str:
    return name.split("/", 2)[2]
