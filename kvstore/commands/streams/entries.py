"""Commands that add, list and remove the entries of a stream."""

from dataclasses import dataclass
from itertools import chain, islice
from typing import Final

from kvstore.commands.streams import syntax
from kvstore.commands.streams.stream import Stream
from kvstore.execution.context import ExecutionContext
from kvstore.execution.errors import SYNTAX, CommandError, parse_integer, wrong_arity
from kvstore.execution.key_specs import DELETE, INSPECT, READ, UPDATE
from kvstore.execution.notifications import BY_HANDLER
from kvstore.execution.spec import UNCHANGED, Command, Outcome
from kvstore.keyspace.stream_records import ENTRY, ID_MAX, PART_MAX, make_id, name_with, split_id
from protocol.resp import replies
from protocol.resp.replies import OK
from protocol.resp.text import ascii_lower

BLOCK_ENTRIES: Final = 100
_BLOCK_BYTES: Final = 4096
"""Approximate trimming removes whole blocks of at most this many entries and bytes, like the nodes of Redis."""
_DEFAULT_LIMIT: Final = 100 * BLOCK_ENTRIES
"""Maximum number of entries that approximate trimming removes without a `LIMIT`."""


@dataclass(slots=True)
class _Options:
    """The options of XADD and XTRIM."""

    max_length: int | None = None
    min_id: int | None = None
    is_approximate: bool = False
    limit: int | None = None
    creates: bool = True

    @property
    def trims(self) -> bool:
        """True if MAXLEN or MINID was given."""
        return self.max_length is not None or self.min_id is not None


def xadd(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """XADD key [NOMKSTREAM] [MAXLEN | MINID [= | ~] threshold [LIMIT count]] * | id field value [field value ...]."""
    options, at = _parse_options(arguments, is_xadd=True)
    allowed = _parse_new_id(arguments[at]) if at < len(arguments) else None
    _check_options(options, is_xadd=True)
    words = arguments[at + 1 :]
    if not words or len(words) % 2:
        raise wrong_arity("xadd")
    if allowed == (0, 0):
        raise CommandError("ERR The ID specified in XADD must be greater than 0-0")
    stream = Stream(context, arguments[1])
    if not stream.exists and not options.creates:
        return replies.null(context.protocol), UNCHANGED
    if stream.last_id == ID_MAX:
        raise CommandError("ERR The stream has exhausted the last possible ID, unable to add more items")
    lowest, highest = allowed or (make_id(context.now_ms, 0), ID_MAX)
    id_ = max(lowest, stream.last_id + 1)  # so IDs grow even if this leader's clock is behind an earlier leader's
    if id_ > highest:
        raise CommandError("ERR The ID specified in XADD is equal or smaller than the target stream top item")
    stream.append(id_, words)
    stream.notify("xadd")
    if options.trims:
        _trim(stream, options, added=(name_with(ENTRY, id_),))
    return syntax.id_reply(id_), stream.changes()


def _parse_new_id(text: str) -> tuple[int, int] | None:
    """Parse the ID argument of XADD into the lowest and the highest ID that it allows; None for `*`."""
    if text == "*":
        return None
    if text.endswith("-*"):
        lowest = syntax.parse_id(f"{text[:-1]}0")
        return lowest, make_id(split_id(lowest)[0], PART_MAX)
    id_ = syntax.parse_id(text)
    return id_, id_


def xtrim(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """XTRIM key MAXLEN | MINID [= | ~] threshold [LIMIT count]."""
    options, at = _parse_options(arguments, is_xadd=False)
    if at < len(arguments):
        raise CommandError(SYNTAX)
    _check_options(options, is_xadd=False)
    stream = Stream(context, arguments[1])
    return replies.integer(_trim(stream, options)), stream.changes()


def _parse_options(arguments: tuple[str, ...], *, is_xadd: bool) -> tuple[_Options, int]:
    """Parse the options of XADD or XTRIM, and return them with the position of the first other argument."""
    options, at = _Options(), 2
    while at < len(arguments):
        word, has_value = ascii_lower(arguments[at]), at + 1 < len(arguments)
        if word in {"maxlen", "minid"} and has_value:
            if options.trims:
                raise CommandError("ERR syntax error, MAXLEN and MINID options at the same time are not compatible")
            at += 2 if arguments[at + 1] in {"~", "="} and at + 2 < len(arguments) else 1
            options.is_approximate = arguments[at - 1] == "~"
            if word == "maxlen":
                options.max_length = _parse_count(arguments[at], "MAXLEN")
            else:
                options.min_id = syntax.parse_id(arguments[at])
        elif word == "limit" and has_value:
            at += 1
            options.limit = _parse_count(arguments[at], "LIMIT")
        elif word == "nomkstream" and is_xadd:
            options.creates = False
        else:
            break
        at += 1
    return options, at


def _parse_count(text: str, option: str) -> int:
    count = parse_integer(text)
    if count < 0:
        raise CommandError(f"ERR The {option} argument must be >= 0.")
    return count


def _check_options(options: _Options, *, is_xadd: bool) -> None:
    if options.limit and not options.trims:
        raise CommandError("ERR syntax error, LIMIT cannot be used without specifying a trimming strategy")
    if not is_xadd and not options.trims:
        raise CommandError("ERR syntax error, XTRIM must be called with a trimming strategy")
    if options.limit is not None and not options.is_approximate:
        raise CommandError("ERR syntax error, LIMIT cannot be used without the special ~ option")


def _trim(stream: Stream, options: _Options, added: tuple[str, ...] = ()) -> int:
    """Remove the oldest entries and return their number. `added` names the entry that this command has appended."""
    count = stream.length - (options.max_length or 0)
    if options.is_approximate:
        count = min(count, (_DEFAULT_LIMIT if options.limit is None else options.limit) or count)
    if count <= 0:
        return 0
    if options.min_id is not None:
        count = min(count, stream.count_before(options.min_id) + bool(added and stream.last_id < options.min_id))
    names = chain(stream.names(ENTRY), added)
    oldest = next(names)
    if options.is_approximate and count < stream.length:
        count -= count % min(_BLOCK_BYTES // len(stream.get(oldest) or "") or 1, BLOCK_ENTRIES)
    if count:
        stream.remove_entries([oldest, *islice(names, count - 1)])
        stream.notify("xtrim")
    return count


def xdel(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """XDEL key id [id ...]."""
    stream = Stream(context, arguments[1])
    ids = dict.fromkeys(syntax.parse_id(text) for text in arguments[2:]) if stream.exists else {}
    found = [id_ for id_ in ids if stream.entry(id_) is not None]
    if found:
        stream.remove_entries([name_with(ENTRY, id_) for id_ in found])
        stream.max_deleted_id = max(stream.max_deleted_id, *found)
        stream.notify("xdel")
    return replies.integer(len(found)), stream.changes()


def xlen(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """XLEN key."""
    return replies.integer(Stream(context, arguments[1]).length), UNCHANGED


def xrange(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """XRANGE key start end [COUNT count], and XREVRANGE key end start [COUNT count]."""
    name, key, first, second, *options = arguments
    reverse = ascii_lower(name) == "xrevrange"
    start = syntax.parse_start(second if reverse else first)
    end = syntax.parse_end(first if reverse else second)
    count = None
    for at in range(0, len(options), 2):
        if ascii_lower(options[at]) != "count" or at + 1 == len(options):
            raise CommandError(SYNTAX)
        count = max(parse_integer(options[at + 1]), 0)
    stream = Stream(context, key)
    if count == 0 and stream.exists:
        return replies.null_array(context.protocol), UNCHANGED
    return syntax.entries_reply(stream, islice(stream.ids(ENTRY, start, end, reverse=reverse), count)), UNCHANGED


def xsetid(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """XSETID key last-id [ENTRIESADDED entries-added] [MAXDELETEDID max-deleted-id]."""
    last_id = syntax.parse_id(arguments[2])
    entries_added, max_deleted_id = _parse_xsetid_options(arguments[3:], last_id)
    stream = Stream(context, arguments[1])
    if not stream.exists:
        raise CommandError("ERR no such key")
    if last_id < stream.max_deleted_id:
        raise CommandError("ERR The ID specified in XSETID is smaller than current max_deleted_entry_id")
    if last_id < next(stream.ids(ENTRY, reverse=True), 0):
        raise CommandError("ERR The ID specified in XSETID is smaller than the target stream top item")
    if entries_added is not None:
        if entries_added < stream.length:
            raise CommandError("ERR The entries_added specified in XSETID is smaller than the target stream length")
        stream.entries_added = entries_added
    stream.last_id, stream.max_deleted_id = last_id, max_deleted_id or stream.max_deleted_id
    stream.mark_modified()
    stream.notify("xsetid")
    return OK, stream.changes()


def _parse_xsetid_options(options: tuple[str, ...], last_id: int) -> tuple[int | None, int]:
    entries_added, max_deleted_id = None, 0
    words = iter(options)
    for word in words:
        match ascii_lower(word), next(words, None):
            case "entriesadded", str(text):
                entries_added = parse_integer(text)
                if entries_added < 0:
                    raise CommandError("ERR entries_added must be positive")
            case "maxdeletedid", str(text):
                max_deleted_id = syntax.parse_id(text)
                if last_id < max_deleted_id:
                    raise CommandError(
                        "ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id"
                    )
            case _:
                raise CommandError(SYNTAX)
    return entries_added, max_deleted_id


_GROWS: Final = "write denyoom fast"
ENTRY_COMMANDS: Final = (
    Command("xadd", -5, _GROWS, "5.0.0", "Append an entry to a stream", xadd, UPDATE, events=BY_HANDLER),
    Command("xdel", -3, "write fast", "5.0.0", "Remove entries from a stream", xdel, DELETE,
            events=BY_HANDLER),
    Command("xlen", 2, "readonly fast", "5.0.0", "Count the entries of a stream", xlen, INSPECT),
    Command("xrange", -4, "readonly", "5.0.0", "Get the entries in a range of IDs", xrange, READ),
    Command("xrevrange", -4, "readonly", "5.0.0", "Get the entries in a range of IDs, newest first", xrange, READ),
    Command("xsetid", -3, _GROWS, "5.0.0", "Set the last ID of a stream", xsetid, UPDATE,
            events=BY_HANDLER),
    Command("xtrim", -4, "write", "5.0.0", "Remove the oldest entries of a stream", xtrim, DELETE,
            events=BY_HANDLER),
)  # fmt: skip
