"""The linearizability check for histories that have compare-and-set besides get and put."""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import asdict, dataclass
from typing import Final

from linearizability.check import Violation, check, relative_to
from linearizability.model_check import Undecided, judge
from linearizability.register_search import INITIAL_VALUE, Operation
from linearizability.requests import Action, Request, Values

_STEPS_MAX: Final = 300_000


@dataclass(frozen=True, slots=True, kw_only=True)
class CasOperation(Operation):
    """A write of `value` if the key holds `expected`. Its `kind` is `cas`, and `result` is True if it has written."""

    expected: str
    result: bool | None


def as_cas(put: Operation, expected: str, *, result: bool | None) -> CasOperation:
    """Return a put as the compare-and-set that expects `expected`."""
    return CasOperation(**asdict(put) | {"kind": "cas"}, expected=expected, result=result)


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
