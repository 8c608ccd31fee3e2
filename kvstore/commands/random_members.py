"""Commands that pick random members: `SRANDMEMBER`, `HRANDFIELD`, `ZRANDMEMBER` and `SPOP`.

For `SPOP`, only the leader picks: the log entry lists the removed members.
"""

from collections.abc import Callable, Iterator
from functools import cache
from typing import Final

from actors.runtime.interruptible import interruptible
from kvstore.execution import collections, scores
from kvstore.execution.context import ExecutionContext
from kvstore.execution.errors import SYNTAX, CommandError, parse_integer, parse_non_negative
from kvstore.execution.spec import UNCHANGED, Outcome
from kvstore.keyspace.collection_view import CollectionView
from kvstore.keyspace.records import HASH, SET, SORTED_SET
from messages.kvstore.sizes import PART_BYTES_MAX
from protocol.resp import replies
from protocol.resp.replies import Protocol
from protocol.resp.text import INTEGER_MAX, ascii_lower

_LEAST_BYTES: Final = len(replies.bulk(""))
_PICKS_MIN: Final = 10_000


def srandmember(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """SRANDMEMBER key [count]; a negative count allows repeated members."""
    _, key, *options = arguments
    if len(options) > 1:
        raise CommandError(SYNTAX)
    count = _parse_count(options[0]) if options else None
    collection = collections.for_read(context, key, SET)
    if count is None:
        return _pick_one(context, collection), UNCHANGED
    return replies.array(_pick_many(context, collection, count, replies.bulk)), UNCHANGED


def hrandfield(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """HRANDFIELD key [count [WITHVALUES]]."""
    return _pick_with_values(context, arguments, HASH, "withvalues", lambda text, _: replies.bulk(text))


def zrandmember(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """ZRANDMEMBER key [count [WITHSCORES]]."""
    return _pick_with_values(context, arguments, SORTED_SET, "withscores", scores.score_reply)


def _pick_with_values(
    context: ExecutionContext,
    arguments: tuple[str, ...],
    type_: str,
    option: str,
    encode_value: Callable[[str, Protocol], str],
) -> Outcome:
    """Reply with random members and, if `option` is given, their values or scores as encoded by `encode_value`."""
    _, key, *options = arguments
    if not options:
        return _pick_one(context, collections.for_read(context, key, type_)), UNCHANGED
    count = _parse_count(options[0])
    if [ascii_lower(word) for word in options[1:]] not in ([], [option]):
        raise CommandError(SYNTAX)
    if options[1:] and abs(count) > INTEGER_MAX // 2:
        raise CommandError("ERR value is out of range")
    collection = collections.for_read(context, key, type_)
    if not options[1:]:
        return replies.array(_pick_many(context, collection, count, replies.bulk)), UNCHANGED
    header = "" if context.protocol == 2 else "*2\r\n"  # RESP2 has one flat array

    def encode_pair(name: str) -> str:
        return header + replies.bulk(name) + encode_value(collection.get(name) or "", context.protocol)

    pairs = _pick_many(context, collection, count, encode_pair)
    return replies.array(pairs) if header else f"*{2 * len(pairs)}\r\n{''.join(pairs)}", UNCHANGED


def _parse_count(text: str) -> int:
    count = parse_integer(text)
    if count < -INTEGER_MAX:
        raise CommandError(f"ERR value is out of range, value must between {-INTEGER_MAX} and {INTEGER_MAX}")
    return count


def _pick_one(context: ExecutionContext, collection: CollectionView) -> str:
    return replies.bulk(collection.choice(context.random)) if collection.count else replies.null(context.protocol)


def _pick_many(
    context: ExecutionContext, collection: CollectionView, count: int, encode: Callable[[str], str]
) -> list[str]:
    """Pick and encode up to `count` distinct members or, if `count` is negative, exactly `-count` with repetition.

    A reply that is too large even with the shortest member is refused before any member is picked.
    """
    if count >= 0 or not collection.count:
        return replies.bounded(map(encode, collection.sample(context.random, max(count, 0))))
    if -count * _LEAST_BYTES > PART_BYTES_MAX or (
        -count >= collection.count and all(-count * len(encode(name)) > PART_BYTES_MAX for name in collection)
    ):
        raise replies.ReplyTooLargeError
    return replies.bounded(map(cache(encode), _choices(context, collection, -count)))


def _choices(context: ExecutionContext, collection: CollectionView, count: int) -> Iterator[str]:
    """Pick `count` members with repetition, a part at a time, so that picking ends when the reply is too large."""
    part = max(collection.count, _PICKS_MIN)
    for start in range(0, count, part):
        yield from collection.choices(context.random, min(part, count - start))


def spop(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """SPOP key [count]: remove and return random members."""
    _, key, *options = arguments
    if len(options) > 1:
        raise CommandError(SYNTAX)
    count = parse_non_negative(options[0]) if options else 1
    collection = collections.for_update(context, key, SET)
    if not options and not collection.members.count:
        return replies.null(context.protocol), UNCHANGED
    removed = collection.members.sample(context.random, count)
    if options:
        reply = replies.unordered(replies.bounded(map(replies.bulk, removed)), context.protocol)
    else:
        reply = replies.bulk(removed[0])
    return reply, collection.change(dict.fromkeys(interruptible(removed))) if removed else UNCHANGED
