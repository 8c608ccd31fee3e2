"""Comparison of keys with those in the cluster. A key that is there already, unchanged, is no conflict.

That lets an interrupted import run again, and a request with an unknown outcome be repeated.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from itertools import batched, islice
from operator import eq
from typing import Final, TypeAlias

from hiredis import ReplyError

from kvstore.execution.scores import format_score
from kvstore.rdb.model import Item, Key, StreamState, split_id
from protocol.resp.text import INTEGER_MAX
from typed_raft.import_export.errors import describe_key
from typed_raft.import_export.parts import Batch, LargeKey
from typed_raft.import_export.target import Command, Target, check_replies

SIZE_COMMANDS: Final = {"list": "LLEN", "set": "SCARD", "zset": "ZCARD", "hash": "HLEN", "stream": "XLEN"}

_PENDING_AT_ONCE: Final = 2000

_EXPIRY_MARGIN_MS: Final = 1000
"""The error of this machine's estimate of the cluster's time."""

_Probe: TypeAlias = tuple[Command, Callable[[object], bool]]
"""A read, and the test that its reply passes if the cluster has the same data."""


def existing(target: Target, db: int, keys: list[Key]) -> list[Key]:
    """Return those of `keys` whose names are taken in the cluster."""
    (count,) = target.ask(db, [("EXISTS", *(key.name for key in keys))])
    if count in (0, len(keys)):
        return keys if count else []
    replies = target.ask(db, [("EXISTS", key.name) for key in keys])
    for key, reply in zip(keys, replies, strict=True):
        check_replies([reply], describe_key(db, key.name))
    return [key for key, reply in zip(keys, replies, strict=True) if reply]


def differing(target: Target, batch: Batch) -> list[Key]:
    """Return the keys of a batch whose value or expiry time in the cluster is another."""
    probes = [list(_probes(key, [list(key.value.items)], target.now_ms)) for key in batch.keys]
    replies = iter(target.ask(batch.db, [command for each in probes for command, _ in each]))
    return [
        key
        for key, each in zip(batch.keys, probes, strict=True)
        if not _match(key, each, list(islice(replies, len(each))))
    ]


def differs(target: Target, large: LargeKey) -> bool:
    """Return True if the cluster has another value or expiry time for a large key. This reads all its chunks."""
    key, is_same = large.key, True
    for probe in _probes(key, large.chunks, target.now_ms):
        is_same = is_same and _match(key, [probe], target.ask(key.db, [probe[0]]))
    return not is_same


def _match(key: Key, probes: list[_Probe], replies: list[object]) -> bool:
    for (_, is_expected), reply in zip(probes, replies, strict=True):
        if isinstance(reply, ReplyError) and str(reply).startswith("NOPERM"):
            check_replies([reply], describe_key(key.db, key.name))
        if not is_expected(reply):
            return False
    return True


def _probes(key: Key, chunks: Iterable[list[Item]], now_ms: Callable[[], int]) -> Iterator[_Probe]:
    name, type_ = key.name, key.value.type
    yield ("PEXPIRETIME", name), partial(eq, -1 if key.expires_at_ms is None else key.expires_at_ms)
    if type_ == "hash":
        yield from _hash_probes(name, chunks, now_ms)
        return
    count = 0
    for chunk in filter(None, chunks):
        command, expected = _chunk_probe(name, type_, chunk, count)
        yield command, partial(eq, expected)
        count += len(chunk)
    if type_ != "string":
        yield (SIZE_COMMANDS[type_], name), partial(eq, count)
    if key.value.stream is not None:
        yield from _stream_probes(name, key.value.stream)


def _chunk_probe(name: str, type_: str, chunk: list[Item], start: int) -> tuple[Command, object]:
    match type_:
        case "string":
            return ("GET", name), chunk[0][0]
        case "list":
            return ("LRANGE", name, str(start), str(start + len(chunk) - 1)), [element for (element,) in chunk]
        case "set":
            return ("SMISMEMBER", name, *(member for (member,) in chunk)), [1] * len(chunk)
        case "zset":
            return ("ZMSCORE", name, *(item[1] for item in chunk)), [format_score(float(item[0])) for item in chunk]
        case _:
            command = ("XRANGE", name, chunk[0][0], "+", "COUNT", str(len(chunk)))
            return command, [[id_, fields] for id_, *fields in chunk]


def _hash_probes(name: str, chunks: Iterable[list[Item]], now_ms: Callable[[], int]) -> Iterator[_Probe]:
    """Yield probes for which a field may be missing only if it has expired since the import began."""
    found = 0

    def has(items: list[Item], expected: Sequence[object], absent: object, reply: object) -> bool:
        nonlocal found
        if not isinstance(reply, list):
            return False
        found += len(reply) - reply.count(None) if absent is None else 0
        end_ms = now_ms() + _EXPIRY_MARGIN_MS
        return reply == expected or all(
            theirs == ours or (theirs == absent and len(item) == 3 and int(item[2]) <= end_ms)
            for item, ours, theirs in zip(items, expected, reply, strict=True)
        )

    for chunk in filter(None, chunks):
        fields, expiries = [item[0] for item in chunk], [int(item[2]) if len(item) == 3 else -1 for item in chunk]
        yield ("HMGET", name, *fields), partial(has, chunk, [item[1] for item in chunk], None)
        yield ("HPEXPIRETIME", name, "FIELDS", str(len(fields)), *fields), partial(has, chunk, expiries, -2)
    yield ("HLEN", name), lambda reply: isinstance(reply, int) and reply <= found


def _stream_probes(name: str, state: StreamState) -> Iterator[_Probe]:
    """Yield probes for all but the entries. A new delivery time shows in the consumer's `seen-time`."""
    yield ("XINFO", "STREAM", name, "FULL", "COUNT", "1"), partial(_has_state, state)
    for group in state.groups:
        pending = [
            [id_, consumer.name, min(deliveries, INTEGER_MAX)]
            for consumer in group.consumers
            for id_, _, deliveries in consumer.pending
        ]
        pending.sort(key=lambda each: split_id(str(each[0])))
        for some in map(list, batched(pending, _PENDING_AT_ONCE, strict=False)):
            yield ("XPENDING", name, group.name, str(some[0][0]), "+", str(len(some))), partial(_has_pending, some)


def _has_pending(expected: object, reply: object) -> bool:
    return isinstance(reply, list) and [[id_, owner, deliveries] for id_, owner, _, deliveries in reply] == expected


def _has_state(state: StreamState, reply: object) -> bool:
    if not isinstance(reply, list):
        return False
    facts = dict(zip(reply[::2], reply[1::2], strict=True))
    groups = {}
    for group in (dict(zip(each[::2], each[1::2], strict=True)) for each in facts["groups"]):
        consumers = (dict(zip(each[::2], each[1::2], strict=True)) for each in group["consumers"])
        seen = {each["name"]: (each["seen-time"], each["active-time"], each["pel-count"]) for each in consumers}
        groups[group["name"]] = group["last-delivered-id"], group["entries-read"], seen
    expected = {
        name: (last_id, read, {each.name: (each.seen_at_ms, each.active_at_ms, len(each.pending)) for each in members})
        for name, last_id, read, members in state.groups
    }
    deleted = {state.max_deleted_id, min(state.max_deleted_id, state.last_id, key=split_id)}  # as XSETID requires
    has_header = (facts["last-generated-id"], facts["entries-added"]) == (state.last_id, state.entries_added)
    return has_header and facts["max-deleted-entry-id"] in deleted and groups == expected
