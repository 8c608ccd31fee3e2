"""`XREAD` and `XREADGROUP`, which may block until one of several streams has new entries.

A blocked command is executed again, unchanged, once it has something to reply. It may also be sent to another leader,
where `$` would mean a later ID, and entries would be skipped. So a command with `$` never blocks: the connection
gets the IDs that `$` stands for, and sends the command again with those.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import chain
from typing import Final

from kvstore.commands.streams import syntax
from kvstore.commands.streams.stream import Group, Pending, Stream, check_name
from kvstore.execution import blocking
from kvstore.execution.blocking import BlockedCommand
from kvstore.execution.context import ExecutionContext
from kvstore.execution.errors import SYNTAX, CommandError, parse_integer
from kvstore.execution.notifications import BY_HANDLER
from kvstore.execution.paging import PageBudget
from kvstore.execution.spec import UNCHANGED, Command, KeySpec, Outcome
from kvstore.keyspace.records import STREAM
from kvstore.keyspace.stream_records import ENTRY, ID_MAX, id_text
from messages.snapshot import Change
from protocol.resp import replies
from protocol.resp.text import INTEGER_MAX

_UNDELIVERED: Final = ID_MAX
"""The position that `>` stands for."""
_NO_DOLLAR: Final = (
    "ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by "
    "specifying a proper ID, or use the > ID to get new messages. The $ ID would just return an empty result set."
)
_NO_ARROW: Final = (
    "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option."
)


@dataclass(slots=True)
class _Request:
    """The arguments of XREAD or XREADGROUP. A `count` of 0 means no limit."""

    keys: tuple[str, ...] = ()
    positions: tuple[str, ...] = ()
    count: int = 0
    blocks: bool = False
    group: str | None = None
    consumer: str = ""
    needs_ack: bool = True


def xread(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """XREAD [COUNT count] [BLOCK milliseconds] STREAMS key [key ...] id [id ...]."""
    request = _parse(arguments, "xread")
    sources = [_source(context, key, text) for key, text in zip(request.keys, request.positions, strict=True)]
    budget = PageBudget() if request.blocks else None  # without BLOCK, a client may take a short reply for the end
    found = replies.bounded(
        replies.bulk(stream.key) + syntax.entries_reply(stream, ids)
        for stream, id_ in sources
        if (ids := _next_ids(stream, id_, request.count, budget))
    )
    if not found and request.blocks:
        after = {stream.key: id_ for stream, id_ in sorted(sources, key=lambda source: -source[1])}
        resolved = tuple(id_text(id_) for _, id_ in sources) if "$" in request.positions else ()
        context.blocked = BlockedCommand(arguments, request.keys, STREAM, after=after, resolved=resolved)
    return _reply(context, found), UNCHANGED


def _source(context: ExecutionContext, key: str, position: str) -> tuple[Stream, int]:
    """Return a stream of XREAD, and the ID after which to read it."""
    stream = Stream(context, key)
    if position == ">":
        raise CommandError(_NO_ARROW)
    if position == "+":  # the last entry
        return stream, next(stream.ids(ENTRY, reverse=True), 1) - 1
    return stream, stream.last_id if position == "$" else syntax.parse_id(position)


def xreadgroup(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """XREADGROUP GROUP group consumer [COUNT count] [BLOCK milliseconds] [NOACK] STREAMS key [key ...] id [id ...]."""
    request = _parse(arguments, "xreadgroup")
    name = request.group
    if name is None:
        raise CommandError("ERR Missing GROUP option for XREADGROUP")
    check_name(request.consumer)
    pairs = zip(request.keys, request.positions, strict=True)
    sources = [(_group(context, key, name), _parse_group_position(text)) for key, text in pairs]
    changes: list[Change] = []
    found = replies.bounded(_read_groups(sources, request, changes))
    if not found and request.blocks:
        context.blocked = BlockedCommand(arguments, request.keys, STREAM, group=name)
    return _reply(context, found), changes


def _group(context: ExecutionContext, key: str, name: str) -> Group:
    group = Stream(context, key).group(name)
    if group is None:
        raise CommandError(f"NOGROUP No such key '{key}' or consumer group '{name}' in XREADGROUP with GROUP option")
    return group


def _parse_group_position(text: str) -> int:
    if text == "$":
        raise CommandError(_NO_DOLLAR)
    return _UNDELIVERED if text == ">" else syntax.parse_id(text)


def _read_groups(sources: list[tuple[Group, int]], request: _Request, changes: list[Change]) -> Iterator[str]:
    """Yield the key and the entries of each stream that has a result, and add the deliveries to `changes`."""
    seen, budget = set[str](), PageBudget()
    for source, position in sources:
        group, context, key = source, source.stream.context, source.stream.key
        if key in seen:  # the second read of a key must see the deliveries of the first
            context.overlay.change(changes)
            changes.clear()
            group = _group(context, key, group.name)
        seen.add(key)
        group.touch_consumer(request.consumer)
        if position != _UNDELIVERED:
            yield replies.bulk(key) + syntax.entries_reply(group.stream, _deliver_again(group, position, request))
        elif ids := _next_ids(group.stream, group.last_id, request.count, budget):
            yield replies.bulk(key) + syntax.entries_reply(group.stream, _deliver_new(group, ids, request))
        changes += group.stream.changes()


def _next_ids(stream: Stream, after: int, count: int, budget: PageBudget | None) -> Iterator[int] | None:
    """Iterate over the IDs of up to `count` entries after an ID, as far as the budget admits; None without any."""
    if after >= stream.last_id:
        return None
    ids = syntax.limited(_ids_after(stream, after), count)
    if budget is not None:
        ids = _fitting(stream, ids, budget)
    first = next(ids, None)
    return None if first is None else chain((first,), ids)


def _fitting(stream: Stream, ids: Iterator[int], budget: PageBudget) -> Iterator[int]:
    """Yield the IDs of the entries that fit into the reply, after the stream's key and the header of their array."""
    header = len(replies.bulk(stream.key)) + len("*9999999\r\n")
    for id_ in ids:
        if not budget.admits(header + len(syntax.entry_reply(stream, id_))):
            return
        header = 0
        yield id_


def _deliver_new(group: Group, ids: Iterator[int], request: _Request) -> Iterator[int]:
    """Yield the IDs of entries that the group has not delivered yet, and record them as delivered."""
    for id_ in ids:
        group.advance(id_)
        if request.needs_ack:
            group.put_pending(Pending(id_, request.consumer, group.stream.context.now_ms, 1))
        yield id_
    group.save()
    group.touch_consumer(request.consumer, is_active=request.needs_ack)


def _deliver_again(group: Group, after: int, request: _Request) -> Iterator[int]:
    """Yield the IDs of the consumer's pending entries, and count another delivery for those that still exist."""
    for id_, consumer, _, deliveries in syntax.limited(
        group.pending_entries(request.consumer, after + 1), request.count
    ):
        if group.stream.entry(id_) is not None:
            group.put_pending(Pending(id_, consumer, group.stream.context.now_ms, min(deliveries + 1, INTEGER_MAX)))
        yield id_


def is_ready(context: ExecutionContext, key: str, waits: BlockedCommand) -> bool:
    """Return True if a blocked read would now reply because of this key. A consumer that has lost its group does."""
    stream = Stream(context, key) if context.type_of(key) == "stream" else None
    if waits.group is None:
        return stream is not None and _has_entries_after(stream, waits.after[key])
    group = None if stream is None else stream.group(waits.group)
    return group is None or _has_entries_after(group.stream, group.last_id)


def _ids_after(stream: Stream, id_: int) -> Iterator[int]:
    return stream.ids(ENTRY, id_ + 1)


def _has_entries_after(stream: Stream, id_: int) -> bool:
    return id_ < stream.last_id and next(_ids_after(stream, id_), None) is not None


def _reply(context: ExecutionContext, found: list[str]) -> str:
    """Encode the results, each an encoded key followed by its entries: as a map in RESP3, and as pairs in RESP2."""
    if not found:
        return replies.null_array(context.protocol)
    if context.protocol == 3:
        return f"%{len(found)}\r\n{''.join(found)}"
    return replies.array([f"*2\r\n{each}" for each in found])


def _parse(arguments: tuple[str, ...], name: str) -> _Request:
    request = _Request()
    for option, at in blocking.stream_options(arguments):
        if option in {"group", "noack"} and name == "xread":
            raise CommandError(
                f"ERR The {option.upper()} option is only supported by XREADGROUP. You called XREAD instead."
            )
        match option:
            case "block":
                blocking.parse_block_ms(arguments[at])
                request.blocks = True
            case "count":
                request.count = max(parse_integer(arguments[at]), 0)
            case "group":
                request.group, request.consumer = arguments[at : at + 2]
            case "noack":
                request.needs_ack = False
            case _:
                count, is_odd = divmod(len(arguments) - at, 2)
                if is_odd:
                    raise CommandError(
                        f"ERR Unbalanced '{name}' list of streams: for each stream key an ID or "
                        f"'{'$' if name == 'xread' else '>'}' must be specified."
                    )
                request.keys, request.positions = arguments[at : at + count], arguments[at + count :]
    if not request.keys:
        raise CommandError(SYNTAX)
    return request


READ_COMMANDS: Final = (
    Command("xread", -4, "readonly blocking movablekeys", "5.0.0", "Read new entries from streams, or block", xread,
            (KeySpec("RO access", follow_streams=True),), "blocking"),
    Command("xreadgroup", -7, "write blocking movablekeys", "5.0.0",
            "Deliver entries to a consumer of a group, or block", xreadgroup,
            (KeySpec("RO access", first=4, follow_streams=True),), "blocking", events=BY_HANDLER),
)  # fmt: skip
