"""`SORT` and `SORT_RO`: the elements of a list, set or sorted set, ordered by their own values or by other keys."""

from collections import deque
from collections.abc import Iterable
from dataclasses import dataclass, field
from functools import cache
from typing import Final

from actors.runtime.interruptible import interruptible, sorted_names
from kvstore.execution import collections, errors, scores
from kvstore.execution.context import ExecutionContext
from kvstore.execution.errors import SYNTAX, WRONG_TYPE, CommandError, LimitError, parse_integer
from kvstore.execution.key_specs import READ, key_after
from kvstore.execution.notifications import stores
from kvstore.execution.spec import UNCHANGED, Command, KeySpec, Outcome
from kvstore.keyspace.collection_view import CollectionView
from kvstore.keyspace.list_positions import FIRST_POSITION, step_position
from kvstore.keyspace.records import HASH, LIST, SET, SORTED_SET, STRING
from kvstore.keyspace.sorted_index import SCORE_LENGTH, sorted_in_runs
from protocol.resp import replies
from protocol.resp.text import ascii_lower
from util.work import BYTES_PER_UNIT, WORK

SORT_LOOKUPS_MAX: Final = 2_000_000
"""Maximum number of lookups for the BY and GET patterns of one command. Each kB of a pattern counts as one more."""

_ELEMENT_WORK: Final = 3
"""Units of work to sort one element."""
_NOT_A_NUMBER: Final = "ERR One or more scores can't be converted into double"


@dataclass(slots=True)
class _Options:
    """The parsed options of SORT."""

    by: str | None = None
    is_sorted: bool = True
    """False after a BY pattern without `*`, which keeps the collection's own order."""
    is_alpha: bool = False
    is_descending: bool = False
    offset: int = 0
    count: int = -1
    gets: list[str] = field(default_factory=list)
    destination: str | None = None


def sort(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """SORT key [BY pattern] [LIMIT offset count] [GET pattern ...] [ASC | DESC] [ALPHA] [STORE destination].

    SORT_RO has no STORE.
    """
    name, key, *words = arguments
    options = _parse_options(context, deque(words), may_store=ascii_lower(name) == "sort")
    header = context.header(key)
    type_ = LIST if header is None else header.type
    if type_ not in {LIST, SET, SORTED_SET}:
        raise CommandError(WRONG_TYPE)
    elements = _select(context, collections.for_read(context, key, type_), type_, options)
    if options.destination is None and not options.gets:
        return replies.array(replies.bounded_bulks(elements)), UNCHANGED
    values = (_look_up(context, pattern, element) for element in elements for pattern in options.gets or ("#",))
    if options.destination is None:
        return replies.bounded_array(replies.bulk_or_null(value, context.protocol) for value in values), UNCHANGED
    texts = replies.bounded((value or "" for value in values), errors.WriteTooLargeError)
    stored = {step_position(FIRST_POSITION, number): text for number, text in enumerate(texts)}
    return replies.integer(len(stored)), collections.replace(context, options.destination, LIST, stored)


def _select(context: ExecutionContext, members: CollectionView, type_: str, options: _Options) -> list[str]:
    """Return the elements within LIMIT, in the order of the reply."""
    size = members.count
    start = min(max(options.offset, 0), size)
    end = size if options.count < 0 else min(start + options.count, size)
    by = options.by if options.is_sorted else None
    _check_lookups(size * _lookups([] if by is None else [by]) + (end - start) * _lookups(options.gets))
    if options.is_descending:
        start, end = size - end, size - start
    if options.is_sorted or type_ == SET:  # a set has no order of its own, so it gets the alphabetical one
        elements = list(members) if type_ == SET else _in_order(members, type_, 0, size)
        selected = _sorted(context, elements, by, is_alpha=options.is_alpha or not options.is_sorted)[start:end]
    else:
        selected = _in_order(members, type_, start, end)
    return selected[::-1] if options.is_descending else selected


def _in_order(members: CollectionView, type_: str, start: int, end: int) -> list[str]:
    """Return the elements of a list or sorted set from rank `start` (inclusive) to `end` (exclusive)."""
    ranks = members.order.between(start, end)
    if type_ == LIST:
        return [element or "" for element in members.get_all(ranks)]
    return [rank[SCORE_LENGTH:] for rank in ranks]


def _sorted(context: ExecutionContext, elements: list[str], by: str | None, *, is_alpha: bool) -> list[str]:
    """Sort elements by their weights, and those of equal weight by their bytes."""
    WORK.units += _ELEMENT_WORK * len(elements)
    if by is None and is_alpha:
        return sorted_names(elements)
    values: Iterable[str | None] = interruptible(elements)
    if by is not None:
        found = {element: _look_up(context, by, element) for element in dict.fromkeys(interruptible(elements))}
        values = map(found.__getitem__, elements)
    if is_alpha:  # a missing value precedes all texts
        texts = ("" if value is None else f" {value}" for value in values)
        return [element for _, element in sorted_in_runs(zip(texts, elements, strict=True))]
    numbers = map(cache(_number), values)  # a list of ratings or prices repeats few values
    return [element for _, element in sorted_in_runs(zip(numbers, elements, strict=True))]


def _number(value: str | None) -> float:
    """Return a value as C's `strtod` reads it. A missing one counts as 0."""
    if value and value.isdecimal() and len(value) <= scores.PLAIN_DIGITS_MAX:
        return float(value)
    return scores.parse_score(((value or "").partition("\0")[0] or "0").lstrip(scores.SPACE), _NOT_A_NUMBER)


def _look_up(context: ExecutionContext, pattern: str, element: str) -> str | None:
    """Return the value that a pattern names for an element: `#` itself, `a*` a string, and `a*->b` a hash field."""
    if pattern == "#":
        return element
    prefix, star, rest = pattern.partition("*")
    if not star:
        return None
    suffix, _, name = rest.partition("->")
    key = prefix + element + (suffix if name else rest)
    value = context.value(key)
    if value is None or value.type != (HASH if name else STRING):
        return None
    return collections.for_read(context, key, HASH, (name,)).get(name) if name else value.data


def _lookups(patterns: Iterable[str]) -> int:
    return sum(1 + len(pattern) // BYTES_PER_UNIT for pattern in patterns)


def _check_lookups(count: int) -> None:
    if count > SORT_LOOKUPS_MAX:
        raise LimitError(f"ERR SORT needs too many lookups for BY and GET (maximum {SORT_LOOKUPS_MAX})")
    WORK.units += 2 * count


def _parse_options(context: ExecutionContext, words: deque[str], *, may_store: bool) -> _Options:
    options = _Options()
    while words:
        match option := ascii_lower(words.popleft()):
            case "asc" | "desc":
                options.is_descending = option == "desc"
            case "alpha":
                options.is_alpha = True
            case "limit" if len(words) >= 2:
                options.offset, options.count = parse_integer(words.popleft()), parse_integer(words.popleft())
            case "store" if words and may_store:
                options.destination = words.popleft()
            case "by" if words:
                options.by = words.popleft()
                if "*" in options.by:
                    _check_access(context, "BY")
                else:
                    options.is_sorted = False
            case "get" if words:
                _check_access(context, "GET")
                options.gets.append(words.popleft())
            case _:
                raise CommandError(SYNTAX)
    return options


def _check_access(context: ExecutionContext, option: str) -> None:
    """Reject a pattern unless the user may read all keys, because the data decides which keys it names."""
    if not context.may_read_all_keys:
        raise CommandError(f"ERR {option} option of SORT denied due to insufficient ACL permissions.")


_READ_KEYS: Final = (*READ, KeySpec("RO access", find=lambda _: ()))
_STORE_KEY: Final = KeySpec("OW update", find=key_after("store", 2, {"by": 1, "get": 1, "limit": 2, "store": 1}))
_CATEGORIES: Final = "set sortedset list dangerous"
SORT: Final = (
    Command("sort", -2, "write denyoom movablekeys", "1.0.0",
            "Sort a list, set or sorted set, and optionally store the result", sort, (*_READ_KEYS, _STORE_KEY),
            _CATEGORIES, events=stores("l", "sortstore")),
    Command("sort_ro", -2, "readonly movablekeys", "7.0.0", "Sort a list, set or sorted set", sort, _READ_KEYS,
            _CATEGORIES),
)  # fmt: skip
