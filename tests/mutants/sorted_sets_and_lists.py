"""Bugs in sorted sets and lists: the order of elements, and their removal."""

from typing import Final

from tests.mutants.mutant import Mutant

_LISTS: Final = "kvstore/commands/lists.py"
_ORDER: Final = "kvstore/keyspace/sorted_index.py"
_RANKS: Final = "kvstore/keyspace/sorted_index.py"
_SPANS: Final = "kvstore/execution/ranges.py"
_SORTED_SETS: Final = "kvstore/commands/sorted_sets.py"
_SORTED_COMBINING: Final = "kvstore/commands/sorted_sets.py"
_SORTED_POPPING: Final = "kvstore/commands/sorted_sets.py"

SORTED_SETS_AND_LISTS: Final = (
    Mutant(
        name="batch-changes-the-committed-order",
        file=_ORDER,
        right="            chunk = self._chunks[at] = chunk.copy()\n",
        wrong="            chunk = self._chunks[at]\n",
        bug="Executing a batch also changes the committed sorted index.",
        shows="A member appears twice in its sorted set.",
    ),
    Mutant(
        name="negative-scores-sorted-backwards",
        file=_RANKS,
        right="negated if negated[0] & _SIGN else _NUMBER.pack(score).translate(_INVERTED)",
        wrong="negated",
        bug="Negative scores are ordered by their raw bits.",
        shows="The lowest negative score sorts last, and a score range misses members.",
        situation="inline_collections",
    ),
    Mutant(
        name="exclusive-bound-is-inclusive",
        file=_SPANS,
        right='members.count_before(low.score, MAX_SUFFIX if low.is_open else ""),',
        wrong='members.count_before(low.score, ""),',
        bug="A score range includes its exclusive lower bound.",
        shows="ZRANGE from (1 returns a member with the score 1.",
        situation="lists_and_sorted_sets",
    ),
    Mutant(
        name="batch-sees-old-scores",
        file=_SORTED_SETS,
        right="    collection = collections.for_update(context, key, SORTED_SET)\n    new: dict[str, str] = {}\n",
        wrong="""\
    collection = collections.for_update(context, key, SORTED_SET)
    getattr(collection.members, "_changes", {}).clear()
    new: dict[str, str] = {}
""",
        bug="ZADD and ZINCRBY see the scores from before their batch.",
        shows="A batch changes a large sorted set several times, and a change is lost.",
        situation="inline_collections",
    ),
    Mutant(
        name="zadd-nx-overwrites",
        file=_SORTED_SETS,
        right='    if "nx" in options:\n        return None\n',
        wrong="",
        bug="ZADD with NX changes the score of an existing member.",
        shows="Two clients add the same member with NX, and the second score counts.",
        situation="lists_and_sorted_sets",
    ),
    Mutant(
        name="zpopmin-keeps-the-member",
        file=_SORTED_POPPING,
        right="    return pairs, collection.pop(found)\n",
        wrong="    return pairs, collection.pop(found[1:])\n",
        bug="ZPOPMIN does not remove the first member that it returns.",
        shows="Two clients pop the same member.",
    ),
    Mutant(
        name="union-takes-the-maximum-score",
        file=_SORTED_COMBINING,
        right="    total = one + other\n",
        wrong="    total = max(one, other)\n",
        bug="A union of sorted sets takes the maximum score instead of the sum.",
        shows="ZUNIONSTORE stores wrong scores.",
    ),
    Mutant(
        name="pushed-elements-reversed",
        file=_LISTS,
        right="step_positions(start, by, len(words)), words,",
        wrong="step_positions(start, by, len(words)), words[::-1],",
        bug="Several elements that are pushed at once are stored in reverse order.",
        shows="LPOP returns them in the wrong order.",
    ),
    Mutant(
        name="lmove-keeps-the-source-element",
        file=_LISTS,
        right="    return replies.bulk(word), [*collection.change({name: None}), *other.change(new)]\n",
        wrong="    return replies.bulk(word), other.change(new)\n",
        bug="LMOVE puts the element into the other list, and leaves it in the first.",
        shows="Two clients get the same element to work on.",
    ),
    Mutant(
        name="rotated-element-is-lost",
        file=_LISTS,
        right="collection.change({name: None, **new})",
        wrong="collection.change({**new, name: None} if collection.members.count > 1 else {name: None})",
        bug="LMOVE from a list of one element to itself removes it.",
        shows="A client rotates its list, and the list is gone.",
        situation="lists_and_sorted_sets",
    ),
    Mutant(
        name="linsert-on-the-wrong-side",
        file=_LISTS,
        right='is_before = collection.members, ascii_lower(where) == "before"\n',
        wrong='is_before = collection.members, ascii_lower(where) != "before"\n',
        bug="LINSERT confuses BEFORE and AFTER.",
        shows="LRANGE returns an element on the wrong side of its pivot.",
        situation="lists_and_sorted_sets",
    ),
    Mutant(
        name="lpush-overwrites-an-element",
        file=_LISTS,
        right="    by = -1 if is_left else 1\n",
        wrong="    by = 1\n",
        bug="An element pushed on the left gets the position after the first element.",
        shows="An element is overwritten by another one.",
    ),
    Mutant(
        name="ltrim-trims-only-the-head",
        file=_LISTS,
        right="    removed = [*order.between(0, first), *order.between(end, count)] if",
        wrong="    removed = order.between(0, first) if",
        bug="LTRIM removes the elements before the range, but not those after it.",
        shows="A list has more elements than it was trimmed to.",
        situation="lists_and_sorted_sets",
    ),
)
