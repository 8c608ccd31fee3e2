"""A migration follows its record's class into a union and out of it."""

from dataclasses import make_dataclass

import msgspec
import pytest

from tests.typed_raft.objects.local_objects import Table
from typed_raft import Convert, Map, Remove, Rename


def charge(*names):
    return make_dataclass("Charge", [(name, int, 0) for name in names])


Refund = make_dataclass("Refund", [("fee", int, 0)])
OLD, NEW = charge("amount", "fee"), charge("amount", "fee_cents")
RENAME = Rename("rows.*.fee", "fee_cents")


def to_cents(euros: int) -> int:
    return 100 * euros


def migrated(value, old, *migrations, **fields):
    return Table(Map[int, value], old, options={"migrations": list(migrations)}, **fields)


@pytest.mark.parametrize("writes", [False, True])
def test_migrated_class_joins_a_union_and_leaves_it_again(writes):
    table = migrated(OLD, None).set(1, OLD(5, 3))
    steps = RENAME, Convert("rows.*.fee_cents", to_cents)
    if writes:
        migrated(NEW, table, *steps).set(2, NEW(6, 400))
    joined = migrated(NEW | Refund, table, *steps).set(3, Refund(7)).set(2, NEW(6, 400))
    assert dict(joined.object.rows) == {1: NEW(5, 300), 2: NEW(6, 400), 3: Refund(7)}
    assert [migrated(NEW, table, *steps).object.rows[key] for key in (1, 2)] == [NEW(5, 300), NEW(6, 400)]


def test_path_without_a_class_changes_only_the_stored_classes_that_declare_its_result():
    table = migrated(OLD | Refund, None).set(1, OLD(5, 3)).set(2, Refund(7))
    assert dict(migrated(NEW | Refund, table, RENAME).object.rows) == {1: NEW(5, 3), 2: Refund(7)}
    converted = migrated(OLD | Refund, table, Convert("rows.*.fee", to_cents))
    assert dict(converted.object.rows) == {1: OLD(5, 300), 2: Refund(700)}


def test_path_with_a_class_stays_valid_when_the_class_is_alone_again():
    table = migrated(OLD, None).set(1, OLD(5, 3))
    migrated(OLD | Refund, table).set(2, OLD(6, 4))
    alone = migrated(NEW, table, Rename("rows.*.<Charge>.fee", "fee_cents"))
    assert dict(alone.object.rows) == {1: NEW(5, 3), 2: NEW(6, 4)}


def test_migration_after_a_rollback_reaches_the_records_that_the_union_has_stored():
    table = migrated(OLD | Refund, None).set(1, OLD(5, 3))
    assert migrated(NEW, table, RENAME).object.rows[1] == NEW(5, 3)


def test_migrations_from_before_and_after_the_union_apply_in_order():
    table, last = migrated(OLD, None).set(1, OLD(5, 3)), charge("cost")
    steps = RENAME, Remove("rows.*.amount"), Rename("rows.*.<Charge>.fee_cents", "cost")
    joined = migrated(last | Refund, table, *steps, Convert("rows.*.<Charge>.cost", to_cents))
    assert joined.object.rows[1] == last(300)


def test_converted_record_keeps_its_class_beside_one_with_the_same_fields():
    def upgrade(old: OLD) -> NEW:
        return NEW(old.amount, 100 * old.fee)

    twin = make_dataclass("Refund", [("amount", int), ("fee_cents", int)])
    table = migrated(OLD, None).set(1, OLD(5, 3))
    assert migrated(NEW | twin, table, Convert("rows.*", upgrade)).object.rows[1] == NEW(5, 300)


def test_converted_class_joins_a_union_in_one_of_its_two_places():
    steps = Convert("rows.*.amount", to_cents), Convert("others.*.amount", to_cents)
    table = migrated(OLD, None, others=list[OLD]).set(1, OLD(5, 3))
    assert migrated(OLD | Refund, table, *steps, others=list[OLD]).object.rows[1] == OLD(500, 3)
    with pytest.raises(TypeError, match=r"Convert\('others.\*.amount', to_cents\)"):
        migrated(OLD | Refund, table, steps[0], others=list[OLD])


def test_tagged_struct_joins_a_union_after_a_rename():
    old, new, refund = (
        msgspec.defstruct(name, [(field, int)], tag=True)
        for name, field in (("Charge", "fee"), ("Charge", "fee_cents"), ("Refund", "fee"))
    )
    table = migrated(new | refund, migrated(old, None).set(1, old(3)), RENAME).set(2, refund(4))
    assert dict(table.object.rows) == {1: new(3), 2: refund(4)}


@pytest.mark.parametrize(
    ("value", "migration", "advice"),
    [
        (list[NEW], RENAME, r"if its type has changed since, append a Convert of 'rows.\*'"),
        (make_dataclass("Entry", [("charge", NEW)]), RENAME, r"its record has moved, append a Convert of 'rows.\*'"),
        (NEW | Refund, Rename("rows.*.<Payment>.fee", "fee_cents"), r"a new name, append a Convert of 'rows.\*'"),
    ],
)
def test_advice_never_removes_a_field_that_is_still_declared(value, migration, advice):
    with pytest.raises(TypeError, match=advice) as raised:
        migrated(value, None, migration)
    assert "Remove of" not in str(raised.value)
    assert "fee_cents')" not in str(raised.value).partition("not declared")[2]


def test_class_that_joins_may_have_a_converted_fields_name_with_another_type():
    def to_text(fee: int) -> str:
        return str(fee)

    texts = make_dataclass("Charge", [("amount", int), ("fee", str)])
    table = migrated(texts | Refund, migrated(OLD, None).set(1, OLD(5, 3)), Convert("rows.*.fee", to_text))
    assert dict(table.set(2, Refund(4)).object.rows) == {1: texts(5, "3"), 2: Refund(4)}


def test_migration_of_the_class_that_has_joined_leaves_the_records_from_before_the_union():
    table = migrated(OLD | Refund, migrated(OLD, None).set(1, OLD(5, 3))).set(2, Refund(4))
    converted = migrated(OLD | Refund, table, Convert("rows.*.<Refund>.fee", to_cents))
    assert dict(converted.object.rows) == {1: OLD(5, 3), 2: Refund(400)}
