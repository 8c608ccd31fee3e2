"""Commands on the pending entries of a consumer group: acknowledge, list and claim them."""

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import chain, islice, takewhile
from typing import Final

from kvstore.commands.streams import syntax
from kvstore.commands.streams.stream import Group, Pending, Stream, check_name
from kvstore.execution.context import ExecutionContext
from kvstore.execution.errors import SYNTAX, CommandError, parse_integer
from kvstore.execution.key_specs import DELETE, READ, UPDATE
from kvstore.execution.notifications import BY_HANDLER, NO_EVENTS
from kvstore.execution.paging import PageBudget
from kvstore.execution.spec import UNCHANGED, Command, Outcome
from protocol.resp import replies
from protocol.resp.text import INTEGER_MAX, ascii_lower, integer

_AUTOCLAIM_COUNT: Final = 100
_AUTOCLAIM_COUNT_MAX: Final = INTEGER_MAX // 16
_ATTEMPTS_PER_CLAIM: Final = 10
"""XAUTOCLAIM examines at most this many pending entries for each one that it may claim."""


@dataclass(slots=True)
class _Claim:
    """The arguments of XCLAIM or XAUTOCLAIM."""

    consumer: str
    min_idle_ms: int
    delivered_at_ms: int
    deliveries: int = -1
    """The new delivery count; negative if it is not given."""
    only_ids: bool = False
    forces: bool = False
    last_id: int = 0


def xack(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """XACK key group id [id ...]."""
    stream = Stream(context, arguments[1])
    group = stream.group(arguments[2])
    count = 0 if group is None else sum(group.remove_pending(syntax.parse_id(text)) for text in arguments[3:])
    return replies.integer(count), stream.changes()


def xpending(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """XPENDING key group [[IDLE min-idle-time] start end count [consumer]]."""
    _, key, name, *rest = arguments
    if not rest:
        return _summary(_group(context, key, name)), UNCHANGED
    min_idle_ms = 0
    if 3 <= len(rest) <= 6 and ascii_lower(rest[0]) == "idle":
        min_idle_ms, rest = parse_integer(rest[1]), rest[2:]
    if not 3 <= len(rest) <= 6:
        raise CommandError(SYNTAX)
    count = max(parse_integer(rest[2]), 0)
    start, end = syntax.parse_start(rest[0]), syntax.parse_end(rest[1])
    found = _group(context, key, name).pending_entries(rest[3] if len(rest) > 3 else None, start, end)
    idle = (pending for pending in found if _idle_ms(context, pending) >= min_idle_ms)
    return replies.bounded_array(_details(context, pending) for pending in islice(idle, count)), UNCHANGED


def _summary(group: Group) -> str:
    count, protocol = group.pending_count(), group.stream.context.protocol
    if not count:
        return replies.array([replies.integer(0), *[replies.null(protocol)] * 2, replies.null_array(protocol)])
    ends = (syntax.id_reply(next(group.pending_ids(reverse=reverse))) for reverse in (False, True))
    counts = ((consumer.name, group.pending_count(consumer.name)) for consumer in group.consumers())
    owners = (replies.array([replies.bulk(name), replies.bulk(str(owned))]) for name, owned in counts if owned)
    return replies.array([replies.integer(count), *ends, replies.bounded_array(owners)])


def _details(context: ExecutionContext, pending: Pending) -> str:
    numbers = map(replies.integer, (_idle_ms(context, pending), pending.deliveries))
    return replies.array([syntax.id_reply(pending.id), replies.bulk(pending.consumer), *numbers])


def _idle_ms(context: ExecutionContext, pending: Pending) -> int:
    """Return the time since the last delivery; 0 if an earlier leader's clock was ahead of this one's."""
    return max(context.now_ms - pending.delivered_at_ms, 0)


def xclaim(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """XCLAIM key group consumer min-idle-time id [id ...] [IDLE ms] [TIME unix-ms] [RETRYCOUNT count] [FORCE]
    [JUSTID] [LASTID id].
    """
    _, key, name, consumer, min_idle, *rest = arguments
    group = _group(context, key, name)
    check_name(consumer)
    min_idle_ms = syntax.parse_number(min_idle, "ERR Invalid min-idle-time argument for XCLAIM")
    claim = _Claim(consumer, min_idle_ms, context.now_ms)
    ids = [id_ or 0 for id_ in takewhile(lambda id_: id_ is not None, map(syntax.id_or_none, rest))]
    _parse_xclaim_options(claim, iter(rest[len(ids) :]), context.now_ms)
    if claim.last_id > group.last_id:
        group.last_id = claim.last_id
        group.save()
    claimed = []
    for id_ in ids:
        if group.stream.entry(id_) is None:
            group.remove_pending(id_)
        elif _try_claim(group, id_, claim):
            claimed.append(id_)
    group.touch_consumer(consumer, is_active=bool(claimed))
    return _claimed_reply(group.stream, claimed, claim), group.stream.changes()


def _parse_xclaim_options(claim: _Claim, words: Iterator[str], now_ms: int) -> None:
    for word in words:
        match option := ascii_lower(word):
            case "force":
                claim.forces = True
            case "justid":
                claim.only_ids = True
            case "lastid" if (text := next(words, None)) is not None:
                claim.last_id = syntax.parse_id(text)
            case "idle" | "time" | "retrycount" if (text := next(words, None)) is not None:
                number = syntax.parse_number(text, f"ERR Invalid {option.upper()} option argument for XCLAIM")
                if option == "retrycount":
                    claim.deliveries = number
                else:
                    at_ms = number if option == "time" else now_ms - number
                    claim.delivered_at_ms = at_ms if 0 <= at_ms <= now_ms else now_ms
            case _:
                raise CommandError(f"ERR Unrecognized XCLAIM option '{word}'")


def xautoclaim(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """XAUTOCLAIM key group consumer min-idle-time start [COUNT count] [JUSTID]."""
    _, key, name, consumer, min_idle, cursor, *options = arguments
    check_name(consumer)
    min_idle_ms = syntax.parse_number(min_idle, "ERR Invalid min-idle-time argument for XAUTOCLAIM")
    start = syntax.parse_start(cursor)
    count, only_ids = _parse_xautoclaim_options(iter(options))
    claim = _Claim(consumer, min_idle_ms, context.now_ms, only_ids=only_ids)
    group = _group(context, key, name)
    claimed: list[int] = []
    deleted: list[int] = []
    ids, budget = group.pending_ids(start=start), PageBudget()
    for id_ in islice(ids, count * _ATTEMPTS_PER_CLAIM):
        if group.stream.entry(id_) is None:
            group.remove_pending(id_)
            deleted.append(id_)
        elif (
            not only_ids
            and _is_claimable(group, group.pending(id_), claim)
            and not budget.admits(len(syntax.entry_reply(group.stream, id_)))
        ):
            ids = chain((id_,), ids)
            break
        elif _try_claim(group, id_, claim):
            claimed.append(id_)
        if len(claimed) + len(deleted) == count:
            break
    group.touch_consumer(consumer, is_active=bool(claimed))
    parts = [_claimed_reply(group.stream, claimed, claim), replies.bounded_array(map(syntax.id_reply, deleted))]
    return replies.array([syntax.id_reply(next(ids, 0)), *parts]), group.stream.changes()


def _parse_xautoclaim_options(words: Iterator[str]) -> tuple[int, bool]:
    count, only_ids = _AUTOCLAIM_COUNT, False
    for word in words:
        match ascii_lower(word):
            case "justid":
                only_ids = True
            case "count" if (text := next(words, None)) is not None:
                count = integer(text) or 0
                if not 0 < count <= _AUTOCLAIM_COUNT_MAX:
                    raise CommandError("ERR COUNT must be > 0")
            case _:
                raise CommandError(SYNTAX)
    return count, only_ids


def _is_claimable(group: Group, old: Pending | None, claim: _Claim) -> bool:
    return claim.forces if old is None else _idle_ms(group.stream.context, old) >= claim.min_idle_ms


def _try_claim(group: Group, id_: int, claim: _Claim) -> bool:
    """Give an existing entry to the claiming consumer if it has been pending for long enough; return True if so."""
    old = group.pending(id_)
    is_claimable = _is_claimable(group, old, claim)
    if is_claimable:
        deliveries = claim.deliveries
        if deliveries < 0:
            deliveries = min((1 if old is None else old.deliveries) + (not claim.only_ids), INTEGER_MAX)
        group.put_pending(Pending(id_, claim.consumer, claim.delivered_at_ms, deliveries))
    return is_claimable


def _claimed_reply(stream: Stream, ids: list[int], claim: _Claim) -> str:
    return replies.bounded_array(map(syntax.id_reply, ids)) if claim.only_ids else syntax.entries_reply(stream, ids)


def _group(context: ExecutionContext, key: str, name: str) -> Group:
    group = Stream(context, key).group(name)
    if group is None:
        raise CommandError(f"NOGROUP No such key '{key}' or consumer group '{name}'")
    return group


_FAST: Final = "write fast"
PENDING_COMMANDS: Final = (
    Command("xack", -4, _FAST, "5.0.0", "Acknowledge delivered entries", xack, UPDATE, events=NO_EVENTS),
    Command("xautoclaim", -6, _FAST, "6.2.0", "Take over idle pending entries", xautoclaim, DELETE,
            events=BY_HANDLER),
    Command("xclaim", -6, _FAST, "5.0.0", "Take over the given pending entries", xclaim, UPDATE,
            events=BY_HANDLER),
    Command("xpending", -3, "readonly", "5.0.0", "List the unacknowledged entries of a group", xpending, READ),
)  # fmt: skip
