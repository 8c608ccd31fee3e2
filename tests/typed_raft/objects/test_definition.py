"""Mistakes in a class are reported when it is defined."""

import textwrap
from dataclasses import dataclass

import pytest

import typed_raft
from typed_raft import Map, Replicated, command, query
from typed_raft.testing import LocalCluster


@pytest.mark.parametrize(
    ("body", "text"),
    [
        ("count = 0", "Wrong.count needs an annotation: 'count: int = ...'"),
        ("count: int", "Wrong.count needs a default"),
        ("count: int = 'a'", "The default of Wrong.count does not match"),
        ("rows: Map", "needs the types of its keys and values"),
        ("rows: Map[str, int] = {}", "remove its default"),
        ("rows: Map[float, int]", "A key of Wrong.rows must be"),
        ("rows: Map[str, Map[str, int]]", "a Map can only be a field of the class itself"),
        ("rows: list[range] = []", "because of the type range"),
        ("rows: list[int] | set[int] = []", "cannot be stored as JSON"),
        ("def __init__(self): ...", "must not define __init__"),
        ("@command\ndef open(self) -> None: ...", "would hide Replicated.open"),
        ("@command\nasync def f(self) -> None: ...", "not 'async def'"),
        ("@query\ndef f(self) -> int: yield 1", "must not yield"),
        ("@command\ndef f(self, a) -> None: ...", "annotation for its parameter 'a'"),
        ("@command\ndef f(self): ...", "needs a return annotation"),
        ("@command\ndef f(self, *a: int) -> None: ...", r"must not have \*args"),
        ("@command\ndef f(self, a: range) -> None: ...", "Argument 'a' of Wrong.f cannot be stored"),
        ("@query\n@staticmethod\ndef f() -> None: ...", "apply to ordinary methods"),
    ],
)
def test_mistake_in_a_replicated_class_is_reported_when_the_class_is_defined(body, text):
    with pytest.raises(TypeError, match=text):
        exec(f"class Wrong(Replicated):\n{textwrap.indent(body, '    ')}", dict(globals()))


class Early(Replicated):
    later: "Map[str, Later]"
    count: "int" = 1

    @command
    def add(self, value: "Later") -> int:
        self.later["a"] = value
        self.count += 1
        return self.count


class Derived(Early):
    count = 10

    @command
    def add(self, value: "Later") -> int:
        return super().add(value) + self.double

    @property
    def double(self):
        return 2 * self.count

    @query
    def size(self) -> int:
        return len(self.later)


@dataclass
class Later:
    inner: "Later | None" = None


def test_replicated_class_supports_forward_references_recursive_types_and_inheritance():
    derived = Derived.local()
    assert (Early.local().add(Later()), derived.add(Later(Later()))) == (2, 33)
    assert (derived.later["a"], derived.size()) == (Later(Later()), 1)


def test_unresolved_annotation_of_a_replicated_class_is_reported_at_first_use():
    class Wrong(Replicated):
        rows: "Map[str, Nowhere]"  # noqa: F821  # the test's subject

    with pytest.raises(TypeError, match="'Nowhere' is not defined"):
        Wrong.local()


def test_opening_a_replicated_object_the_wrong_way_raises_an_error_that_names_the_right_way():
    class Inner(Replicated):
        rows: Map[str, int]

    store = typed_raft.connect("127.0.0.1:1")
    with pytest.raises(TypeError, match=r"Early\.open"):
        Early()
    for wrong in "127.0.0.1:1", store.pipeline():
        with pytest.raises(TypeError, match="needs a client"):
            Early.open(wrong, "main")
    with pytest.raises(ValueError, match="without '/'"):
        Early.open(store, "a/b")
    with pytest.raises(ValueError, match="top level"):
        LocalCluster(objects=[Inner])
