"""TTLs of hash fields: reading and writing their expiry times, and deleting the fields that have expired.

As with keys, a command that would see an expired field deletes it first, and so replies only once the deletion is
committed. The field therefore cannot reappear under a leader whose clock is behind.
"""

from collections.abc import Iterable, Mapping
from typing import Final

from kvstore.execution.context import ExecutionContext
from kvstore.execution.errors import LimitError
from kvstore.keyspace import inline_collections, records
from kvstore.keyspace.records import HASH, Value
from kvstore.keyspace.sorted_index import SCORE_LENGTH, count_up_to
from messages.snapshot import Change

FIELDS_MAX: Final = 10_000
"""Maximum number of expired fields that a command deletes without naming them."""

_CHARACTERS_MAX: Final = 500_000
"""Total length of their names at which no further expired field is deleted; this bounds the log entry."""

_BACKLOG: Final = "ERR too many fields have expired just now and are still being deleted; try again"


def expiry_of(context: ExecutionContext, value: Value | None, field: str) -> int | None:
    """Return the expiry time of a field of the hash `value` in Unix milliseconds; None if it has no TTL."""
    expiries = value and context.overlay.field_expiries(value.data)
    text = expiries and expiries.get(field)
    return int(text) if text else None


def expiries_of(context: ExecutionContext, value: Value) -> dict[str, int]:
    """Return the expiry times in Unix milliseconds of all fields that have a TTL; none unless `value` is a hash."""
    expiries = context.overlay.field_expiries(value.data) if value.type == HASH else None
    return {} if expiries is None else {field: int(text) for field, text in expiries.items()}


def with_expiries(context: ExecutionContext, changes: list[Change], expiries: Mapping[str, int | None]) -> list[Change]:
    """Extend the changes of one hash, which begin with its key's record, to set or remove (None) expiry times."""
    name, content = changes[0]
    if content is not None:
        if inline_collections.is_inline(content) and any(expiries.values()):
            changes = context.converted(name, content)
        collection_id = records.collection_id_of(content)
        old = context.overlay.field_expiries(collection_id)
        contents = {
            field: None if end is None else str(end)
            for field, end in expiries.items()
            if end is not None or (old is not None and old.get(field) is not None)
        }
        changes += context.members(records.FIELD_EXPIRIES + collection_id, contents)
    return changes


def delete_expired(context: ExecutionContext, key: str, value: Value, fields: Iterable[str] | None = None) -> None:
    """Delete those of a hash's `fields` that have expired, or all expired fields if None is given.

    If all are too many for one command, delete some and raise `LimitError`. The key remains: the lookup of `value`
    would have deleted it if all of its fields had expired.
    """
    expiries = context.overlay.field_expiries(value.data)
    count = 0 if expiries is None else count_up_to(expiries.order, context.now_ms)
    if count and fields is not None:
        ends = {field: expiry_of(context, value, field) for field in fields}
        _delete(context, key, value, [field for field, end in ends.items() if end and end <= context.now_ms])
    elif count and delete_oldest(context, key, FIELDS_MAX) < count:
        raise LimitError(_BACKLOG)


def delete_oldest(context: ExecutionContext, key: str, limit: int) -> int:
    """Delete up to `limit` expired fields if the key holds a hash, the oldest first, and return their number."""
    value = context.value(key) if context.type_of(key) == "hash" else None
    expiries = value and context.overlay.field_expiries(value.data)
    if value is None or expiries is None:
        return 0
    fields, characters = [], 0
    for sort_key in expiries.order.between(0, min(limit, count_up_to(expiries.order, context.now_ms))):
        fields.append(sort_key[SCORE_LENGTH:])
        characters += len(sort_key)
        if characters >= _CHARACTERS_MAX:
            break
    _delete(context, key, value, fields)
    return len(fields)


def _delete(context: ExecutionContext, key: str, value: Value, fields: list[str]) -> None:
    if fields:
        changes = [context.put_value(key, value, expires_at_ms=value.expires_at_ms)]
        changes += context.members(value.data, dict.fromkeys(fields))
        context.overlay.change(with_expiries(context, changes, dict.fromkeys(fields)))
        context.notify(key, ("h", "hexpired"))
        context.expired.append((context.db, key, fields))


def expire_again(context: ExecutionContext, start: int, changed: Iterable[tuple[int, str]] = ()) -> None:
    """Repeat the deletions in `context.expired` from `start` on, after a rollback: the reply may reveal them.

    The fields are also looked for in the `changed` (database, key) pairs, because a hash may have been renamed first.
    """
    expired = context.expired[start:]
    if names := list(dict.fromkeys(field for _, _, fields in expired for field in fields)):
        expired += [(db, key, names) for db, key in changed]
    for db, key, fields in expired:
        context.use(db, context.protocol)
        value = context.value(key) if context.type_of(key) == "hash" else None  # the lookup deletes an expired key
        if value is not None and fields:
            delete_expired(context, key, value, fields)
