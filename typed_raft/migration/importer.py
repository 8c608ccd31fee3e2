"""An import in two passes over its input: the first checks everything and writes nothing, and the second writes."""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from itertools import chain
from typing import Final, TypeVar

from kvstore.commands.scripting import libraries
from kvstore.execution.errors import CommandError
from kvstore.keyspace.collection import COLLECTION_BYTES, MEMBER_BYTES
from kvstore.keyspace.database import RECORD_BYTES
from kvstore.rdb.model import Item, Key, Library, UnsupportedError
from typed_raft.migration import comparison, writing
from typed_raft.migration.errors import RefusedError, describe_key, quoted
from typed_raft.migration.parts import Batch, LargeKey, Part, Splitter
from typed_raft.migration.target import Target, check_replies
from util.terminal import as_text

CONFLICTS_NAMED_MAX: Final = 20

_T = TypeVar("_T")


class Importer:
    """One import. `say` receives a line for each key that is unsupported or would be overwritten."""

    def __init__(self, target: Target, *, replaces: bool, skips_unsupported: bool, say: Callable[[str], None]) -> None:
        self._target: Final = target
        self._replaces: Final = replaces
        self._skips_unsupported: Final = skips_unsupported
        self._say: Final = say
        self._now_ms: Final = target.now_ms()
        self._left_out: Final[set[int]] = set()
        """The numbers of the parts that need no writing, because they are unsupported or in the cluster already."""
        self._conflicts = 0
        self._library_bytes = 0
        self._bytes = 0
        """A low estimate of the memory that the keys to be written will take in a node."""
        self.counts: Final[Counter[str]] = Counter()
        """The number of keys of each type, and of libraries, that the cluster has once the import is complete."""
        self.unchanged = 0
        """The number of those keys that the cluster had already, with the same values."""
        self.unsupported = 0
        self.expired = 0

    def check(self, contents: Iterable[Key | Library], advance: Callable[[], None]) -> None:
        """Read all input and compare it with the cluster. Raise RefusedError if it cannot be imported."""
        splitter = Splitter(self._now_ms, self._report_unsupported)
        for number, part in enumerate(_reporting(splitter.parts(contents), advance)):
            if not (self._check_library(part) if isinstance(part, Library) else self._check_keys(part)):
                self._left_out.add(number)
        self.expired = splitter.expired
        if problems := list(self._problems()):
            raise RefusedError("\n".join(problems))

    def write(self, contents: Iterable[Key | Library], advance: Callable[[], None]) -> None:
        """Write the same input that `check` has read. Raise RefusedError if the import stops part-way."""
        for number, part in enumerate(_reporting(Splitter(self._now_ms, lambda *_: None).parts(contents), advance)):
            if number in self._left_out:
                continue
            if isinstance(part, Batch):
                writing.write_batch(self._target, part, replaces=self._replaces)
            elif isinstance(part, LargeKey):
                writing.write_large(self._target, part, replaces=self._replaces)
            else:
                replies = self._target.ask(0, [("FUNCTION", "LOAD", "REPLACE", part.code)])
                check_replies(replies, f"library {quoted(libraries.parse_name(part.code))}")

    def _check_keys(self, part: Batch | LargeKey) -> bool:
        """Check a part, and return True if it must be written."""
        if self._target.access.user != "default":
            writing.check_permissions(self._target, part, replaces=self._replaces)
        if isinstance(part, Batch):
            return self._check_batch(part)
        try:
            return self._check_large(part)
        except UnsupportedError as error:
            self._report_unsupported(part.key, error)
            return False

    def _check_batch(self, batch: Batch) -> bool:
        self.counts.update([key.value.type for key in batch.keys])
        taken = [] if self._replaces else comparison.existing(self._target, batch.db, batch.keys)
        conflicts = comparison.differing(self._target, Batch(batch.db, taken)) if taken else []
        for key in conflicts:
            self._report_conflict(describe_key(key.db, key.name))
        self.unchanged += len(taken) - len(conflicts)
        names = {key.name for key in taken}
        self._bytes += sum(_key_bytes(key, key.value.items) for key in batch.keys if key.name not in names)
        return len(taken) < len(batch.keys)

    def _check_large(self, large: LargeKey) -> bool:
        key = large.key
        is_taken = not self._replaces and bool(comparison.existing(self._target, key.db, [key]))
        if not is_taken:
            self._bytes += _key_bytes(key, chain.from_iterable(large.chunks))
        elif comparison.differs(self._target, large):
            self._report_conflict(describe_key(key.db, key.name))
        else:
            self.unchanged += 1
        self.counts[key.value.type] += 1
        return not is_taken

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
        if codes and codes != [library.code] and not self._replaces:
            self._report_conflict(f"library {quoted(name)}")
        return codes != [library.code]

    def _report_unsupported(self, key: Key, error: UnsupportedError) -> None:
        self.unsupported += 1
        self._say(f"Unsupported: {describe_key(key.db, key.name)} has {error}.")

    def _report_conflict(self, subject: str) -> None:
        self._conflicts += 1
        if self._conflicts <= CONFLICTS_NAMED_MAX:
            self._say(f"Conflict: {subject} exists with another value or TTL.")

    def _problems(self) -> Iterator[str]:
        if self.unsupported and not self._skips_unsupported:
            yield f"Unsupported keys: {self.unsupported:,}; --skip-unsupported imports the others."
        if self._conflicts:
            yield f"Conflicting keys: {self._conflicts:,}; --replace overwrites them."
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


def _key_bytes(key: Key, items: Iterable[Item]) -> int:
    """Estimate the memory that a key takes, as a node does."""
    is_string = key.value.type == "string"
    size = len(key.name) + RECORD_BYTES + (0 if is_string else COLLECTION_BYTES)
    for item in items:
        size += len(item[0]) if is_string else sum(map(len, item)) + MEMBER_BYTES
    return size
