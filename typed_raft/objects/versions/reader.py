"""The one way to read JSON that another version of a class has written: in a field, a timer or an argument."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import NamedTuple

from typed_raft.objects.values.graphs import Graph, Shape
from typed_raft.objects.values.json_types import JsonType
from typed_raft.objects.values.retagging import (
    Retag,
    has_unions,
    lost_class,
    mistaken_class,
    named,
    retagged,
    single_classes,
    unnamed,
)
from typed_raft.objects.values.tagged import TagConflict, tag_conflicts
from typed_raft.objects.versions.changes import Change


class Reading(NamedTuple):
    """The changes that values of one version still need, or why they cannot be read."""

    changes: Sequence[Change] = ()
    problem: str = ""
    tag_conflicts: Sequence[TagConflict] = ()
    """The problems that only some of the values may have."""
    retags: Sequence[Retag] = ()
    """The changes after the migrations."""


class Reader(NamedTuple):
    """The declared type of the field or parameter `name`, with all its `changes`."""

    name: str
    graph: Graph
    types: Sequence[tuple[str, JsonType]]
    changes: Sequence[Change]
    history: Collection[Shape] = ()
    """The shapes that it is known to have had."""

    def plan(
        self, shape: Shape, classes: Mapping[str, str], since: int = 0, *, is_retyped: bool = False
    ) -> tuple[Reading, Shape]:
        """Follow values through the changes above number `since`, and return their shape afterwards.

        `classes` has their `single_classes`. `is_retyped` says that they have replaced values of another type. If a
        change does not fit them, the reading has only a `problem`.
        """
        shape, changes, waiting = named(shape, classes), list[Change](), list[Retag]()
        due: Iterable[Change] = (each for each in self.changes if each.number > since)
        for change in (each for listed in due for each in listed.in_unions(shape)):  # with the shape at its turn
            shape = change.spelled_in(shape, self.graph, self.changes)
            mistaken = ""
            if shape != unnamed(shape):
                members = (each for union in change.named_unions for each in self.graph.classes(union))
                retags, shape = retagged(shape, {*change.expected_paths, *members}, {})
                waiting += retags
                mistaken = mistaken_class(shape, Graph(change.taken), self.name).partition(": add")[0]
            if change.misses_untagged(shape):
                remedy = "use a Convert of the whole record instead"
                return Reading(problem=f"{change.migration} may miss values from before the union: {remedy}"), shape
            mismatch = change.mismatch(shape)
            misfit = "" if not mismatch or change.is_needless(shape, is_retyped=is_retyped) else mismatch
            if misfit := misfit or mistaken:
                remedy = "let the function take the stored type too"
                return Reading(problem=f"the parameter of {change.migration} does not fit ({misfit}): {remedy}"), shape
            if (
                mismatch and is_retyped
            ):  # the class had its new type before it had the migration, and wrote these values
                continue
            only_checks = not is_retyped and bool(mismatch or change.takes_none_of(shape))
            planned = change.for_shape(shape, self.changes, self.graph.shape)
            changes.append(planned._replace(only_checks=only_checks, retags=waiting))
            waiting = []
            shape = shape if mismatch else named(planned.reshape(shape), change.returned_classes(self.types))
        if not (classes or waiting or has_unions(shape, self.graph.shape)):
            return Reading(changes), unnamed(shape)
        retags, shape = retagged(shape, self.graph.shape, single_classes(self.types))
        problem = lost_class(shape, self.types, self.history) or mistaken_class(shape, self.graph, self.name)
        conflicts = tag_conflicts(shape := unnamed(shape), self.graph, self.types, self.name)
        return Reading(changes, problem, conflicts, waiting + retags), shape
