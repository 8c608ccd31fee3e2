"""An import in two passes over its input: the first checks everything and writes nothing, and the second writes.

The keys of replicated objects are set aside in the first pass, and written last, each object atomically.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from itertools import chain, zip_longest
from typing import Final, TypeVar

from kvstore.commands.scripting import libraries
from kvstore.execution.errors import CommandError
from kvstore.execution.glob import matcher
from kvstore.keyspace.collection import COLLECTION_BYTES, MEMBER_BYTES
from kvstore.keyspace.database import RECORD_BYTES
from kvstore.keyspace.records import DATABASES
from kvstore.keyspace.timer_index import DUE_SUFFIX
from kvstore.objects import ORDER_SUFFIX, object_of
from kvstore.rdb.model import Item, Key, Library, UnsupportedError, Value
from messages.versions import NEWEST, OBJECT_TIMERS, SORTED_MAPS
from typed_raft.migration import comparison, writing
from typed_raft.migration.errors import RefusedError, describe_key, describe_object, quoted
from typed_raft.migration.object_keys import ObjectKeys
from typed_raft.migration.object_spool import ObjectName, ObjectSpool
from typed_raft.migration.object_writing import ObjectWriter
from typed_raft.migration.parts import ITEMS_MAX, Batch, LargeKey, Part, Splitter, has_expired
from typed_raft.migration.target import Target, check_replies
from util.terminal import as_text
from util.wording import counted

CONFLICTS_NAMED_MAX: Final = 20

_VERSIONS: Final = {DUE_SUFFIX: OBJECT_TIMERS, ORDER_SUFFIX: SORTED_MAPS}
"""The data versions that the keys of objects need, by their endings. Nodes check them only for a method's writes."""

_T = TypeVar("_T")


class Importer:
    """One import. `say` receives a line for each key that is unsupported or would be overwritten.

    With `on_change`, even keys that may be replaced are compared first. It receives a line for each change to be made,
    and nothing else is written. `pattern` is the glob that has selected the input. Keys for which `is_lock_key` holds
    are left out.
    """

    def __init__(
        self,
        target: Target,
        *,
        replaces: bool,
        skips_unsupported: bool,
        say: Callable[[str], None],
        on_change: Callable[[str], object] | None = None,
        pattern: str | None = None,
        is_lock_key: Callable[[Key], bool] = lambda _: False,
    ) -> None:
        self._target: Final = target
        self._replaces: Final = replaces
        self._compares: Final = not replaces or on_change is not None
        self._skips_unsupported: Final = skips_unsupported
        self._say: Final = say
        self._on_change: Final = on_change
        self._matches: Final = None if pattern is None else matcher(pattern)
        self._is_lock_key: Final = is_lock_key
        self._now_ms: Final = target.now_ms()
        self._left_out: Final[set[int]] = set()
        """The numbers of the parts that need no writing, because they are unsupported or in the cluster already."""
        self._equal: Final[dict[int, bytes]] = {}
        """For each batch that is partly in the cluster already, by number, a flag for each key that is."""
        self._object_keys: Final = ObjectKeys(target)
        self._spool: Final = ObjectSpool()
        self._unsupported_objects: Final[set[ObjectName]] = set()
        self._objects: list[ObjectName] = []
        """The objects that must be written."""
        self._conflicts = 0
        self._newest_key: tuple[int, str] = 0, ""
        """The highest data version in `_VERSIONS` that the input needs, and the first key that needs it."""
        self._library_bytes = 0
        self._bytes = 0
        """A low estimate of the memory that the keys to be written will take in a node."""
        self.counts: Final[Counter[str]] = Counter()
        """The number of keys of each type, and of libraries, that the cluster has once the import is complete."""
        self.unchanged = 0
        """The number of those keys that the cluster had already, with the same values."""
        self.surplus = 0
        """The number of keys to be deleted, because they belong to a replaced object and the source lacks them."""
        self.overdue_timers = 0
        """The number of timers that run as soon as their objects are written. They may have run before."""
        self.unsupported = 0
        self.expired = 0
        self.lock_keys = 0
        self.kept = 0
        """The number of expired keys that exist in the cluster, and keep their current values there."""

    def check(self, contents: Iterable[Key | Library], advance: Callable[[], None]) -> None:
        """Read all input and compare it with the cluster. Raise RefusedError if it cannot be imported."""
        splitter = Splitter(self._now_ms, self._report_unsupported)
        others = self._noting_kept(self._spooling(contents, advance))
        for number, part in enumerate(_reporting(splitter.parts(others), advance)):
            if not (self._check_library(part) if isinstance(part, Library) else self._check_keys(number, part)):
                self._left_out.add(number)
        self.expired += splitter.expired
        objects = [each for each in self._spool.objects() if each not in self._unsupported_objects]
        self._object_keys.scan(set(objects))
        self._objects = [each for each in objects if self._check_object(each)]
        if problems := list(self._problems()):
            raise RefusedError("\n".join(problems))

    def write(self, contents: Iterable[Key | Library], advance: Callable[[], None]) -> None:
        """Write the same input that `check` has read. Raise RefusedError if the import stops part-way."""
        others = (each for each in contents if self._owner_of(each) is None and self._is_imported(each))
        for number, part in enumerate(_reporting(Splitter(self._now_ms, lambda *_: None).parts(others), advance)):
            if number in self._left_out:
                continue
            if isinstance(part, Batch):
                keys = [key for key, is_equal in zip_longest(part.keys, self._equal.get(number, b"")) if not is_equal]
                writing.write_batch(self._target, Batch(part.db, keys), replaces=self._replaces)
            elif isinstance(part, LargeKey):
                writing.write_large(self._target, part, replaces=self._replaces)
            else:
                replies = self._target.ask(0, [("FUNCTION", "LOAD", "REPLACE", part.code)])
                check_replies(replies, f"library {quoted(libraries.parse_name(part.code))}")
        self._object_keys.scan(set(self._objects))
        writer = ObjectWriter(self._target, self._object_keys, replaces=self._replaces, is_equal=self._is_equal)
        for owner in self._objects:
            writer.add(owner, self._parts_of(owner, Splitter(self._now_ms, lambda *_: None)))
        writer.flush()

    # --- ordinary keys -----------------------------------------------------------------------------------------

    def _is_imported(self, each: Key | Library) -> bool:
        return not isinstance(each, Key) or (self._is_selected(each) and not self._is_lock_key(each))

    def _is_selected(self, key: Key) -> bool:
        """Return False for an ordinary key that the source has selected only because it is named like an object's."""
        return self._matches is None or bool(self._matches(key.name))

    def _noting_kept(self, contents: Iterable[Key | Library]) -> Iterator[Key | Library]:
        """Yield the contents, and report the keys that would be replaced if their TTL had not run out."""
        expired: list[Key] = []
        for each in contents:
            if self._replaces and self._on_change and isinstance(each, Key) and has_expired(each, self._now_ms):
                if expired and (expired[0].db != each.db or len(expired) == ITEMS_MAX):
                    self._report_kept(expired)
                expired.append(each._replace(value=Value(each.value.type, [])))
            yield each
        self._report_kept(expired)

    def _report_kept(self, expired: list[Key]) -> None:
        for key in comparison.existing(self._target, expired[0].db, expired) if expired else ():
            self.kept += 1
            self._report_change(f"keep {describe_key(key.db, key.name)}: its old TTL has run out")
        expired.clear()

    def _check_keys(self, number: int, part: Batch | LargeKey) -> bool:
        """Check a part, and return True if it must be written."""
        self._check_permissions(part)
        if isinstance(part, Batch):
            return self._check_batch(number, part)
        try:
            return self._check_large(part)
        except UnsupportedError as error:
            self._report_unsupported(part.key, error)
            return False

    def _check_permissions(self, part: Batch | LargeKey) -> None:
        if self._target.access.user != "default":
            writing.check_permissions(self._target, part, replaces=self._replaces)

    def _check_batch(self, number: int, batch: Batch) -> bool:
        self.counts.update([key.value.type for key in batch.keys])
        taken = comparison.existing(self._target, batch.db, batch.keys) if self._compares else []
        differing = comparison.differing(self._target, Batch(batch.db, taken)) if taken else []
        for key in differing:
            self._report_differing(describe_key(key.db, key.name))
        names = {key.name for key in taken}
        new = [key for key in batch.keys if key.name not in names]
        self._bytes += sum(_key_bytes(key, key.value.items) for key in new)
        for key in new if self._on_change else ():
            self._report_new(describe_key(key.db, key.name))
        equal = names.difference(key.name for key in differing)
        self.unchanged += len(equal)
        if self._replaces and 0 < len(equal) < len(batch.keys):
            self._equal[number] = bytes(key.name in equal for key in batch.keys)
        return len(equal) < len(batch.keys)

    def _check_large(self, large: LargeKey) -> bool:
        key, is_equal = large.key, False
        if not (self._compares and comparison.existing(self._target, key.db, [key])):
            self._bytes += _key_bytes(key, chain.from_iterable(large.chunks))
            self._report_new(describe_key(key.db, key.name))
        elif is_equal := not comparison.differs(self._target, large):
            self.unchanged += 1
        else:
            self._report_differing(describe_key(key.db, key.name))
        self.counts[key.value.type] += 1
        return not is_equal

    # --- replicated objects ------------------------------------------------------------------------------------

    def _owner_of(self, each: Key | Library) -> ObjectName | None:
        return self._object_keys.owner_of(each) if isinstance(each, Key) and each.db < DATABASES else None

    def _spooling(self, contents: Iterable[Key | Library], advance: Callable[[], None]) -> Iterator[Key | Library]:
        """Yield the contents to be imported, other than the keys of objects, which are set aside."""
        for each in contents:
            if isinstance(each, Key) and (version := _version_of(each)) > self._newest_key[0]:
                self._newest_key = version, describe_key(each.db, each.name)
            if (owner := self._owner_of(each)) is None:
                if self._is_imported(each):
                    yield each
                elif isinstance(each, Key):
                    self.lock_keys += self._is_selected(each)
            elif isinstance(each, Key) and not each.name.endswith(writing.STAGING_SUFFIX):
                try:
                    self._spool.add(owner, each)
                except UnsupportedError as error:
                    self._report_unsupported(each, error)
                advance()

    def _parts_of(self, owner: ObjectName, splitter: Splitter) -> Iterator[Batch | LargeKey]:
        return (part for part in splitter.parts(self._spool.keys(owner)) if not isinstance(part, Library))

    def _check_object(self, owner: ObjectName) -> bool:
        """Check an object, and return True if it must be written. One with an unsupported key is left out whole."""
        splitter, types, size = Splitter(self._now_ms, self._report_unsupported), dict[str, str](), 0
        for part in self._parts_of(owner, splitter):
            self._check_permissions(part)
            for key in part.keys if isinstance(part, Batch) else [part.key]:
                types[key.name] = key.value.type
                try:
                    size += _key_bytes(
                        key, key.value.items if isinstance(part, Batch) else chain.from_iterable(part.chunks)
                    )
                except UnsupportedError as error:
                    self._report_unsupported(key, error)
        self.expired += splitter.expired
        if owner in self._unsupported_objects or not types:
            return False
        self.counts.update(types.values())
        surplus = self._object_keys.surplus(owner, types)
        if owner not in self._object_keys.existing:
            self._bytes += size
            self._report_new(describe_object(*owner))
        elif self._compares and not surplus and self._is_equal(owner):
            self.unchanged += len(types)
            return False
        else:
            self._report_differing(describe_object(*owner))
            self.surplus += len(surplus)
            for name in sorted(surplus) if self._on_change and self._replaces else ():
                self._report_change(f"delete {describe_key(owner.db, name)}")
        self._report_overdue_timers(owner)
        return True

    def _report_overdue_timers(self, owner: ObjectName) -> None:
        for key in self._spool.keys(owner):
            if key.name == owner.key + DUE_SUFFIX and key.value.type == "zset" and not has_expired(key, self._now_ms):
                count = sum(float(item[0]) <= self._now_ms for item in key.value.items)
                self.overdue_timers += count
                if count:
                    self._report_change(f"run {counted(count, 'overdue timer')} of {describe_object(*owner)}")

    def _is_equal(self, owner: ObjectName) -> bool:
        """Return True if the cluster has all keys of an object of the source, with the same values."""
        return not any(
            comparison.differing(self._target, part)
            if isinstance(part, Batch)
            else comparison.differs(self._target, part)
            for part in self._parts_of(owner, Splitter(self._now_ms, lambda *_: None))
        )

    # --- libraries and reports ---------------------------------------------------------------------------------

    def _check_library(self, library: Library) -> bool:
        try:
            name = libraries.parse_name(library.code)
            libraries.check_limits(0, self._library_bytes + len(library.code))
        except CommandError as error:
            self.unsupported += 1
            first_line, reason = library.code.partition("\n")[0], as_text(str(error).removeprefix("ERR "))
            self._say(f"Unsupported: library {quoted(first_line)}: {reason}.")
            return False
        self._library_bytes += len(library.code)
        self.counts["library"] += 1
        (listed,) = self._target.ask(0, [("FUNCTION", "LIST", "LIBRARYNAME", name, "WITHCODE")])
        check_replies([listed], f"library {quoted(name)}")
        codes = [each[-1] for each in listed if each[1] == name] if isinstance(listed, list) else []
        if codes != [library.code]:
            (self._report_differing if codes else self._report_new)(f"library {quoted(name)}")
        return codes != [library.code]

    def _report_unsupported(self, key: Key, error: UnsupportedError) -> None:
        self.unsupported += 1
        self._say(f"Unsupported: {describe_key(key.db, key.name)} has {error}.")
        if (owner := self._owner_of(key)) is not None:
            self._unsupported_objects.add(owner)

    def _report_change(self, line: str) -> None:
        if self._on_change is not None:
            self._on_change(line)

    def _report_new(self, subject: str) -> None:
        self._report_change(f"create {subject}")

    def _report_differing(self, subject: str) -> None:
        if self._replaces:
            self._report_change(f"replace {subject}")
            return
        self._conflicts += 1
        if self._conflicts <= CONFLICTS_NAMED_MAX:
            self._say(f"Conflict: {subject} exists with another value or TTL.")

    def _problems(self) -> Iterator[str]:
        if self.unsupported and not self._skips_unsupported:
            yield f"Unsupported keys: {self.unsupported:,}; --skip-unsupported imports the others."
        if self._conflicts:
            yield f"Conflicting keys: {self._conflicts:,}; --replace overwrites them."
        (needed_version, key), version = self._newest_key, int(self._target.facts.get("data_version", NEWEST))
        if needed_version > version:
            yield (
                f"The {key} holds timers or the order of a SortedMap, which need data version {needed_version}, but "
                f"the cluster has version {version}. Upgrade all nodes, and run 'typed-raft upgrade'."
            )
        limit, used = (int(self._target.facts.get(name, 0)) for name in ("maxmemory", "used_memory"))
        needed = self._bytes + (0 if self._replaces else used)  # replaced keys may free all that is used
        if limit and self._bytes and needed > limit:
            yield f"The data needs at least {needed / 1e6:,.1f} MB, but the node's --memory is {limit / 1e6:,.1f} MB."


def _reporting(parts: Iterable[Part], advance: Callable[[], None]) -> Iterator[Part]:
    """Yield `parts`, and call `advance` after each, and after each chunk of a large key."""

    def each_of(items: Iterable[_T]) -> Iterator[_T]:
        for item in items:
            yield item
            advance()

    return (LargeKey(part.key, each_of(part.chunks)) if isinstance(part, LargeKey) else part for part in each_of(parts))


def _version_of(key: Key) -> int:
    """Return the data version in `_VERSIONS` that a key needs, or 0."""
    if key.value.type != "zset" or object_of(key.name) is None:
        return 0
    return next((version for suffix, version in _VERSIONS.items() if key.name.endswith(suffix)), 0)


def _key_bytes(key: Key, items: Iterable[Item]) -> int:
    """Estimate the memory that a key takes, as a node does."""
    is_string = key.value.type == "string"
    size = len(key.name) + RECORD_BYTES + (0 if is_string else COLLECTION_BYTES)
    for item in items:
        size += len(item[0]) if is_string else sum(map(len, item)) + MEMBER_BYTES
    return size
