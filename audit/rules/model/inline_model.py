"""Model of inline collections, sharing no code with the store.

A stored record `hVERSION:EXPIRY:ID{JSON}` has all members of its hash; `u`, `z` and `l` begin those of sets, sorted
sets and lists. In the log, the JSON has only the written members, with null for a removal, and a record with the same
id but no JSON turns the members into records.
"""

import json
import re
from collections.abc import Iterable, Iterator
from typing import Final

_COLLECTION: Final = re.compile(r"(?P<head>[huzl]\d+:\d*:(?P<id>[^{]*))(?P<fields>\{.*)?")


class InlineModel:
    """The current members of all inline collections."""

    def __init__(self) -> None:
        self._inline: Final[dict[str, tuple[str, str]]] = {}
        """The collection id and the JSON, by the name of the key's record."""

    def commit(self, logged: Iterable[tuple[str, str | None]]) -> Iterator[tuple[str, str | None]]:
        """Apply an entry's changes, and yield those of the stored records. A malformed one is left as it is."""
        changes = dict(logged)
        before = dict(self._inline.pop(name) for name in changes if name in self._inline)
        for name, content in changes.items():
            found = _COLLECTION.fullmatch(content) if content and name.startswith("k/") else None
            if found is None:
                yield name, content
                continue
            fields = json.loads(before.get(found["id"], "{}"))
            if (written := _parsed(found["fields"])) is None:
                prefix = f"m/{name.split('/')[1]}/{found['id']}/"
                yield name, content
                yield from ((prefix + each, value) for each, value in fields.items() if prefix + each not in changes)
            else:
                kept = {each: value for each, value in (fields | written).items() if value is not None}
                text = json.dumps(kept, ensure_ascii=False, separators=(",", ":"))
                self._inline[name] = found["id"], text
                yield name, found["head"] + text


def _parsed(text: str | None) -> dict[str, object] | None:
    try:
        return None if text is None else dict(json.loads(text))
    except ValueError:
        return None
