"""A migration follows every cycle of a type and converts each record once, and a description stays small."""

import re
import sys
from collections import Counter
from dataclasses import dataclass
from types import ModuleType

import msgspec
import pytest

import typed_raft
from tests.sizes import sized
from tests.typed_raft.objects.local_objects import hashes
from tests.typed_raft.objects.seeded_families import Family, load, unordered
from tests.typed_raft.objects.workflows import nested, workflows
from typed_raft import Convert, Map, ObjectError, Replicated, command
from typed_raft.objects.replicated import schema_of
from typed_raft.objects.values import shapes

TO_MS = "Convert('flows.*.<Task>.wait', to_ms, affects=[])"


def follow(family):
    """Write with each version in turn. The last must read every record with each migration applied exactly once."""
    table, nodes = None, []
    for version in family.versions:
        table = version.define(typed_raft).local(data_of=table)
        for _ in range(2):
            nodes.append(version.draw())
            table.put(len(nodes) - 1, version.value(nodes[-1]))
        if family.random.random() < 0.3:
            table.migrate_object()
    for key, node in enumerate(nodes):
        assert unordered(table.get(key)) == unordered([version.value(node)]), (version.source, version.migrations)


def follow_at_each_depth(seed, **options):
    try:
        follow(Family(seed, **options))
    except TypeError as error:
        if "applies at every depth" not in str(error):
            raise
        follow(Family(seed, states_depths=True, **options))


@pytest.mark.sweep
@pytest.mark.parametrize(("unfolded_max", "seeds"), [(None, 800), (12, 200)], ids=["as released", "all folded"])
def test_generated_migrations_convert_each_record_exactly_once(unfolded_max, seeds, monkeypatch):
    """If a class is told that a migration misses a path, it follows the advice, and lists every path."""
    if unfolded_max:
        monkeypatch.setattr(shapes, "_UNFOLDED_MAX", unfolded_max)
    outcomes = Counter()
    for seed in range(count := sized(seeds, sample=50)):
        if not {"cycle", "migration"} <= Family(seed).traits:
            continue
        seen = False
        try:
            try:
                follow_at_each_depth(seed)
            except (TypeError, ObjectError) as error:
                if not (seen := re.search("but not in all that hold it|append a Rename|add Rename", str(error))):
                    raise
                follow_at_each_depth(seed, lists_all_paths=True)
        except Exception as error:
            error.add_note(f"seed {seed}")
            raise
        outcomes["advised" if seen else "at once"] += 1
    assert outcomes.total() >= 0.625 * count
    assert outcomes["at once"] > 5 * outcomes["advised"]


@pytest.mark.parametrize("kinds", [1, 3, 5, 20])
def test_one_path_converts_a_class_of_a_recursive_union_at_every_depth_and_in_timers(kinds):
    old, new, order = workflows(kinds), workflows(kinds, TO_MS), [*range(kinds), 0, kinds - 1]
    (project := old.Project.local()).put("a", nested(old, order, 2))
    project.put_later("b", nested(old, order, 3))
    (project := new.Project.local(data_of=project)).advance_time(1)
    for _ in range(2):
        assert (project.get("a"), project.get("b")) == (nested(new, order, 2000), nested(new, order, 3000))
        project.migrate_object()


@pytest.mark.parametrize("before", ["", f"{TO_MS}, "])
def test_conversion_that_takes_the_declared_recursive_class_is_refused(before):
    with pytest.raises(TypeError, match="takes K0, which contains itself"):
        workflows(1, f"{before}Convert('flows.*.<K0>', same, affects=[])")
    workflows(1, f"{before}Convert('flows.*.<K0>.times', to_ms, affects=[])")


FORMULAS = """
from dataclasses import dataclass

@dataclass
class Sum:
    cost: int
    parts: "list[Sum | Product]"

@dataclass
class Product:
    cost: int
    parts: "list[Sum | Product]"
"""


@pytest.fixture
def formulas(monkeypatch):
    modules = [ModuleType(name) for name in ("old_formulas", "new_formulas")]
    for each in modules:
        monkeypatch.setitem(sys.modules, each.__name__, each)
        exec(FORMULAS, vars(each))  # the copy of a class in a union needs the same name
    return modules


def test_conversion_of_the_inner_records_of_a_union_needs_one_for_the_outer_record(formulas):
    old, new = formulas

    def inner(part: old.Sum | old.Product) -> old.Sum | old.Product:
        return type(part)(part.cost * 100, [inner(each) for each in part.parts])

    def outer(root: old.Sum) -> old.Sum:
        return old.Sum(root.cost * 100, root.parts)

    class Sheet(Replicated):
        formulas: Map[str, new.Sum]

        @command
        def add(self) -> None:
            self.formulas["a"] = new.Sum(1, [new.Product(2, [new.Sum(3, [new.Sum(4, [])])])])

    steps = [Convert("formulas.*.parts.*", inner, affects=[])]
    with pytest.raises(TypeError, match=r"Append these:\n    Convert\('formulas\.\*', function, affects=\[\]\),\nLet"):

        class Refused(Sheet, migrations=steps): ...

    class Advised(Sheet, migrations=[*steps, Convert("formulas.*", outer, affects=[])]): ...

    (sheet := Sheet.local()).add()
    converted = new.Sum(100, [new.Product(200, [new.Sum(300, [new.Sum(400, [])])])])
    assert Advised.local(data_of=sheet).formulas["a"] == converted

    steps += Convert("formulas.*", outer, affects=[]), Convert("formulas.*.parts.*", inner, affects=[])
    with pytest.raises(TypeError, match="but not the outer ones"):

        class Again(Sheet, migrations=steps): ...

    def listed(parts: list[old.Sum | old.Product]) -> list[old.Sum | old.Product]:
        return [inner(each) for each in parts]

    steps = [Convert("formulas.*.parts", listed, affects=[])]
    with pytest.raises(TypeError, match="but not the outer ones"):

        class Listed(Sheet, migrations=steps): ...

    class ListedAndAdvised(Sheet, migrations=[*steps, Convert("formulas.*", outer, affects=[])]): ...

    assert ListedAndAdvised.local(data_of=sheet).formulas["a"] == converted


def test_conversion_of_one_class_of_a_union_keeps_its_tag(formulas):
    old, new = formulas

    def whole(part: old.Sum | old.Product) -> old.Sum | old.Product:
        return type(part)(part.cost * 100, [whole(each) for each in part.parts])

    def keep_sum(part: old.Sum) -> old.Sum:
        return part

    def keep_product(part: old.Product) -> old.Product:
        return part

    class Sheet(Replicated):
        formulas: Map[str, new.Sum | new.Product]

        @command
        def add(self) -> None:
            self.formulas["a"] = new.Sum(1, [new.Product(2, [new.Sum(3, [])])])

    steps = [
        Convert("formulas.*", whole, affects=[]),
        Convert("formulas.*.<Product>.parts.*.<Sum>", keep_sum, affects=[]),  # the two lines that the error prints
        Convert("formulas.*.<Sum>.parts.*.<Product>", keep_product, affects=[]),
    ]

    class Advised(Sheet, migrations=steps): ...

    (sheet := Sheet.local()).add()
    assert Advised.local(data_of=sheet).formulas["a"] == new.Sum(100, [new.Product(200, [new.Sum(300, [])])])


def test_migration_of_a_class_that_joined_the_union_later_does_not_limit_that_of_another():
    times = "Convert('flows.*.<K{}>.times', to_ms, affects=[])"
    old, new = workflows(2), workflows(3, f"{times.format(1)}, {times.format(2)}")
    (project := old.Project.local()).put("a", old.K0(0, [old.K1(1, [old.K0(0, [old.K1(1, [])])])]))
    converted = new.K0(0, [new.K1(1000, [new.K0(0, [new.K1(1000, [])])])])
    assert new.Project.local(data_of=project).get("a") == converted


def test_twenty_kinds_have_a_small_description():
    module = workflows(20)
    (project := module.Project.local()).put("a", module.Task(1))
    assert len(hashes(project)[""]["$schema"]) < 50_000
    assert len(msgspec.json.encode(schema_of(module.Project).stated("put").version)) < 50_000


CHAPTERS = """from __future__ import annotations
from dataclasses import dataclass
from typed_raft import *
@dataclass
class Note:
    size: int
    chapters: list[Chapter]
@dataclass
class Chapter:
    notes: list[list[Note]]
    {}
def count(note: dict[str, object] | None) -> int: return 1
def double(size: int) -> int: return 2 * size
class Book(Replicated, migrations=[{}]):
    chapters: Map[int, Chapter]
    @command
    def put(self, chapter: Chapter) -> None: self.chapters[1] = chapter
"""


@pytest.mark.parametrize(
    ("step", "field"), [("Remove('chapters.*.top')", ""), ("Convert('chapters.*.top', count)", "top: int = 1")]
)
def test_folded_class_is_still_migrated_after_the_field_with_its_description_has_gone(step, field, monkeypatch):
    monkeypatch.setattr(shapes, "_UNFOLDED_MAX", 1)

    def chapter(module, size):
        return module.Chapter([[module.Note(size, [module.Chapter([[module.Note(size, [])]])])]])

    old = load(CHAPTERS.format("top: Note | None = None", ""))
    (first := chapter(old, 1)).top = old.Note(1, [])
    first.notes[0][0].chapters[0].top = old.Note(1, [])
    (book := old.Book.local()).put(first)
    new = load(CHAPTERS.format(field, f"{step}, Convert('chapters.*.notes.*.*.size', double)"))
    assert new.Book.local(data_of=book).chapters[1] == chapter(new, 2)
    retyped = load(CHAPTERS.replace("size: int\n", "size: float\n").format(field, step))
    with pytest.raises(ObjectError, match="size was stored as int and is now float"):
        retyped.Book.local(data_of=book).chapters[1]


def test_change_of_a_nested_class_without_a_migration_is_refused_in_a_folded_type():
    old, new = workflows(5), workflows(5, task="pause: int = 0")
    (project := old.Project.local()).put("a", nested(old, [4, 2], 1))
    with pytest.raises(ObjectError, match=r"flows\.\*\.<Task>\.wait is stored but no longer declared"):
        new.Project.local(data_of=project).get("a")


def test_caller_of_another_version_is_checked_at_every_depth_of_a_folded_type(monkeypatch):
    monkeypatch.setattr(shapes, "_UNFOLDED_MAX", 100)
    old, new = workflows(5), workflows(5, first="steps: list[Step]\n    note: str = ''")
    leader = old.Project.local()
    caller = new.Project.open(leader._replicated_access.connection.store, "local")
    caller.put("a", nested(new, [1, 2, 3], 1))
    caller.put_later("b", nested(new, [4], 1))
    assert caller.get("a") == nested(new, [1, 2, 3], 1)
    with pytest.raises(ObjectError, match=r"K0\.note|<K0>\.note"):
        caller.put("a", nested(new, [1, 2, 0], 1))


@dataclass
class Address:
    zip: int
    former: "Address | None" = None


@dataclass
class Order:
    billing: Address
    shipping: Address


def test_migration_keeps_to_its_own_place_of_a_class_and_needs_one_for_the_other():
    def keep(n: int) -> int:
        return n

    def double(n: int) -> int:
        return 2 * n

    class Shop(Replicated):
        orders: Map[int, Order]

        @command
        def add(self) -> None:
            self.orders[1] = Order(Address(1, Address(1)), Address(1, Address(1)))

    billing, shipping = (Convert(f"orders.*.{each}.zip", double, affects=[]) for each in ("billing", "shipping"))
    with pytest.raises(TypeError, match=r"Convert\('orders\.\*\.shipping\.zip', double, affects=\[\]\)"):

        class Refused(Shop, migrations=[billing]): ...

    class One(Shop, migrations=[billing, Convert("orders.*.shipping.zip", keep, affects=[])]): ...

    class Both(Shop, migrations=[billing, shipping]): ...

    (shop := Shop.local()).add()
    assert One.local(data_of=shop).orders[1] == Order(Address(2, Address(2)), Address(1, Address(1)))
    assert Both.local(data_of=shop).orders[1] == Order(Address(2, Address(2)), Address(2, Address(2)))


def test_timer_with_a_tree_of_five_kinds_stores_a_small_description():
    module = workflows(5)
    (project := module.Project.local()).put_later("a", module.Task(1))
    assert sum(map(len, hashes(project)["$timers"].values())) < 5000
