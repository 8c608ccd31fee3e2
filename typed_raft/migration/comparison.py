"""Comparison of keys with those in the cluster. A key that is there already, unchanged, is no conflict.

That lets an interrupted import run again, and a request with an unknown outcome be repeated.
"""

from collections.abc import Iterable, Iterator
from itertools import islice
from typing import Final, TypeAlias

from hiredis import ReplyError

from kvstore.execution.scores import format_score
from kvstore.rdb.model import Item, Key, StreamState
from typed_raft.migration.errors import describe_key
from typed_raft.migration.parts import Batch, LargeKey
from typed_raft.migration.target import Command, Target, check_replies

SIZE_COMMANDS: Final = {"list": "LLEN", "set": "SCARD", "zset": "ZCARD", "hash": "HLEN", "stream": "XLEN"}

_EXPIRY_MARGIN_MS: Final = 5000
"""Hash fields that expire within this time are not compared, because they may be gone when the request arrives."""

_Probe: TypeAlias = tuple[Command, object]
"""A read, and the reply that it gets if the cluster has the same data."""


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
    now_ms = target.now_ms()
    probes = [list(_probes(key, [list(key.value.items)], now_ms)) for key in batch.keys]
    replies = iter(target.ask(batch.db, [command for each in probes for command, _ in each]))
    return [
        key
        for key, each in zip(batch.keys, probes, strict=True)
        if not _match(key, each, list(islice(replies, len(each))))
    ]


def differs(target: Target, large: LargeKey) -> bool:
    """Return True if the cluster has another value or expiry time for a large key. This reads all its chunks."""
    key, is_same = large.key, True
    for probe in _probes(key, large.chunks, target.now_ms()):
        is_same = is_same and _match(key, [probe], target.ask(key.db, [probe[0]]))
    return not is_same


def _match(key: Key, probes: list[_Probe], replies: list[object]) -> bool:
    for (command, expected), reply in zip(probes, replies, strict=True):
        if isinstance(reply, ReplyError) and str(reply).startswith("NOPERM"):
            check_replies([reply], describe_key(key.db, key.name))
        if not (reply in expected if isinstance(expected, range) else _comparable(command, reply) == expected):
            return False
    return True


def _comparable(command: Command, reply: object) -> object:
    """Reduce a reply of XINFO GROUPS to the name, the number of pending entries and the position of each group."""
    if command[0] != "XINFO" or not isinstance(reply, list):
        return reply
    groups = (dict(zip(group[::2], group[1::2], strict=True)) for group in reply)
    return {group["name"]: (group["pending"], group["last-delivered-id"]) for group in groups}


def _probes(key: Key, chunks: Iterable[list[Item]], now_ms: int) -> Iterator[_Probe]:
    name, type_ = key.name, key.value.type
    yield ("PEXPIRETIME", name), -1 if key.expires_at_ms is None else key.expires_at_ms
    count = expiring = 0
    for chunk in filter(None, chunks):
        if type_ == "hash":
            lasting = [item for item in chunk if len(item) == 2 or int(item[2]) > now_ms + _EXPIRY_MARGIN_MS]
            expiring += sum(len(item) == 3 for item in chunk)
            yield from _field_probes(name, lasting)
        else:
            yield _chunk_probe(name, type_, chunk, count)
        count += len(chunk)
    if type_ != "string":
        yield (SIZE_COMMANDS[type_], name), range(count - expiring, count + 1)
    if key.value.stream is not None:
        yield ("XINFO", "GROUPS", name), _groups(key.value.stream)


def _chunk_probe(name: str, type_: str, chunk: list[Item], start: int) -> _Probe:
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


def _field_probes(name: str, items: list[Item]) -> Iterator[_Probe]:
    fields = [item[0] for item in items]
    if fields:
        yield ("HMGET", name, *fields), [item[1] for item in items]
        expiries = [int(item[2]) if len(item) == 3 else -1 for item in items]
        yield ("HPEXPIRETIME", name, "FIELDS", str(len(fields)), *fields), expiries


def _groups(state: StreamState) -> dict[str, tuple[int, str]]:
    return {group.name: (sum(len(each.pending) for each in group.consumers), group.last_id) for group in state.groups}
