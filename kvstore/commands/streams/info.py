"""`XINFO`: replies that describe a stream, its groups and their consumers."""

from typing import Final

from kvstore.commands.streams import syntax
from kvstore.commands.streams.entries import BLOCK_ENTRIES
from kvstore.commands.streams.groups import existing_group
from kvstore.commands.streams.stream import UNKNOWN, Consumer, Group, Pending, Stream
from kvstore.commands.streams.syntax import id_reply, limited
from kvstore.execution.context import ExecutionContext
from kvstore.execution.errors import CommandError, parse_integer
from kvstore.execution.spec import UNCHANGED, Command, Handler, KeySpec, Outcome
from kvstore.keyspace.stream_records import ENTRY, GROUP
from protocol.resp import replies
from protocol.resp.replies import bulk, integer
from protocol.resp.text import ascii_lower

_FULL_COUNT: Final = 10
"""The default length of the lists in the reply to XINFO STREAM FULL."""


def stream_(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """XINFO STREAM key [FULL [COUNT count]]."""
    stream = _existing_stream(context, arguments[2])
    match [ascii_lower(word) for word in arguments[3:]]:
        case []:
            details = _overview(stream)
        case ["full"]:
            details = _contents(stream, _FULL_COUNT)
        case ["full", "count", text]:
            count = parse_integer(text)
            details = _contents(stream, _FULL_COUNT if count < 0 else count)
        case _:
            raise syntax.subcommand_error(arguments)
    blocks = -(-stream.length // BLOCK_ENTRIES)  # there is no radix tree, but client libraries require its fields
    fields = {
        "length": integer(stream.length),
        "radix-tree-keys": integer(blocks),
        "radix-tree-nodes": integer(blocks + 1),
        "last-generated-id": id_reply(stream.last_id),
        "max-deleted-entry-id": id_reply(stream.max_deleted_id),
        "entries-added": integer(stream.entries_added),
        "recorded-first-entry-id": id_reply(stream.first_id),
    }
    return _map(stream, fields | details), UNCHANGED


def _overview(stream: Stream) -> dict[str, str]:
    def end(*, reverse: bool) -> str:
        id_ = next(stream.ids(ENTRY, reverse=reverse), None)
        return replies.null(stream.context.protocol) if id_ is None else syntax.entry_reply(stream, id_)

    return {"groups": integer(stream.count(GROUP)), "first-entry": end(reverse=False), "last-entry": end(reverse=True)}


def _contents(stream: Stream, count: int) -> dict[str, str]:
    return {
        "entries": syntax.entries_reply(stream, limited(stream.ids(ENTRY), count)),
        "groups": replies.bounded_array(_full_group(group, count) for group in stream.groups()),
    }


def _full_group(group: Group, count: int) -> str:
    fields = {
        "name": bulk(group.name),
        **_position(group),
        "pel-count": integer(group.pending_count()),
        "pending": replies.bounded_array(
            _delivery(each, bulk(each.consumer)) for each in limited(group.pending_entries(), count)
        ),
        "consumers": replies.bounded_array(_full_consumer(group, consumer, count) for consumer in group.consumers()),
    }
    return _map(group.stream, fields)


def _full_consumer(group: Group, consumer: Consumer, count: int) -> str:
    fields = {
        "name": bulk(consumer.name),
        "seen-time": integer(consumer.seen_at_ms),
        "active-time": integer(consumer.active_at_ms),
        "pel-count": integer(group.pending_count(consumer.name)),
        "pending": replies.bounded_array(map(_delivery, limited(group.pending_entries(consumer.name), count))),
    }
    return _map(group.stream, fields)


def _delivery(pending: Pending, *owner: str) -> str:
    return replies.array([id_reply(pending.id), *owner, integer(pending.delivered_at_ms), integer(pending.deliveries)])


def _position(group: Group) -> dict[str, str]:
    null, lag = replies.null(group.stream.context.protocol), group.lag
    return {
        "last-delivered-id": id_reply(group.last_id),
        "entries-read": null if group.entries_read == UNKNOWN else integer(group.entries_read),
        "lag": null if lag is None else integer(lag),
    }


def groups(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """XINFO GROUPS key."""
    stream = _existing_stream(context, arguments[2])

    def describe(group: Group) -> str:
        counts = {"consumers": integer(group.consumer_count), "pending": integer(group.pending_count())}
        return _map(stream, {"name": bulk(group.name), **counts, **_position(group)})

    return replies.bounded_array(map(describe, stream.groups())), UNCHANGED


def consumers(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """XINFO CONSUMERS key group."""
    group = existing_group(_existing_stream(context, arguments[2]), arguments[3])

    def since(at_ms: int) -> str:
        return integer(UNKNOWN if at_ms == UNKNOWN else max(context.now_ms - at_ms, 0))

    def describe(consumer: Consumer) -> str:
        fields = {"name": bulk(consumer.name), "pending": integer(group.pending_count(consumer.name))}
        return _map(
            group.stream, fields | {"idle": since(consumer.seen_at_ms), "inactive": since(consumer.active_at_ms)}
        )

    return replies.bounded_array(map(describe, group.consumers())), UNCHANGED


def _existing_stream(context: ExecutionContext, key: str) -> Stream:
    stream = Stream(context, key)
    if not stream.exists:
        raise CommandError("ERR no such key")
    return stream


def _map(stream: Stream, fields: dict[str, str]) -> str:
    return replies.named(fields, stream.context.protocol)


def _row(name: str, arity: int, summary: str, run: Handler, usage: str) -> Command:
    keys = (KeySpec("RO access", first=2),)
    return Command(f"xinfo|{name}", arity, "readonly", "5.0.0", summary, run, keys, usage=usage)


_SUBCOMMANDS: Final = (
    _row("consumers", 4, "Describe the consumers of a group", consumers, "<key> <group>"),
    _row("groups", 3, "Describe the consumer groups of a stream", groups, "<key>"),
    _row("stream", -3, "Describe a stream", stream_, "<key> [FULL [COUNT <count>]]"),
)
XINFO: Final = Command("xinfo", -2, "", "5.0.0", "Inspect a stream", subcommands=_SUBCOMMANDS)
