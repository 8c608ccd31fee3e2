"""Changes of a class: what needs no migration, what is refused, and each migration, in memory."""

import json
import textwrap
from collections import Counter
from dataclasses import dataclass, field, replace
from decimal import Decimal
from enum import Enum
from uuid import UUID, uuid4

import pytest

from protocol.objects import Read
from tests.typed_raft.objects.local_objects import forget_classes, hashes
from typed_raft import Convert, Map, ObjectError, Remove, Rename, Replicated, ToMap, command
from typed_raft.objects.caller import handles
from typed_raft.objects.execution import migrating

SCOPE = Enum, UUID, uuid4, field, replace, Convert, Map, Remove, Rename, Replicated, ToMap, command
"""The names that only the source texts below use."""
CLASS = """
class Shop(Replicated, migrations=[{migrations}], version={number}):
{fields}
    @command
    def do(self, code: str) -> None:
        exec(code, globals() | {{"self": self}})
"""
calls = Counter()


def cents(euros: Decimal) -> int:
    calls[euros] += 1
    return int(euros * 100)


def length(old: str) -> int:
    return len(old)


def decoded(old: bytes) -> str:
    return old.decode()


def version(fields, migrations="", *, row=None, of=None, frozen=False, number=0):
    """Return a local object of a class with these fields, which shares its data with the object `of`."""
    source = CLASS.format(
        fields=textwrap.indent(fields.replace("; ", "\n"), "    "), migrations=migrations, number=number
    )
    if row:
        source = f"@dataclass(frozen={frozen})\nclass Row: {row}\n{source}"
    exec(source, names := dict(globals()))
    return names["Shop"].local(data_of=of)


def without_record(shop):
    del hashes(shop)[""]["$schema"]
    return shop


@pytest.mark.parametrize(
    ("old", "code", "new", "text"),
    [
        ("x: dict[str, int] = {}", "self.x['a'] = 1", "x: Map[str, int]", r"add ToMap\('x'\)"),
        ("x: Map[str, int]", "self.x['a'] = 1", "x: dict[str, int] = {}", "stored as a Map"),
        ("x: Map[str, int]", "self.x['a'] = 1", "x: Map[int, int]", r"x.\$key was stored as str and is now int"),
        ("y: int = 0", "self.y = 1", "x: int = 0", r"add Rename\('y', 'x'\) or Remove\('y'\)"),
        ("x: bytes = b''", "self.x = b'abc'", "x: str = ''", r"stored as bytes and is now str: add Convert\('x'"),
        ("x: list[int] = []", "self.x = [1, 1]", "x: set[int] = set()", "stored as list and is now set"),
        ("x: str = ''", "self.x = 'a'", "x: int = 0", r"Expected `int`, got `str`.*Convert\('x'"),
        (
            "E = Enum('E', 'A B'); x: E = E.A",
            "self.x = self.E.B",
            "E = Enum('E', 'A NEW B'); x: E = E.A",
            "x.B was stored as 2 and is now 3",
        ),
    ],
)
def test_change_that_would_hide_or_misread_data_is_refused_with_the_remedy(old, code, new, text):
    (before := version(f"{old}; other: int = 0")).do(code)
    expected, after = repr(before.x if "x:" in old else before.y), version(f"{new}; other: int = 0", of=before)
    with pytest.raises(ObjectError, match=text):
        after.do("self.x == self.x and len(self.x)")
    after.do("self.other = 1")
    assert (repr(before.x if "x:" in old else before.y), before.other) == (expected, 1)


def test_undeclared_rename_inside_a_value_is_refused_until_it_is_declared():
    (old := version("rows: Map[int, Row]", row="a: int = 0")).do("self.rows[1] = Row(5)")
    hasty = version("rows: Map[int, Row]", row="b: int = 0", of=old)
    hasty.do("self.rows[2] = Row(6)")
    with pytest.raises(ObjectError, match=r"rows\[1\] of 'local' cannot be read: .*Rename\('rows.\*.a', 'b'\)"):
        hasty.rows[1]
    new = version("rows: Map[int, Row]", "Rename('rows.*.a', 'b')", row="b: int = 0", of=old)
    assert {key: row.b for key, row in new.rows.items()} == {1: 5, 2: 6}


def test_values_of_the_new_type_that_were_written_before_the_migration_are_not_converted():
    (old := version("x: Map[int, bytes]")).do("self.x[1] = b'old'")
    version("x: Map[int, str]", of=old).do("self.x[2] = 'abcd'")
    (younger := version("x: Map[int, str]")).do("self.x[3] = 'abcd'")
    assert version("x: Map[int, str]", "Convert('x.*', decoded)", of=old).x == {1: "old", 2: "abcd"}
    assert version("x: Map[int, str]", "Convert('x.*', decoded)", of=younger).x == {3: "abcd"}


def test_migration_that_an_error_asks_for_works_after_the_new_class_has_written():
    (old := version("x: Map[int, Decimal]")).do("self.x[1] = Decimal('1.5')")
    (hasty := version("x: Map[int, int]", of=old)).do("self.x[2] = 250")
    with pytest.raises(ObjectError, match=r"add Convert\('x.\*'"):
        hasty.x[1]
    assert version("x: Map[int, int]", "Convert('x.*', cents)", of=old).x == {1: 150, 2: 250}


def cents_of_any(euros: Decimal | int) -> int:
    return int(euros * 100)


def test_conversion_that_takes_other_numbers_than_the_stored_ones_is_not_skipped():
    (old := version("x: int = 0")).do("self.x = 5")
    with pytest.raises(ObjectError, match=r"stored as int and is now decimal.*take the stored type too"):
        version("x: int = 0", "Convert('x', cents)", of=old).do("self.x")
    assert version("x: int = 0", "Convert('x', cents_of_any)", of=old).x == 500


def cents_of_text(euros: str) -> int:
    return int(Decimal(euros) * 100)


def cents_of_float(euros: float) -> Decimal:
    return Decimal(euros * 100)


def unique(names: set[str]) -> list[str]:
    return sorted(set(names))


@pytest.mark.parametrize(
    ("declared", "changed", "kept", "function"),
    [
        ("int", "5", "0", "cents_of_text"),
        ("int | None", "5", "None", "cents_of_text"),
        ("Decimal", "Decimal(5)", "Decimal(0)", "cents_of_float"),
        ("list[str]", "['a', 'a']", "['a']", "unique"),
    ],
)
def test_value_of_the_result_type_that_a_wrongly_annotated_function_would_change_is_refused(
    declared, changed, kept, function
):
    (old := version(f"x: Map[int, {declared}]")).do(f"self.x[1] = {changed}; self.x[2] = {kept}")
    new = version(f"x: Map[int, {declared}]", f"Convert('x.*', {function})", of=old)
    new.do(f"assert self.x[2] == {kept}; self.x[3] = {changed}")
    with pytest.raises(ObjectError, match=r"does not fit.*isinstance.*annotate the parameter with the stored type"):
        new.x[1]
    assert new.x[3] == eval(changed)


def euros_unless_converted(cents: str) -> Decimal:
    return cents if isinstance(cents, Decimal) else Decimal(cents) / 100


def all_in_euros(cents: list[int]) -> list[float]:
    return [each if isinstance(each, float) else each / 100 for each in cents]


def wrapped(tag: str) -> list[str]:
    return [tag]


@dataclass
class Encoded:
    text: bytes


@dataclass(eq=False)
class Text:
    text: str


def as_text(old: Encoded) -> Text:
    return old if isinstance(old, Text) else Text(old.text.decode())


@pytest.mark.parametrize(
    ("before", "old", "after", "new", "function"),
    [
        ("str", "'250'", "Decimal", "Decimal('2.5')", "euros_unless_converted"),
        ("list[int]", "[250]", "list[float]", "[2.5]", "all_in_euros"),
        ("str", "'a'", "list[str]", "['a']", "wrapped"),
        ("Encoded", "Encoded(b'a')", "Text", "Text('a')", "as_text"),
    ],
)
def test_objects_from_before_and_after_a_change_of_type_are_read_with_one_function(before, old, after, new, function):
    (older := version(f"x: Map[int, {before}]")).do(f"self.x[1] = {old}")
    (younger := version(f"x: Map[int, {after}]")).do(f"self.x[1] = {new}")
    for each in older, younger:
        assert repr(version(f"x: Map[int, {after}]", f"Convert('x.*', {function})", of=each).x[1]) == repr(eval(new))


def euros_of_cents(cents: int) -> Decimal:
    return Decimal(cents) / 100


def euros_of_text(cents: str) -> Decimal:
    return Decimal(cents) / 100


def list_of_cents(cents: int) -> list[Decimal]:
    return [Decimal(cents) / 100]


@pytest.mark.parametrize(
    ("stored", "value", "function", "declared"),
    [
        ("str", "'500'", "euros_of_cents", "Decimal"),
        ("int", "500", "euros_of_text", "Decimal"),
        ("int | str", "500", "euros_of_text", "Decimal"),
        ("list[int]", "[500]", "list_of_cents", "list[Decimal]"),
    ],
)
def test_value_that_only_looks_like_the_result_in_json_does_not_skip_its_conversion(stored, value, function, declared):
    (old := version(f"x: Map[int, {stored}]")).do(f"self.x[1] = {value}")
    with pytest.raises(ObjectError, match=r"does not fit.*take the stored type too"):
        version(f"x: Map[int, {declared}]", f"Convert('x.*', {function})", of=old).x[1]


@dataclass
class Misspelled:
    b: int = 0


@dataclass
class Doubled:
    a: int
    double: int = 0


def doubled(old: Misspelled) -> Doubled:
    return Doubled(old.b, 2 * old.b)


def test_conversion_that_takes_another_record_than_the_stored_one_is_not_skipped():
    (old := version("x: Map[int, Current]")).do("self.x[1] = Current(5)")
    with pytest.raises(ObjectError, match="does not fit"):
        version("x: Map[int, Doubled]", "Convert('x.*', doubled)", of=old).x[1]


def test_value_from_before_a_union_does_not_become_another_class_by_missing_a_migration():
    (old := version("@dataclass\nclass A: n: int\nx: list[A] = []")).do("self.x = [self.A(1)]")
    classes = "@dataclass\nclass A: m: int\n@dataclass\nclass B: n: int\nx: list[A | B] = []"
    assert type((new := version(classes, "Rename('x.*.<A>.n', 'm')", of=old)).x[0]) is new.A
    forget_classes(old)
    with pytest.raises(ObjectError, match="from before the union"):
        version(classes, "Rename('x.*.<A>.n', 'm')", of=old).do("self.x")


def test_subclass_must_list_the_migrations_of_its_base():
    base, step = type(version("x: int = 0", "Convert('x', cents_of_any)")), Remove("y")
    with pytest.raises(TypeError, match=r"Sub lacks migrations of its base Shop.*\n    Convert\('x', cents_of_any\),"):
        type("Sub", (base,), {}, migrations=[step])
    type("Sub", (base,), {}, migrations=[step, Convert("x", cents_of_any)])


def test_local_map_is_read_in_pages_that_follow_its_changes():
    (shop := version("x: Map[int, int]")).do("self.x.update((n, n) for n in range(2500))")
    assert len(shop._replicated_access.connection.store._read(Read("x", cursor=0)).entries) < 2500
    shop.do("del self.x[0]; self.x[2500] = 0")
    assert sorted(shop.x) == list(range(1, 2501))


def test_object_without_a_record_works_and_its_dict_is_not_mistaken_for_an_empty_map():
    (old := version("x: dict[str, int] = {}; y: Map[str, int]")).do("self.x['a'] = self.y['b'] = 1")
    with pytest.raises(ObjectError, match="ToMap"):
        len(version("x: Map[str, int]; y: Map[str, int]", of=without_record(old)).x)
    new = version("x: Map[str, int]; z: Map[str, int]", "ToMap('x'), Rename('y', 'z')", of=old)
    assert (new.x, new.z) == ({"a": 1}, {"b": 1})


def test_retyped_value_can_be_found_replaced_and_deleted():
    (old := version("x: str = ''; m: Map[int, str]")).do("self.x = self.m[1] = self.m[2] = 'a'")
    new = version("x: Row | None = None; m: Map[int, Row]", row="a: int", of=old)
    new.do("assert 1 in self.m; self.x = self.m[1] = Row(1); del self.m[2]")
    assert (new.x.a, list(new.m)) == (1, [1])


@pytest.mark.parametrize("first", ["self.rows[1]", None])
def test_generated_default_of_a_new_field_is_saved_by_the_first_command_or_query_that_reads_it(first):
    (old := version("rows: Map[int, Row]", row="a: int")).do("self.rows[1] = Row(1)")
    generated = "key: UUID = field(default_factory=uuid4)"
    new = version(f"rows: Map[int, Row]; {generated}", row=f"a: int; {generated}", of=old)
    if first:
        new.do(f"{first}; self.key")
    assert (new.rows[1], new.key) == (new.rows[1], new.key)
    assert json.loads(hashes(new)["rows"]["1"])["key"] == str(new.rows[1].key)


def test_query_with_a_constant_default_of_a_new_field_writes_nothing():
    (old := version("rows: Map[int, Row]", row="a: int")).do("self.rows[1] = Row(1)")
    new = version("rows: Map[int, Row]", row="a: int; b: list[int] = field(default_factory=lambda: [2])", of=old)
    assert (new.rows[1].b, hashes(new)["rows"]["1"]) == ([2], '{"a":1}')
    assert (new.migrate_object(), hashes(new)["rows"]["1"]) == (1, '{"a":1,"b":[2]}')


def test_removed_field_does_not_block_updates_and_stays_for_the_old_code_until_its_removal_is_declared():
    (old := version("rows: Map[int, Row]", row="a: int; fax: str")).do("self.rows[1] = Row(1, 'f')")
    update = "self.rows[1] = replace(self.rows[1], a=2)"
    with pytest.raises(ObjectError, match=r"could lose Row\.fax.*add a Remove"):  # it may be the older one
        version("rows: Map[int, Row]", row="a: int", of=old, frozen=True).do(update)
    version("rows: Map[int, Row]", row="a: int", of=old, frozen=True, number=2).do(update)
    assert vars(old.rows[1]) == {"a": 2, "fax": "f"}
    version("rows: Map[int, Row]", "Remove('rows.*.fax')", row="a: int", of=old).migrate_object()
    assert json.loads(hashes(old)["rows"]["1"]) == ["v1", {"a": 2}]


def test_older_code_does_not_replace_a_value_with_a_field_of_newer_code():
    (old := version("rows: Map[int, Row]", row="a: int")).do("self.rows[1] = Row(1)")
    version("rows: Map[int, Row]", row="a: int; b: int = 0", of=old).do("self.rows[1].b = 2")
    with pytest.raises(ObjectError, match=r"could lose Row\.b"):
        old.do("self.rows[1] = Row(3)")


def test_old_and_new_code_share_a_renamed_field_and_its_old_name_can_be_used_again():
    (old := version("a: Map[int, int]")).do("self.a[1] = 1")
    new = version("b: Map[int, int]; a: Map[int, int]", "Rename('a', 'b')", of=old)
    new.do("self.b[2] = 2; self.a[9] = 9")
    old.do("self.a[3] = 3")
    assert (old.a, new.b, new.a) == ({1: 1, 2: 2, 3: 3}, {1: 1, 2: 2, 3: 3}, {9: 9})


def test_remove_deletes_the_data_of_a_field_and_a_new_field_of_that_name_starts_empty():
    (old := version("a: Map[int, int]; b: int = 0")).do("self.a[1] = self.b = 1")
    new = version("a: Map[int, str]", "Remove('a'), Remove('b')", of=old)
    assert new.a == {}
    new.do("self.a[2] = 'x'")
    assert (new.a, hashes(new)["a"], list(hashes(new)[""])) == ({2: "x"}, {}, ["$schema"])


def test_old_code_is_refused_only_the_fields_that_a_newer_migration_has_changed():
    (old := version("x: Decimal = Decimal(0); y: int = 0")).do("self.x = Decimal('1.5')")
    new = version("x: int = 0; y: int = 0", "Convert('x', cents)", of=old)
    assert (new.x, old.x) == (150, Decimal("1.5"))
    new.do("self.x += 1")
    old.do("self.y = 2")
    for refused in lambda: old.do("self.x = Decimal(1)"), lambda: old.x, old.migrate_object:
        with pytest.raises(ObjectError, match=r"restart .* node with the new"):
            refused()
    assert (new.x, new.y) == (151, 2)


def test_interrupted_migration_continues_and_converts_each_value_once(monkeypatch):
    (old := version("x: Map[int, Decimal]")).do("self.x.update((n, Decimal(n)) for n in range(300))")
    new = version("x: Map[int, int]", "Convert('x.*', cents)", of=old)
    monkeypatch.setattr(migrating, "_BATCH_S", 3600)
    monkeypatch.setattr(migrating, "_BATCH_BYTES", 100)
    calls.clear()
    done, is_last = new._replicated_access.call(handles.MIGRATE, (1,), {})
    assert (0 < done < 30, is_last, "$migration" in hashes(new)[""]) == (True, False, True)
    assert new.migrate_object() == 300 - done
    assert (new.x, set(calls.values())) == ({n: 100 * n for n in range(300)}, {1})
    assert (new.migrate_object(), list(hashes(new)[""])) == (0, ["$schema"])


def test_failing_conversion_names_its_entry_and_is_no_missing_key():
    (old := version("x: Map[str, Decimal]")).do("self.x['bad'] = Decimal('NaN')")
    new = version("x: Map[str, int]", "Convert('x.*', cents)", of=old)
    for call in new.migrate_object, lambda: new.do("self.x.get('bad')"):
        with pytest.raises(ObjectError, match=r"x\[bad\] of 'local' cannot be read: Convert\('x.\*'\) failed with Val"):
            call()


def test_large_dict_becomes_a_map_in_several_steps_and_is_whole_after_each():
    model = {f"ä{n}": n for n in range(2500)}
    (old := version("x: dict[str, int] = {}")).do("self.x = {f'ä{n}': n for n in range(2500)}")
    new = version("x: Map[str, int]", "ToMap('x')", of=old)
    for code in "x['ä2400'] += 1; del x['ä2401']; del x['ä0']; x['new'] = 1", "del x['ä2402']; x['ä5'] = 0":
        exec(code, {"x": model})
        new.do(f"x = self.x; {code}; assert len(x) == len(list(x)) == {len(model)}")
        assert (new.x, "x" in hashes(new)[""]) == (model, True)
    new.migrate_object()
    assert (new.x, "x" in hashes(new)[""], len(hashes(new)["x"])) == (model, False, len(model))


def by_length(old: list[str]) -> dict[int, str]:
    return {len(each): each for each in old}


def test_list_becomes_a_map_by_a_conversion_to_a_dict():
    (old := version("x: list[str] = []")).do("self.x = ['a', 'bcd']")
    new = version("x: Map[int, int]", "Convert('x', by_length), ToMap('x'), Convert('x.*', length)", of=old)
    assert (dict(new.x), new.migrate_object(), dict(new.x)) == ({1: 1, 3: 3}, 2, {1: 1, 3: 3})


def test_migration_reaches_only_the_named_class_of_a_union():
    classes = "@dataclass\nclass A: {}: int\n@dataclass\nclass B: n: int\nx: list[A | B] = []"
    (old := version(classes.format("n"))).do("self.x = [self.A(1), self.B(2)]")
    new = version(classes.format("m"), "Rename('x.*.<A>.n', 'm')", of=old)
    assert [vars(each) for each in new.x] == [{"m": 1}, {"n": 2}]


@pytest.mark.parametrize("has_record", [True, False])
def test_migration_reaches_every_depth_of_a_recursive_type(has_record):
    (old := version("x: Tree | None = None")).do("self.x = Tree('a', [Tree('bb', [Tree('ccc', [])])])")
    steps = "Convert('x.label', length), Rename('x.label', 'size')"
    new = version("x: SizedTree | None = None", steps, of=old if has_record else without_record(old))
    assert new.x == SizedTree([SizedTree([SizedTree([], 3)], 2)], 1)


@dataclass
class Tree:
    label: str
    children: "list[Tree]"


@dataclass
class SizedTree:
    children: "list[SizedTree]"
    size: int = 0


def test_old_row_can_be_read_if_the_default_of_a_new_field_has_another_type_than_its_json():
    (old := version("rows: Map[int, Row]", row="a: int")).do("self.rows[1] = Row(1)")
    version("rows: Map[int, Row]", row="a: int; b: list[int] = ()", of=old).do("assert not self.rows[1].b")


def test_edited_list_of_migrations_is_refused():
    (old := version("b: int = 0", "Rename('a', 'b')")).do("self.b = 1")
    with pytest.raises(ObjectError, match="add new migrations only at its end"):
        version("b: int = 0", "Remove('c'), Rename('a', 'b')", of=old).do("self.b")


@dataclass
class Current:
    a: int = 0


def to_current(old: str) -> Current:
    return Current(len(old))


@pytest.mark.parametrize(
    ("fields", "migrations", "text"),
    [
        ("x: int = 0", "Rename('a', 'y')", "leads to the field 'y'"),
        ("x: int = 0", "ToMap('x')", "to be a Map"),
        ("x: int = 0", "'x'", "must be a list of Rename"),
        ("x: int = 0", "Convert('x', lambda old: old)", "one parameter and annotations"),
        ("x: str = ''", "Convert('x', cents)", "x is returned as int and is now str"),
        ("x: Map[int, int]", "Convert('x', cents)", r"as in 'x\.\*'"),
        ("x: Map[int, Current]", "Rename('x.b', 'a')", r"as in 'x\.\*'"),
        ("x: Map[int, Current]", "Convert('x.*.b', cents)", r"x\.\*\.b, which is not declared"),
        ("x: Map[int, Current]", "Convert('x.*', to_current), Convert('x.*.a', cents)", "a copy of that class"),
    ],
)
def test_mistake_in_a_migration_is_reported_when_the_class_is_defined(fields, migrations, text):
    with pytest.raises(TypeError, match=text):
        version(fields, migrations)


def test_migrating_an_object_without_data_does_not_create_it():
    shop = version("x: Map[int, int]", "Convert('x.*', cents)")
    assert (shop.migrate_object(), hashes(shop)) == (0, {})
