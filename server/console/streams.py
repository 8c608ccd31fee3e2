"""The console's page of streams, with the backlog of their consumer groups."""

from collections.abc import Mapping, Sequence
from typing import Final

import msgspec

from server.console.keys import Page, Reader, pairs, prefix_pattern, search, with_rows
from server.console.store_client import Reply
from server.console.text import KEY_SHOWN_MAX, KeyName, key_name, shown_on_one_line

GROUPS_MAX: Final = 20


class Group(msgspec.Struct, frozen=True, kw_only=True):
    """A consumer group. `lag` counts undelivered entries, and is None if unknown; `pending` unacknowledged ones."""

    name: str
    consumers: int
    pending: int
    lag: int | None
    last_delivered: str


class StreamRow(msgspec.Struct, frozen=True, kw_only=True):
    """A stream, with the groups that have the largest backlog. A field is None if the viewer may not read it."""

    key: KeyName
    length: int | None
    groups: Sequence[Group] | None
    groups_omitted: int


def streams_page(reader: Reader, query: Mapping[str, str]) -> Page[StreamRow]:
    """List the streams with the `prefix` of the query."""
    page = search(reader, prefix_pattern(query), query.get("cursor"), "stream")
    replies = reader.client.try_all(each for key in page.rows for each in (("XLEN", key), ("XINFO", "GROUPS", key)))
    return with_rows(page, [_row(key, *found) for key, found in zip(page.rows, pairs(replies), strict=True)])


def _row(key: str, length: int | None, described: Reply) -> StreamRow:
    groups = sorted(map(_group, described or ()), key=lambda group: -(group.lag or 0) - group.pending)
    return StreamRow(
        key=key_name(key),
        length=length,
        groups=None if described is None else groups[:GROUPS_MAX],
        groups_omitted=len(groups[GROUPS_MAX:]),
    )


def _group(described: Reply) -> Group:
    fields = dict(pairs(described))
    return Group(
        name=shown_on_one_line(fields["name"], KEY_SHOWN_MAX),
        consumers=fields["consumers"],
        pending=fields["pending"],
        lag=fields["lag"],
        last_delivered=fields["last-delivered-id"],
    )
