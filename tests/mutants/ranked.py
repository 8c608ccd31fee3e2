"""Bugs of sorted sets and lists: what comes before what, and who takes it."""

from typing import Final

from tests.mutants.mutant import Mutant

_LISTS: Final = "kvstore/commands/lists.py"
_ORDER: Final = "kvstore/keyspace/sorted_index.py"
_RANKS: Final = "kvstore/keyspace/sorted_index.py"
_SPANS: Final = "kvstore/execution/ranges.py"
_SORTED_SETS: Final = "kvstore/commands/sorted_sets.py"
_SORTED_COMBINING: Final = "kvstore/commands/sorted_sets.py"
_SORTED_POPPING: Final = "kvstore/commands/sorted_sets.py"

RANKED: Final = (
    Mutant(
        name="batch-changes-the-committed-order",
        file=_ORDER,
        right="            chunk = self._chunks[at] = chunk.copy()\n",
        wrong="            chunk = self._chunks[at]\n",
        bug="Who tries changes out changes the order that is committed, too.",
        shows="A member stands in its sorted set twice.",
    ),
    Mutant(
        name="negative-scores-are-backwards",
        file=_RANKS,
        right="bits ^ (_ALL if bits & _SIGN else _SIGN)",
        wrong="bits ^ _SIGN",
        bug="The bits of negative numbers are compared as if these grew with them.",
        shows="The least of several negative scores comes last, and a range of scores misses some.",
        situation="lists_and_sorted_sets",
    ),
    Mutant(
        name="open-bound-is-closed",
        file=_SPANS,
        right='order.count_before(encode_score(low.score) + (MAX_SUFFIX if low.is_open else "")),',
        wrong="order.count_before(encode_score(low.score)),",
        bug="A range takes in the score that it begins behind.",
        shows="ZRANGE from (1 on tells of a member with the score 1.",
        situation="lists_and_sorted_sets",
    ),
    Mutant(
        name="score-of-before-the-batch",
        file=_SORTED_SETS,
        right="    collection = collections.for_update(context, key, SORTED_SET)\n    new: dict[str, str] = {}\n",
        wrong="""\
    collection = collections.for_update(context, key, SORTED_SET)
    collection.members._changes.clear()
    new: dict[str, str] = {}
""",
        bug="ZADD and ZINCRBY see the scores that were there before their batch.",
        shows="Two clients add to the same score at the same time, and one of them did so in vain.",
    ),
    Mutant(
        name="zadd-nx-overwrites",
        file=_SORTED_SETS,
        right='    if "nx" in options:\n        return None\n',
        wrong="",
        bug="ZADD with NX changes the score of a member that is there.",
        shows="Two clients add the same member with NX, and the second score counts.",
        situation="lists_and_sorted_sets",
    ),
    Mutant(
        name="popped-member-stays",
        file=_SORTED_POPPING,
        right="    return pairs, tuple(collection.remove(found))\n",
        wrong="    return pairs, tuple(collection.remove(found[1:]))\n",
        bug="ZPOPMIN leaves the first member that it answers.",
        shows="Two clients take the same member.",
    ),
    Mutant(
        name="scores-are-not-added",
        file=_SORTED_COMBINING,
        right="    total = one + other\n",
        wrong="    total = max(one, other)\n",
        bug="Where several sorted sets become one, the greater score counts, and not the sum.",
        shows="ZUNIONSTORE keeps other scores than it should.",
    ),
    Mutant(
        name="pushed-elements-are-turned-round",
        file=_LISTS,
        right="    return {step_position(start, by * number): word for number, word in enumerate(words)}\n",
        wrong="    return {step_position(start, by * number): word for number, word in enumerate(words[::-1])}\n",
        bug="Several elements that are pushed at once stand in the wrong order.",
        shows="LPOP gives the last of them first.",
    ),
    Mutant(
        name="moved-element-stays",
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
        shows="A client turns its list round, and the list is gone.",
        situation="lists_and_sorted_sets",
    ),
    Mutant(
        name="inserted-on-the-other-side",
        file=_LISTS,
        right='is_before = collection.members, ascii_lower(where) == "before"\n',
        wrong='is_before = collection.members, ascii_lower(where) != "before"\n',
        bug="LINSERT takes BEFORE for AFTER.",
        shows="LRANGE tells of an element on the wrong side of its neighbour.",
        situation="lists_and_sorted_sets",
    ),
    Mutant(
        name="no-room-before-the-first",
        file=_LISTS,
        right="    by = -1 if is_left else 1\n",
        wrong="    by = 1\n",
        bug="What is pushed to the left takes the place of what stands behind the first element.",
        shows="An element is overwritten by another one.",
    ),
    Mutant(
        name="trimmed-from-one-side",
        file=_LISTS,
        right="    removed = [*order.between(0, first), *order.between(end, count)] if",
        wrong="    removed = order.between(0, first) if",
        bug="LTRIM removes what is before the range, and not what is behind it.",
        shows="A list has more elements than it was cut to.",
        situation="lists_and_sorted_sets",
    ),
)
