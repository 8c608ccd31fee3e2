"""A `Convert` gives its function the former default of a field that a record was stored without."""

from dataclasses import dataclass, field, make_dataclass
from decimal import Decimal
from typing import NotRequired, Self, TypedDict

import pydantic
import pytest

from tests.typed_raft.objects.local_objects import Table
from typed_raft import Convert, Map, Remove, Rename, Replicated, command
from typed_raft.objects.versions.skips import noting_skips


def invoice(*fields):
    return make_dataclass("Invoice", [("cents", int), *fields], frozen=True)


FIRST, SECOND, THIRD = invoice(), invoice(("stawka_żł", int, 19)), invoice(("stawka_żł", int, 2100))


def to_points(percent: int) -> int:
    return 100 * percent


def migrated(rows, old, *migrations):
    return Table(rows, old, options={"migrations": list(migrations)})


def skips_of(table):
    with noting_skips() as skips:
        dict(table.object.rows)
    return sorted(skips)


@pytest.mark.parametrize("writes", [False, True])
def test_record_without_the_field_equals_one_that_stored_the_default(writes):
    old = Table(Map[int, FIRST]).set(1, FIRST(5))
    if writes:
        Table(Map[int, SECOND], old).set(2, SECOND(5))
    new = migrated(Map[int, THIRD], old, Convert("rows.*.stawka_żł", to_points, former_default=19)).set(3, THIRD(5))
    expected = {1: THIRD(5, 1900), 3: THIRD(5, 2100)} | ({2: THIRD(5, 1900)} if writes else {})
    assert (dict(new.object.rows), skips_of(new)) == (expected, [])
    new.object.migrate_object()
    assert dict(new.object.rows) == expected


def test_without_the_statement_the_record_is_read_with_the_present_default_and_the_skip_is_noted():
    old = Table(Map[int, FIRST]).set(1, FIRST(5))
    new = migrated(Map[int, THIRD], old, Convert("rows.*.stawka_żł", to_points))
    ((number, path, advice),) = skips_of(new)
    assert (new.object.rows[1], number, path) == (THIRD(5, 2100), 1, "rows.*.stawka_żł")
    assert "add former_default=" in advice


def test_later_migrations_get_the_converted_default():
    def to_rate(points: int) -> Decimal:
        return Decimal(points) / 10_000

    last = invoice(("rate", Decimal, Decimal(0)))
    steps = Convert("rows.*.vat", to_points, former_default=19), Rename("rows.*.vat", "rate")
    new = migrated(Map[int, last], Table(Map[int, FIRST]).set(1, FIRST(5)), *steps, Convert("rows.*.rate", to_rate))
    assert (new.object.rows[1], skips_of(new)) == (last(5, Decimal("0.19")), [])


def test_none_as_the_former_default_reaches_only_a_function_that_takes_it():
    def fill(currency: str | None) -> str:
        return currency or "EUR"

    last = invoice(("currency", str, "USD"), ("tip", int | None, 0))
    steps = Convert("rows.*.currency", fill, former_default=None), Convert("rows.*.tip", to_points, former_default=None)
    new = migrated(Map[int, last], Table(Map[int, FIRST]).set(1, FIRST(5)), *steps)
    assert new.object.rows[1] == last(5, "EUR", None)


def test_former_default_reaches_every_depth_of_a_tree():
    old = make_dataclass("Node", [("children", list[Self])])
    new = make_dataclass("Node", [("children", list[Self]), ("weight", int, 0)])
    table = Table(Map[int, old]).set(1, old([old([old([])])]))
    table = migrated(Map[int, new], table, Convert("rows.*.weight", to_points, former_default=1))
    assert table.object.rows[1] == new([new([new([], 100)], 100)], 100)


def test_only_the_class_of_a_union_that_has_the_field_gets_the_former_default():
    refund = make_dataclass("Refund", [("cents", int)])
    old = Table(Map[int, FIRST | refund]).set(1, FIRST(5)).set(2, refund(6))
    new = migrated(Map[int, THIRD | refund], old, Convert("rows.*.stawka_żł", to_points, former_default=19))
    assert new.object.migrate_object() == 2
    assert dict(new.object.rows) == {1: THIRD(5, 1900), 2: refund(6)}
    assert "stawka" not in new.stored["2"]


def test_model_counts_the_field_as_unset_like_one_that_stored_the_default():
    first, second, third = (
        pydantic.create_model("Invoice", cents=int, **more) for more in ({}, {"vat": (int, 19)}, {"vat": (int, 0)})
    )
    old = Table(Map[int, second], Table(Map[int, first]).set(1, first(cents=5))).set(2, second(cents=5))
    rows = migrated(Map[int, third], old, Convert("rows.*.vat", to_points, former_default=19)).object.rows
    assert [(rows[key].vat, rows[key].model_fields_set) for key in (1, 2)] == [(1900, {"cents"})] * 2


def test_record_of_a_pending_timer_gets_the_former_default():
    def books(record, *migrations):
        class Books(Replicated, migrations=list(migrations)):
            rows: Map[int, record]

            @command
            def add(self, row: record, *, is_due: bool = False) -> None:
                if is_due:
                    self.rows[1] = row
                else:
                    self.call_later(1, self.add, row, is_due=True)

        return Books

    (old := books(FIRST).local()).add(FIRST(5))
    new = books(THIRD, Convert("rows.*.stawka_żł", to_points, affects=[], former_default=19)).local(data_of=old)
    new.advance_time(1)
    assert new.rows[1] == THIRD(5, 1900)


def test_key_that_may_be_absent_and_field_that_is_removed_later_are_no_skips():
    row = TypedDict("row", {"cents": int, "tip": NotRequired[int]})  # noqa: UP013  # it is local
    convert = Convert("rows.*.tip", to_points)
    assert not skips_of(migrated(Map[int, row], Table(Map[int, row]).set(1, {"cents": 5}), convert))
    assert not skips_of(
        migrated(Map[int, dict[str, int]], Table(Map[int, dict[str, int]]).set(1, {}), Convert("rows.*.*", to_points))
    )
    assert not skips_of(
        migrated(Map[int, FIRST], Table(Map[int, FIRST]).set(1, FIRST(5)), convert, Remove("rows.*.tip"))
    )


def test_missing_record_around_the_field_is_a_skip_unless_it_may_be_none():
    @dataclass
    class Tax:
        percent: int = 21

    old, convert = Table(Map[int, FIRST]).set(1, FIRST(5)), Convert("rows.*.tax.percent", to_points)
    (skip,) = skips_of(migrated(Map[int, invoice(("tax", Tax, field(default_factory=Tax)))], old, convert))
    assert "without the field tax: run migrate_object() with the deployed code" in skip.advice
    assert not skips_of(migrated(Map[int, invoice(("tax", Tax | None, None))], old, convert))


@pytest.mark.parametrize(
    ("rows", "path", "default", "message"),
    [
        (Map[int, int], "count", 1, "only a field of a record"),
        (Map[int, int], "rows.*", 1, "only a field of a record"),
        (Map[int, THIRD], "rows.*.stawka_żł", "19", "The former_default of Convert.* does not match"),
    ],
)
def test_class_statement_refuses_a_former_default_that_cannot_apply(rows, path, default, message):
    with pytest.raises(TypeError, match=message):
        migrated(rows, None, Convert(path, to_points, former_default=default))
