"""Commands that pick random members: `SRANDMEMBER`, `HRANDFIELD`, `ZRANDMEMBER` and `SPOP`.

For `SPOP`, only the leader picks: the log entry lists the removed members.
"""

from collections.abc import Callable
from typing import Final

from kvstore.execution import collections, errors, scores
from kvstore.execution.context import ExecutionContext
from kvstore.execution.errors import SYNTAX, CommandError, TooLargeError, parse_integer, positive
from kvstore.execution.spec import UNCHANGED, Outcome
from kvstore.keyspace.collection_view import CollectionView
from kvstore.keyspace.records import HASH, SET, SORTED_SET
from kvstore.resp import replies
from kvstore.resp.replies import Protocol
from kvstore.resp.text import INTEGER_MAX, ascii_lower
from messages.sizes import PART_BYTES_MAX

_LEAST_BYTES: Final = len(replies.bulk(""))


def srandmember(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """SRANDMEMBER key [count]; a negative count allows repeated members."""
    _, key, *options = arguments
    if len(options) > 1:
        raise CommandError(SYNTAX)
    count = _count(options[0]) if options else None
    there = collections.under(state, key, SET)
    if count is None:
        return _one(state, there), UNCHANGED
    return errors.array(map(replies.bulk, _some(state, there, count))), UNCHANGED


def hrandfield(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """HRANDFIELD key [count [WITHVALUES]]."""
    return _with_contents(state, arguments, HASH, "withvalues", lambda text, _: replies.bulk(text))


def zrandmember(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """ZRANDMEMBER key [count [WITHSCORES]]."""
    return _with_contents(state, arguments, SORTED_SET, "withscores", scores.answer)


def _with_contents(
    state: ExecutionContext, arguments: tuple[str, ...], type_: str, option: str, told: Callable[[str, Protocol], str]
) -> Outcome:
    """Reply with random members and, if `option` is given, their values or scores as encoded by `encode_value`."""
    _, key, *options = arguments
    if not options:
        return _one(state, collections.under(state, key, type_)), UNCHANGED
    count = _count(options[0])
    if [ascii_lower(word) for word in options[1:]] not in ([], [option]):
        raise CommandError(SYNTAX)
    if options[1:] and abs(count) > INTEGER_MAX // 2:
        raise CommandError("ERR value is out of range")
    there = collections.under(state, key, type_)
    names = _some(state, there, count)
    if not options[1:]:
        return errors.array(map(replies.bulk, names)), UNCHANGED
    pairs = ((replies.bulk(name), told(there.get(name) or "", state.protocol)) for name in names)
    if state.protocol == 2:
        return errors.array(word for pair in pairs for word in pair), UNCHANGED
    return errors.array(map(replies.array, pairs)), UNCHANGED


def _count(text: str) -> int:
    count = parse_integer(text)
    if count < -INTEGER_MAX:
        raise CommandError(f"ERR value is out of range, value must between {-INTEGER_MAX} and {INTEGER_MAX}")
    return count


def _one(state: ExecutionContext, there: CollectionView) -> str:
    return replies.bulk(there.draw(state.random)) if there.count else replies.null(state.protocol)


def _some(state: ExecutionContext, there: CollectionView, count: int) -> list[str]:
    """Pick up to `count` distinct members or, if `count` is negative, exactly `-count` members with repetition."""
    if count >= 0 or not there.count:
        return there.sample(state.random, max(count, 0))
    if -count * _LEAST_BYTES > PART_BYTES_MAX:
        raise TooLargeError(f"ERR the answer has more than {PART_BYTES_MAX} bytes, so nothing was done: ask for less")
    return there.draws(state.random, -count)


def spop(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """SPOP key [count]: remove and return random members."""
    _, key, *options = arguments
    if len(options) > 1:
        raise CommandError(SYNTAX)
    count = positive(options[0]) if options else 1
    there = collections.look(state, key, SET)
    if not options and not there.members.count:
        return replies.null(state.protocol), UNCHANGED
    gone = there.members.sample(state.random, count)
    if options:
        answer = replies.unordered(errors.bounded(map(replies.bulk, gone)), state.protocol)
    else:
        answer = replies.bulk(gone[0])
    return answer, there.change(dict.fromkeys(gone)) if gone else UNCHANGED
