"""The selection of the keys that an import may write or delete.

`--db` selects a database, and `--match` selects names. `--revert` narrows that to the keys that an earlier undo has
written. A replicated object is selected whole if any of its keys is.
"""

from collections.abc import Iterator
from itertools import batched, groupby, islice
from operator import itemgetter
from typing import Final

from kvstore.execution.glob import matcher
from protocol.resp.constants import DATABASES
from typed_raft.import_export.parts import ITEMS_MAX
from typed_raft.import_export.stored_input import StoredInput

_NAMES_BYTES_MAX: Final = 1_000_000


class Scope:
    """The selection of one import: the `pattern` of `--match`, and the database of `--db`.

    `stored` is the source if that is an archive or a backup. For `--revert`, it knows the keys that the undo has
    written. Function libraries have neither a key nor a database, so either option leaves them out.
    """

    def __init__(self, pattern: str | None = None, db: int | None = None, stored: StoredInput | None = None) -> None:
        self.pattern: Final = pattern
        self.stored: Final = stored
        self.databases: Final = range(DATABASES) if db is None else range(db, db + 1)
        self.is_revert: Final = stored is not None and stored.written is not None
        self._matches: Final = None if pattern is None else matcher(pattern)

    def selects(self, db: int, name: str) -> bool:
        """Return True if a key is selected by its own name, and not only through another key of its object.

        The source cannot know which classes the cluster serves, so it treats every name like `object:CLASS:NAME` as
        that of an object. This is the check for a key that turns out to be an ordinary one.
        """
        is_written = self.stored is None or self.stored.is_written(db, name)
        return is_written and self.matches(name)

    def matches(self, name: str) -> bool:
        """Return True if `--match` allows this name."""
        return self._matches is None or bool(self._matches(name))

    def created_keys(self, now_ms: int) -> Iterator[tuple[int, list[str]]]:
        """Yield the keys that `--revert` must delete, because the undo has created them.

        Each item is a database, and as many of its keys as fit into one request.
        """
        for db, keys in groupby(self.stored.created_keys(now_ms) if self.stored else (), itemgetter(0)):
            while names := [name for _, name in islice(keys, ITEMS_MAX)]:
                step = max(1, _NAMES_BYTES_MAX // max(1, *map(len, names)))
                yield from ((db, list(some)) for some in batched(names, step, strict=False))
