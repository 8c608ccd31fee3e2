"""The linearizability check for histories of gets and puts, with one register per key.

A history is linearizable when every operation can be assigned an instant between its invocation and its return, such
that a single register that executes the operations at these instants gives the same replies (Herlihy & Wing 1990). That
holds exactly when it holds for each key, so keys are checked separately.
"""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace

from linearizability.minimize import needed, shown
from linearizability.register_search import INITIAL_VALUE, Operation, dead_end, has_linearization

__all__ = ["Operation", "Violation", "check"]

_SHOWN_OPERATIONS = 8
_FEW_OPERATIONS = 64
"""The initial number of operations before a search's dead end that are examined for a counterexample."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Violation:
    """A minimal counterexample to the linearizability of a register history.

    `operations`, all on `key` and in invocation order, are not linearizable by themselves. They become linearizable if
    any one read is removed, or all writes and reads of any one value. `explanation` describes the violation in one
    sentence.
    """

    key: str
    operations: tuple[Operation, ...]
    explanation: str


def check(history: Iterable[Operation], *, zero_s: float = 0.0) -> Violation | None:
    """Return a violation if `history` is not linearizable, otherwise None. Every key initially holds "".

    A put with an unknown outcome may take effect at any time after its invocation, or never; a get with an unknown
    outcome is ignored. An operation that returns at the instant when another is invoked is concurrent with it. The
    violation concerns the first failing key in `history`, and its earliest inconsistent reply. Its times are relative
    to `zero_s`.
    """
    by_key: defaultdict[str, list[Operation]] = defaultdict(list)
    for operation in history:
        if operation.kind == "cas":
            raise ValueError("a history with a cas needs `check_with_cas`")
        if operation.kind == "put" or operation.returned_at is not None:
            by_key[operation.key].append(operation)
    for operations in by_key.values():
        if (reached_at := dead_end(operations)) is not None:
            return _violation(_minimize(operations, reached_at), zero_s)
    return None


def _violation(core: Iterable[Operation], zero_s: float) -> Violation:
    core = [relative_to(zero_s, each) for each in sorted(core, key=lambda each: each.invoked_at)]
    return Violation(key=core[0].key, operations=tuple(core), explanation=_explanation(core))


def relative_to(zero_s: float, operation: Operation) -> Operation:
    """Return the operation with its times relative to `zero_s`."""
    returned_at = None if operation.returned_at is None else operation.returned_at - zero_s
    return replace(operation, invoked_at=operation.invoked_at - zero_s, returned_at=returned_at)


def _minimize(operations: Sequence[Operation], reached_at: float | None) -> Sequence[Operation]:
    """Reduce a failing history to a minimal subset that is still not linearizable.

    Only the prefix up to the first inconsistent reply is kept, because every prefix of a linearizable history is
    linearizable. Then reads, and all operations on one value, are removed where possible: neither removal can make a
    linearizable history fail.
    """
    begun: list[Operation] = []
    while reached_at is not None:
        few = _failing_subset(operations, reached_at)
        instant = _first_failure(few)
        begun = [each for each in _answered_by(instant, few) if each.invoked_at <= instant]
        operations = _answered_before(instant, operations)
        reached_at = dead_end(operations)

    def of_values(values: Iterable[str]) -> list[Operation]:
        wanted = set(values)
        return [each for each in begun if each.value in wanted]

    values = needed(list(dict.fromkeys(each.value for each in begun)), lambda some: _fails(of_values(some)))
    kept = of_values(values)
    writes = [each for each in kept if each.kind == "put"]
    reads = [each for each in kept if each.kind == "get"]
    return writes + needed(reads, lambda some: _fails(writes + some))


def _failing_subset(operations: Sequence[Operation], reached_at: float) -> Sequence[Operation]:
    """Find a small failing subset: all operations on the values that were used shortly before `reached_at`."""
    by_value: defaultdict[str, list[Operation]] = defaultdict(list)
    for each in operations:
        by_value[each.value].append(each)
    begun = sorted((each for each in operations if each.invoked_at <= reached_at), key=lambda each: each.invoked_at)
    size = _FEW_OPERATIONS
    while size < len(begun):
        few = [each for value in dict.fromkeys(each.value for each in begun[-size:]) for each in by_value[value]]
        if _fails(few):
            return few
        size *= 4
    return operations


def _fails(operations: Sequence[Operation]) -> bool:
    return not has_linearization(operations)


def _first_failure(operations: Sequence[Operation]) -> float:
    """Return the time in seconds at which the history stops being linearizable; it is always the return of a read."""
    instants = sorted({at for each in operations if each.kind == "get" and (at := each.returned_at) is not None})
    return instants[bisect_left(instants, True, key=lambda at: _fails(_answered_by(at, operations)))]


def _answered_by(instant: float, operations: Iterable[Operation]) -> list[Operation]:
    """Remove the reads that returned after `instant`.

    Later writes can stay: they can always be ordered after all remaining reads, so they add no constraint.
    """
    return [
        each
        for each in operations
        if each.kind == "put" or (each.returned_at is not None and each.returned_at <= instant)
    ]


def _answered_before(instant: float, operations: Iterable[Operation]) -> list[Operation]:
    """Remove the reads that returned at or after `instant`."""
    return [each for each in _answered_by(instant, operations) if each.kind == "put" or each.returned_at != instant]


def _explanation(core: Sequence[Operation]) -> str:
    """Describe the inconsistent reply and the operations that it conflicts with; `core` is in invocation order."""
    culprit = max((each for each in core if each.kind == "get"), key=lambda each: each.returned_at or 0.0)
    answer = f"key {shown(culprit.key)}: {_describe(culprit)}"
    if culprit.value != INITIAL_VALUE and not any(each.kind == "put" and each.value == culprit.value for each in core):
        return f"{answer}, but no write of that value had started, except rejected ones"
    others = [_describe(each) for each in core if each is not culprit]
    if len(others) > _SHOWN_OPERATIONS:
        others[_SHOWN_OPERATIONS:] = [f"{len(others) - _SHOWN_OPERATIONS} more operations"]
    return f"{answer}, which is not linearizable together with " + "; ".join(others)


def _describe(operation: Operation) -> str:
    verb = "answered" if operation.kind == "get" else "writing"
    end = "with unknown outcome" if operation.returned_at is None else f"to {operation.returned_at:.6f} s"
    return (
        f"{operation.kind} {operation.mid} of client {operation.client} {verb} {shown(operation.value)} "
        f"({operation.invoked_at:.6f} s {end})"
    )
