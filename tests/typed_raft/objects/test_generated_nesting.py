"""Generated commands that call commands which raise. The model is a plain class that skips the commands that raise."""

import copy
import inspect
from collections import deque
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any
from unittest.mock import patch

import attrs
import msgspec
import pydantic
import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from sortedcontainers import SortedDict

from tests.sizes import sized
from tests.typed_raft.objects.forms import FORMS, load
from typed_raft import Map, Replicated, SortedMap, Timer, command
from typed_raft.objects.execution import savepoints

pytestmark = pytest.mark.sweep


class FailureError(Exception):
    pass


class Part(msgspec.Struct):
    size: int = 0


@attrs.define
class Label:
    tags: set[int] = attrs.Factory(set)


class Note(pydantic.BaseModel, extra="allow", validate_assignment=True):
    count: int = 0
    recent: deque[int] = deque()


@dataclass
class Row:
    number: int
    parts: list[Part] = field(default_factory=lambda: [Part()])
    counts: dict[int, int] = field(default_factory=dict)
    label: Label = field(default_factory=Label)
    note: Note = field(default_factory=Note)


def change(row, how, n):
    match how:
        case 0:
            row.number += n + 1
        case 1:
            row.parts.insert(0, Part(n))
        case 2:
            row.parts[-1].size += 1
        case 3:
            row.counts[n] = row.counts.pop(n, 0) + 1
        case 4:
            row.label.tags ^= {n}
        case 5:
            row.note.count = n
        case 6:
            row.note.recent.appendleft(n)
        case 7:
            setattr(row.note, f"extra{n}", n)


def step(self, name, where, key, how, held):  # noqa: C901, PLR0912  # one case for each kind of change
    rows = self.ordered if where else self.rows
    match name:
        case "put":
            rows[key] = Row(how)
        case "delete" if key in rows:
            del rows[key]
        case "clear":
            rows.clear()
        case "move" if key in rows:
            self.queue.append(rows.pop(key))
        case "change" if key in rows:
            change(rows[key], how, key)
        case "change_queued" if self.queue:
            change(self.queue[key % len(self.queue)], how, key)
        case "dequeue" if self.queue:
            rows[key] = self.queue.pop(0)
        case "replace_queue":
            self.queue = self.queue[::-1]
        case "hold":
            held.extend([rows[key]] if key in rows else self.queue[:1])
        case "change_held" if held:
            change(held[key % len(held)], how, key)
        case "count":
            self.total += 1
        case "schedule":
            self.timers.append(self.call_later(1 + key, self.ring, how))
        case "cancel" if self.timers:
            self.total += 10 * self.cancel_timer(self.timers[key % len(self.timers)])


def contents(self):
    rows = sorted(self.rows.items()), list(self.ordered.items()), self.queue
    notes = [sorted(row.note.model_fields_set) for _, row in rows[0]]
    return repr((rows, notes, len(self.rows), len(self.ordered), list(self.ordered.irange(1, 2)), self.total))


def stored(self, held, is_passed):
    """Return the held rows that are still part of the object. A rollback leaves the others alone."""
    rows = (*self.rows.values(), *self.ordered.values(), *self.queue) if held and is_passed else ()
    return [each for each in held if any(each is row for row in rows)]


def fails(program):
    return any(name in {"raise", "destroy"} or (name == "call" and fails(rest[0])) for name, *rest in program)


class Depot(Replicated):
    rows: Map[int, Row]
    ordered: SortedMap[int, Row]
    queue: list[Row] = []  # noqa: RUF012  # every object gets a copy
    total: int = 0
    timers: list[Timer] = []  # noqa: RUF012

    @command
    def ring(self, number: int) -> None: ...

    @command
    def run(self, program: Any, held: list[Row]) -> list[str]:
        seen = []
        for name, *rest in program:
            if name in {"call", "try"}:
                seen += (self.run if name == "call" else self.attempt)(rest[0], stored(self, held, rest[1]))
            elif name == "look":
                seen.append(contents(self) + repr(self.pending()))
            elif name in {"raise", "destroy"}:
                if name == "destroy":
                    self.delete_object()
                raise FailureError
            else:
                step(self, name, *rest, held)
        return seen

    def attempt(self, program, held):
        with suppress(FailureError):
            return self.run(program, held)
        return []

    def pending(self):
        return [each.arguments["number"] for each in self.list_timers(limit=1000)]


class PlainDepot:
    def __init__(self):
        self.rows, self.ordered, self.queue, self.total, self.timers, self.due = {}, SortedDict(), [], 0, [], {}

    def ring(self, number): ...

    def call_later(self, delay, _method, number):
        self.due[len(self.timers)] = delay, len(self.timers), number
        return len(self.timers)

    def cancel_timer(self, timer):
        return self.due.pop(timer, None) is not None

    def pending(self):
        return [number for *_, number in sorted(self.due.values())]

    def run(self, program, held):
        seen = []
        for name, *rest in [] if fails(program) else program:
            if name in {"call", "try"}:
                seen += self.run(rest[0], stored(self, held, rest[1]))
            elif name == "look":
                seen.append(contents(self) + repr(self.pending()))
            else:
                step(self, name, *rest, held)
        return seen


_NAMES = "put put delete clear move change change change_queued dequeue replace_queue hold hold change_held change_held"
_STEPS = st.tuples(
    st.sampled_from([*_NAMES.split(), "count", "schedule", "cancel", "look"]),
    st.booleans(),
    st.integers(0, 2),
    st.integers(0, 7),
).map(list)


def programs(depth):
    if not depth:
        return st.lists(_STEPS, min_size=1, max_size=5)
    inner = st.builds(list.__add__, programs(depth - 1), st.sampled_from([[["raise"]], [], [["raise"]], [["destroy"]]]))
    nested = st.tuples(st.sampled_from(["try", "try", "try", "call"]), inner, st.booleans()).map(list)
    return st.lists(_STEPS | nested, min_size=1, max_size=6)


_FILL = [["put", where, key, 0] for where in (False, True) for key in (0, 1, 2)] + [["move", False, 2, 0]]


@pytest.fixture(scope="module")
def forms(tmp_path_factory):
    return [load(inspect.getsource(Depot), form, tmp_path_factory.mktemp("form"), **globals()).Depot for form in FORMS]


@settings(max_examples=sized(150), deadline=None, suppress_health_check=list(HealthCheck))
@given(st.lists(programs(2), min_size=1, max_size=3), st.sampled_from([0, 50, 10**6]))
def test_nested_command_that_raises_has_changed_nothing_in_any_form(forms, calls, eager_size):
    with patch.multiple(savepoints, _EAGER_SIZE=eager_size):
        for cls in forms:
            compare(cls.local(), PlainDepot(), calls)


def compare(depot, plain, calls):
    for program in _FILL, *calls:
        if fails(program):
            with pytest.raises(FailureError):
                depot.run(program, [])
        else:
            assert depot.run(program, []) == plain.run(copy.deepcopy(program), [])
        assert (contents(depot), depot.pending()) == (contents(plain), plain.pending())


@settings(max_examples=sized(50), deadline=None, suppress_health_check=list(HealthCheck))
@given(st.lists(_STEPS, min_size=1, max_size=8), st.booleans())
def test_call_whose_only_changes_were_undone_writes_nothing(steps, is_filled):
    depot = Depot.local()
    depot.run(_FILL * is_filled, [])
    hashes = depot._replicated_access.connection.store.hashes
    before = copy.deepcopy(hashes)
    depot.run([["try", [*steps, ["raise"]], False]], [])
    assert hashes == before
