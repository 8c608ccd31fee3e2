"""A value is stored up to the stated depth, and can then be read in every way, however full the stack is."""

import inspect
import sys
import threading
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any

import pydantic
import pytest

from tests.typed_raft.objects.local_objects import holder_of
from typed_raft import Convert, Map, Replicated, command, query
from typed_raft.objects.values.depth import check_depth, make_room, room

LIMIT = sys.getrecursionlimit()


@dataclass
class Plain:
    n: int
    below: list["Plain"] = field(default_factory=list)


@dataclass
class Dated:
    n: int
    below: list["Dated"] = field(default_factory=list)
    at: datetime = datetime(2030, 1, 1, tzinfo=UTC)


@dataclass
class End:
    pass


@dataclass
class Linked:
    n: int
    below: "Linked | End | None" = None


class Model(pydantic.BaseModel):
    n: pydantic.PositiveInt
    below: list["Model"] = []


def chain(cls, levels):
    """Return a value whose JSON has that many levels, or one more."""
    value = None
    for _ in range(levels if cls is Linked else (levels + 1) // 2):
        value = cls(n=1, below=value if cls is Linked else [value] * (value is not None))
    return value


def numbers(value):
    found = []
    while value:
        found.append(value.n)
        value = next(iter(value.below), None) if isinstance(value.below, list) else value.below
    return found


def with_full_stack(function):
    def descend(frames):
        return descend(frames - 1) if frames else function()

    return descend(LIMIT - len(inspect.stack(0)) - 60)


def double(n: int) -> int:
    return 2 * n


@pytest.mark.parametrize("cls", [Plain, Dated, Linked, Model])
def test_deepest_value_is_read_changed_and_migrated_and_a_deeper_one_is_refused(cls):
    class Forum(Replicated):
        threads: Map[str, cls]

        @command
        def put(self, thread: cls) -> None:
            self.threads["a"] = thread

        @command
        def vote(self, *, fails: bool = False) -> None:
            self.threads["a"].n += 1
            if fails:
                raise ValueError

        @command
        def vote_once(self) -> None:
            with pytest.raises(ValueError):  # noqa: PT011  # it has no text
                self.vote(fails=True)
            self.vote()

        @query
        def get(self) -> cls:
            return self.threads["a"]

        def first(self):
            return self.threads["a"].n

    class Converted(Forum, migrations=[Convert("threads.*.n", double, affects=[])]): ...

    forum, count = Forum.local(), len(numbers(deepest := chain(cls, LIMIT)))
    with_full_stack(lambda: forum.put(deepest))
    with pytest.raises(TypeError, match=rf"Forum\.threads cannot be stored: .* the limit is {LIMIT:,}\. Keep"):
        forum.put(chain(cls, LIMIT + 1))
    watch = forum.get.watch()
    assert numbers(next(watch)) == count * [1]
    with_full_stack(forum.vote_once)
    for read in forum.get, lambda: dict(forum.threads)["a"], lambda: next(watch):
        assert numbers(with_full_stack(read)) == [2] + (count - 1) * [1]
    assert forum.first() == 2
    assert (converted := Converted.local(data_of=forum)).migrate_object() == 1
    assert numbers(converted.get()) == [4] + (count - 1) * [2]
    assert sys.getrecursionlimit() == LIMIT


def test_far_too_deep_or_circular_value_is_refused_and_stores_nothing():
    holder, inside = holder_of(Any)
    deep, circular = [], []
    circular.append(circular)
    for _ in range(20 * LIMIT):
        deep = [deep]
    for value in deep, circular:
        with pytest.raises(TypeError, match=r"Holder\.rows cannot be stored"):
            inside(lambda self, value=value: self.rows.update({1: value}))
    assert len(holder.rows) == 0


def test_recursion_limit_stays_as_it_is_for_a_shallow_circular_or_far_too_deep_value(monkeypatch):
    """Other threads depend on it."""
    holder, inside = holder_of(Any)
    limits, circular, wide = [], [], [{"text": 50 * "[", "parts": [[], {}]}] * 500
    circular.append(circular)
    monkeypatch.setattr(sys, "setrecursionlimit", limits.append)
    inside(lambda self: self.rows.update({1: wide}))
    assert holder.rows[1] == wide
    for value, problem in (circular, "as JSON"), (chain(Linked, 3 * LIMIT), "the limit is"):
        with pytest.raises(TypeError, match=problem):
            inside(lambda self, value=value: self.rows.update({2: value}))
    assert limits == []


def test_room_of_one_thread_outlasts_that_of_another():
    entered, may_leave = threading.Event(), threading.Event()

    def other():
        with room(is_needed=True):
            make_room(50)
            entered.set()
            may_leave.wait()

    (thread := threading.Thread(target=other, daemon=True)).start()
    entered.wait()
    with room(is_needed=True):
        make_room(LIMIT)
        raised = sys.getrecursionlimit()
        may_leave.set()
        thread.join()
        assert sys.getrecursionlimit() == raised > LIMIT
    assert sys.getrecursionlimit() == LIMIT


def test_brackets_in_strings_and_siblings_do_not_count():
    check_depth(b'["%s\\"%s",%s[]]' % (3000 * b"[", 3000 * b"{", 3000 * b"[],"), "It")
    with pytest.raises(TypeError, match="it has 3,001 records"):
        check_depth(b'["%s\\\\",%s%s]' % (3000 * b"]", 3000 * b"[", 3000 * b"]"), "It")
