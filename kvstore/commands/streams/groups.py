"""`XGROUP`: the commands that create, change and remove consumer groups and consumers."""

from typing import Final

from kvstore.commands.streams import syntax
from kvstore.commands.streams.stream import UNKNOWN, Group, Stream
from kvstore.execution.context import ExecutionContext
from kvstore.execution.errors import CommandError, parse_integer
from kvstore.execution.notifications import BY_HANDLER
from kvstore.execution.spec import UNCHANGED, Command, Handler, KeySpec, Outcome
from protocol.resp import replies
from protocol.resp.replies import OK
from protocol.resp.text import ascii_lower

_NO_KEY: Final = (
    "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM option "
    "to create an empty stream automatically."
)


def create(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """XGROUP CREATE key group id | $ [MKSTREAM] [ENTRIESREAD entries-read]."""
    _, _, key, name, position, *options = arguments
    creates, entries_read = _parse_options(arguments, may_create=True)
    stream = Stream(context, key) if creates else _existing_stream(context, key)
    if len(options) > 3:
        raise syntax.subcommand_error(arguments)
    last_id = stream.last_id if position == "$" else syntax.parse_id(position)
    if stream.group(name) is not None:
        raise CommandError("BUSYGROUP Consumer Group name already exists")
    if not stream.exists:
        stream.mark_modified()
    Group(stream, name, last_id, entries_read).save()
    stream.notify("xgroup-create")
    return OK, stream.changes()


def setid(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """XGROUP SETID key group id | $ [ENTRIESREAD entries-read]."""
    _, _, key, name, position, *options = arguments
    _, entries_read = _parse_options(arguments, may_create=False)
    stream = _existing_stream(context, key)
    group = existing_group(stream, name)
    if len(options) > 2:
        raise syntax.subcommand_error(arguments)
    group.last_id = stream.last_id if position == "$" else syntax.parse_bound(position)
    group.entries_read = entries_read
    group.save()
    stream.mark_modified()  # blocked consumers may now have entries to read
    stream.notify("xgroup-setid")
    return OK, stream.changes()


def destroy(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """XGROUP DESTROY key group."""
    stream = _existing_stream(context, arguments[2])
    group = stream.group(arguments[3])
    if group is None:
        return replies.integer(0), UNCHANGED
    group.destroy()
    stream.mark_modified()  # blocked consumers get an error
    stream.notify("xgroup-destroy")
    return replies.integer(1), stream.changes()


def createconsumer(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """XGROUP CREATECONSUMER key group consumer."""
    _, _, key, name, consumer = arguments
    group = existing_group(_existing_stream(context, key), name)
    if group.consumer(consumer) is not None:
        return replies.integer(0), UNCHANGED
    group.touch_consumer(consumer)
    return replies.integer(1), group.stream.changes()


def delconsumer(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """XGROUP DELCONSUMER key group consumer: reply with the number of pending entries that the consumer had."""
    _, _, key, name, consumer = arguments
    group = existing_group(_existing_stream(context, key), name)
    if group.consumer(consumer) is None:
        return replies.integer(0), UNCHANGED
    count = group.pending_count(consumer)
    group.remove_consumer(consumer)
    group.stream.notify("xgroup-delconsumer")
    return replies.integer(count), group.stream.changes()


def existing_group(stream: Stream, name: str) -> Group:
    """Return a group, or raise the `NOGROUP` error of XGROUP and XINFO."""
    group = stream.group(name)
    if group is None:
        raise CommandError(f"NOGROUP No such consumer group '{name}' for key name '{stream.key}'")
    return group


def _existing_stream(context: ExecutionContext, key: str) -> Stream:
    stream = Stream(context, key)
    if not stream.exists:
        raise CommandError(_NO_KEY)
    return stream


def _parse_options(arguments: tuple[str, ...], *, may_create: bool) -> tuple[bool, int]:
    """Return whether MKSTREAM is given, and the value of ENTRIESREAD."""
    creates, entries_read = False, UNKNOWN
    words = iter(arguments[5:])
    for word in words:
        match ascii_lower(word):
            case "mkstream" if may_create:
                creates = True
            case "entriesread" if (text := next(words, None)) is not None:
                entries_read = parse_integer(text)
                if entries_read < UNKNOWN:
                    raise CommandError("ERR value for ENTRIESREAD must be positive or -1")
            case _:
                raise syntax.subcommand_error(arguments)
    return creates, entries_read


def _row(run: Handler, arity: int, access: str, summary: str, usage: str, since: str = "5.0.0") -> Command:
    flags = "write denyoom" if access == "insert" else "write"
    keys = (KeySpec(f"RW {access}", first=2),)
    return Command(
        f"xgroup|{run.__name__}",
        arity,
        flags,
        since,
        summary,
        run,
        keys,
        usage=f"<key> <group> {usage}",
        events=BY_HANDLER,
    )


_SUBCOMMANDS: Final = (
    _row(create, -5, "insert", "Create a consumer group", "<id | $> [MKSTREAM] [ENTRIESREAD <count>]"),
    _row(createconsumer, 5, "insert", "Create a consumer in a group", "<consumer>", since="6.2.0"),
    _row(delconsumer, 5, "delete", "Remove a consumer and its pending entries", "<consumer>"),
    _row(destroy, 4, "delete", "Remove a consumer group", ""),
    _row(setid, -5, "update", "Set the last delivered ID of a group", "<id | $> [ENTRIESREAD <count>]"),
)
XGROUP: Final = Command("xgroup", -2, "", "5.0.0", "Manage consumer groups", subcommands=_SUBCOMMANDS)
