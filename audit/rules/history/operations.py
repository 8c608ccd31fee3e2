"""Conversion of requests to operations for the linearizability checker. A retried put becomes one operation."""

import math
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from typing import Final

from audit.rules.history.effects import Effects
from audit.rules.history.requests import DENIALS, WRITES, Request, Requests, name_of
from linearizability import Operation, as_cas

NOBODY: Final = "nobody"
BEFORE: Final = "(in a snapshot)"
"""Placeholder MID for a write that is known only from its value in a snapshot."""


def operations_of(requests: Requests, effects: Effects, *, all_shown: bool) -> list[Operation]:
    """Return the operations of the history, including puts with an unknown outcome and excluding rejected ones.

    `all_shown` means that the trails are complete, so that no put took effect more often than was observed.
    """
    alone: list[Operation] = []
    together: defaultdict[int, list[Request]] = defaultdict(list)
    for request in requests.all:
        name = name_of(request.asked.src, request.asked.MID)
        if request.asked.type in WRITES and requests.times_asked(name) > 1:
            together[name].append(request)
        elif (operation := request.operation) is not None:
            alone.append(operation)
    repeated = (
        operation
        for name, sendings in together.items()
        for operation in _repeated(sendings, effects.times(name), all_shown=all_shown)
    )
    skipped = {key for _, key in requests.unmodelled()}
    seen = (  # the reply to a resent cas has the result of its first copy, which may be in no trail
        replace(each, returned_at=None)
        if each.kind == "cas" and requests.may_be_resent(each.client, each.mid)
        else each
        for each in (*alone, *repeated)
    )
    return [each for each in (*_unseen(requests), *seen) if each.key not in skipped]


def _repeated(sendings: Sequence[Request], times: int, *, all_shown: bool) -> Iterator[Operation]:
    """Yield the operations for a retried put, which takes effect once, no later than its first `ok` (Raft §8).

    It may take effect again after leaving the deduplication window. If a client wrongly reuses one MID for different
    puts, the outcome of each is unknown.
    """
    by_content: defaultdict[tuple[str, ...], list[Request]] = defaultdict(list)
    for each in sendings:
        if each.answer not in DENIALS:
            by_content[each.asked.type, each.asked.key, each.asked.expected, each.asked.value].append(each)
    for same in by_content.values():
        sent = [operation for each in same if (operation := each.operation) is not None]
        first = min(sent, key=lambda each: math.inf if each.returned_at is None else each.returned_at)
        unknown = replace(first, invoked_at=min(each.invoked_at for each in sent), returned_at=None)
        count = max(times, 1) if all_shown else len(same)
        yield replace(unknown, returned_at=first.returned_at) if len(by_content) == 1 else unknown
        yield from [unknown] * (count - 1)


def _unseen(requests: Requests) -> Iterator[Operation]:
    """Yield a put operation for each write whose request is in no trail. It may take effect at any time in the run."""
    start = requests.began_at
    for write in requests.unasked:
        put = _begun_before(write.client, write.MID, write.key, write.value, start)
        yield as_cas(put, write.expected, result=None) if write.operation == "cas" else put
    for key in _keys_read(requests.all) & requests.brought.keys():
        yield from (_begun_before(NOBODY, BEFORE, key, value, start) for value in sorted(requests.brought[key]))


def _keys_read(requests: Iterable[Request]) -> set[str]:
    return {request.asked.key for request in requests if request.asked.type != "put"}


def _begun_before(client: str, mid: str, key: str, value: str, start: float) -> Operation:
    return Operation(client=client, mid=mid, kind="put", key=key, value=value, invoked_at=start, returned_at=None)
