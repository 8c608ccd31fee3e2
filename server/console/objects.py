"""The console's page of replicated objects, read from their hashes."""

from collections.abc import Mapping
from typing import Final

import msgspec

from kvstore.objects import KEY_PREFIX, MAP_SEPARATOR
from server.console.keys import Page, Reader, search, with_rows
from server.console.text import KEY_SHOWN_MAX, KeyName, key_name, shown_on_one_line

_OWN_ENTRIES: Final = "$schema", "$migration"
"""The entries of the hash of plain fields that describe the object, and are no fields."""


class ObjectRow(msgspec.Struct, frozen=True, kw_only=True):
    """One hash of an object: the Map `field`, or its plain fields. `size` is None if the viewer may not read it."""

    key: KeyName
    class_name: str
    name: str
    field: str
    size: int | None


def objects_page(reader: Reader, query: Mapping[str, str]) -> Page[ObjectRow]:
    """List the hashes of the objects whose `CLASS:NAME` has the `prefix` of the query."""
    page = search(reader, {**query, "prefix": KEY_PREFIX + query.get("prefix", "")}, type_="hash")
    sizes = reader.client.try_all(("HLEN", key) for key in page.rows)
    found = dict(zip(page.rows, sizes, strict=True))
    entries = [(key, name) for key, size in found.items() if size and MAP_SEPARATOR not in key for name in _OWN_ENTRIES]
    for (key, _), exists in zip(entries, reader.client.try_all(("HEXISTS", *each) for each in entries), strict=True):
        found[key] -= exists or 0
    return with_rows(page, [_row(key, size) for key, size in found.items()])


def _row(key: str, size: int | None) -> ObjectRow:
    class_name, _, rest = key.removeprefix(KEY_PREFIX).partition(":")
    name, _, field = rest.partition(MAP_SEPARATOR)
    class_name, name, field = (shown_on_one_line(each, KEY_SHOWN_MAX) for each in (class_name, name, field))
    return ObjectRow(key=key_name(key), class_name=class_name, name=name, field=field, size=size)
