"""The linearizability check for histories that have compare-and-set besides get and put."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import asdict, dataclass, replace
from typing import Final

from linearizability.check import Violation, check, relative_to
from linearizability.model_check import Undecided, judge
from linearizability.register_search import INITIAL_VALUE, Operation
from linearizability.requests import Action, Request, Values
from linearizability.search import Search

_STEPS_MAX: Final = 300_000


@dataclass(frozen=True, slots=True, kw_only=True)
class CasOperation(Operation):
    """A write of `value` if the key holds `expected`. Its `kind` is `cas`, and `result` is True if it has written."""

    expected: str
    result: bool | None


def as_cas(put: Operation, expected: str, *, result: bool | None) -> CasOperation:
    """Return a put as the compare-and-set that expects `expected`."""
    return CasOperation(**asdict(replace(put, kind="cas")), expected=expected, result=result)


def check_with_cas(history: Iterable[Operation], *, zero_s: float = 0.0) -> Violation | Undecided | None:
    """Check a history as `check` does. A key that has a cas needs the general search, which may stay undecided."""
    operations = list(history)
    keys = {each.key for each in operations if each.kind == "cas"}
    if violation := check((each for each in operations if each.key not in keys), zero_s=zero_s):
        return violation
    by_key: defaultdict[str, list[Operation]] = defaultdict(list)
    for each in operations:
        if each.key in keys:
            by_key[each.key].append(each)
    undecided = None
    for some in by_key.values():
        found = _check_key(some, zero_s)
        if isinstance(found, Violation):
            return found
        undecided = undecided or found
    return undecided


def _check_key(operations: Sequence[Operation], zero_s: float) -> Violation | Undecided | None:
    steps_max = _STEPS_MAX + 10 * len(operations)
    if _ReadersFirst(operations).finds_an_order(steps_max):
        return None
    found = judge(map(_request, operations), model=_Register(operations), steps_max=steps_max, zero_s=zero_s)
    if found is None or isinstance(found, Undecided):
        return found
    named = {each.client for each in found.requests}
    core = sorted((each for each in operations if _name(each) in named), key=lambda each: each.invoked_at)
    relative = tuple(relative_to(zero_s, each) for each in core)
    return Violation(key=core[0].key, operations=relative, explanation=found.explanation)


def _name(operation: Operation) -> str:
    return f"{operation.client} (MID {operation.mid})"


def _request(operation: Operation) -> Request:
    arguments: tuple[str, ...]
    reply: str | bool | None
    if isinstance(operation, CasOperation):
        arguments, reply = (operation.expected, operation.value), operation.result
    else:
        arguments, reply = ((), operation.value) if operation.kind == "get" else ((operation.value,), "ok")
    return Request(
        client=_name(operation),
        asked=(operation.kind, operation.key, *arguments),
        answered=reply,
        invoked_at=operation.invoked_at,
        returned_at=operation.returned_at,
    )


class _Register:
    """The model of one key. All values that no request reads or expects count as None, which keeps the search small."""

    initial: Final = INITIAL_VALUE

    def __init__(self, operations: Sequence[Operation]) -> None:
        reads = (each for each in operations if each.kind != "put")
        self._observed: Final = {each.expected if isinstance(each, CasOperation) else each.value for each in reads}

    def action(self, request: Request) -> Action:
        kind, key, *arguments = map(str, request.asked)
        reply, is_known = request.answered, request.returned_at is not None
        if kind == "get":
            return Action(keys=(key,), step=lambda values: values if values[0] == reply else None, only_reads=True)
        written = (arguments[-1] if arguments[-1] in self._observed else None,)
        if kind == "put":
            return Action(keys=(key,), step=lambda _: written, is_by_key=True, same_as=written)

        def step(values: Values) -> Values | None:
            is_expected = values[0] == arguments[0]
            if is_known and reply is not is_expected:
                return None
            return written if is_expected else values

        same_as = (arguments[0], written, is_known, reply)
        return Action(keys=(key,), step=step, only_reads=is_known and reply is not True, same_as=same_as)


class _ReadersFirst:
    """A stricter model of one key, in which no value is overwritten before all its readers have seen it.

    An order that it accepts is a linearization. If no value is written twice, the search notices a wrong choice at
    once, even among many concurrent writes. The state is the value and the number of its remaining readers.
    """

    def __init__(self, operations: Sequence[Operation]) -> None:
        self._register: Final = _Register(operations)
        self._operations: Final = [each for each in operations if each.kind != "get" or each.returned_at is not None]
        swaps = [each for each in operations if isinstance(each, CasOperation)]
        self._seen: Final = {each: each.value for each in self._operations if each.kind == "get"}
        """The value that each reader has seen. A reader is a get, or a cas that has written."""
        self._seen.update((each, each.expected) for each in swaps if each.returned_at is not None and each.result)
        unanswered = {each.value: each for each in swaps if each.returned_at is None}
        values = list(self._seen.values())
        while values:  # a cas without a reply has written if its value has a reader
            if swap := unanswered.pop(values.pop(), None):
                self._seen[swap] = swap.expected
                values.append(swap.expected)
        self._readers: Final = Counter(self._seen.values())

    def finds_an_order(self, steps_max: int) -> bool:
        """Return True if the history is linearizable under this model. False proves nothing."""
        search = Search([*map(self._call, self._operations)], (INITIAL_VALUE, self._readers[INITIAL_VALUE]))
        return search.finds_an_order(steps_max) is True

    def _call(self, operation: Operation) -> tuple[Request, Action]:
        request, is_reader = _request(operation), operation in self._seen
        action = self._register.action(request)

        def step(values: Values) -> Values | None:
            ((value, readers),) = values
            if (after := action.step((value,))) is None:
                return None
            if after[0] == value:
                return ((value, readers - (operation.kind == "get")),)
            return None if readers > is_reader else ((after[0], self._readers[after[0]]),)

        return request, Action(keys=action.keys, step=step, only_reads=action.only_reads, same_as=action.same_as)
