"""A record that joins or leaves a union keeps its class, and a default that was only read blocks no rollback."""

import json
from dataclasses import dataclass, make_dataclass, replace
from typing import NamedTuple, Self

import pytest

from tests.typed_raft.objects.local_objects import Table, hashes
from typed_raft import Convert, Map, ObjectError, Rename


@dataclass
class Charge:
    cents: int


@dataclass
class Refund:
    cents: int


def test_record_keeps_its_class_in_a_union_whose_other_class_has_exactly_its_fields():
    wider = make_dataclass("Charge", [("cents", int), ("fee", int, 0)])
    old = Table(Map[int, list[Charge]]).set(1, [Charge(5)])
    new = Table(Map[int, list[Refund | wider]], old).set(2, [Refund(1)])
    assert dict(new.object.rows) == {1: [wider(5)], 2: [Refund(1)]}


def test_migration_of_one_class_of_the_union_reaches_the_records_from_before_it():
    renamed = make_dataclass("Charge", [("amount", int)])
    old = Table(Map[int, Charge]).set(1, Charge(5))
    options = {"migrations": [Rename("rows.*.<Charge>.cents", "amount")]}
    assert Table(Map[int, renamed | Refund], old, options=options).object.rows[1] == renamed(5)


def test_class_from_before_the_union_reads_all_records_of_its_class_and_no_other():
    old = Table(Map[int, Charge]).set(1, Charge(5))
    Table(Map[int, Charge | Refund], old).set(2, Charge(6)).set(3, Refund(7))
    assert [old.set(4, Charge(8)).object.rows[key] for key in (1, 2, 4)] == [Charge(5), Charge(6), Charge(8)]
    with pytest.raises(ObjectError, match=r"it holds a Refund.*declare the union again"):
        old.object.rows[3]
    assert Table(Map[int, Charge | Refund], old).object.rows[3] == Refund(7)


def test_record_from_before_a_union_never_becomes_its_other_class():
    old = Table(Map[int, Charge]).set(1, Charge(5))
    Table(Map[int, Charge | Refund], old).set(2, Refund(7))
    last = Table(Map[int, Refund], old).set(3, Refund(8))
    with pytest.raises(ObjectError, match="stored with the class Charge: declare that in the union again"):
        last.object.rows[1]
    assert dict(Table(Map[int, Charge | Refund], old).object.rows) == {1: Charge(5), 2: Refund(7), 3: Refund(8)}


def test_convert_helps_where_no_class_was_recorded_and_the_union_has_written_with_the_same_stamp():
    """That is what release 2.0.0 has stored."""

    def from_charge(old: Charge) -> Charge | Refund:
        return old

    new = Table(Map[int, Charge | Refund], Table(Map[int, Charge]).set(1, Charge(5))).set(2, Refund(7))
    rows = (record := json.loads(hashes(new.object)[""]["$schema"]))["fields"]["rows"]
    del rows["classes"]
    rows["shapes"] = {"": rows["shapes"][""] | rows["shapes"]["0.1"] | {".*": ["record", "variant"]}}
    hashes(new.object)[""]["$schema"], new.stored["2"] = json.dumps(record), '{"$type":"Refund","cents":7}'
    with pytest.raises(ObjectError, match=r"add Convert\('rows.\*', function\)"):
        new.object.rows[1]
    converted = Table(Map[int, Charge | Refund], new, options={"migrations": [Convert("rows.*", from_charge)]})
    assert dict(converted.object.rows) == {1: Charge(5), 2: Refund(7)}
    assert Table(Map[int, Charge], new).object.rows[1] == Charge(5)


def test_class_that_is_renamed_as_it_joins_a_union_needs_a_convert():
    payment = make_dataclass("Payment", [("amount", int, 0)])

    def to_payment(old: Charge) -> payment | Refund:
        return payment(old.cents)

    old = Table(Map[int, Charge]).set(1, Charge(5))
    new = Table(Map[int, payment | Refund], old).set(2, Refund(1))
    with pytest.raises(ObjectError, match=r"class Charge, which the union lacks: add Convert\('rows.\*', function\)"):
        new.object.rows[1]
    assert new.object.rows[2] == Refund(1)
    advised = Table(Map[int, payment | Refund], new, options={"migrations": [Convert("rows.*", to_payment)]})
    assert dict(advised.object.rows) == {1: payment(5), 2: Refund(1)}


def test_convert_of_a_union_never_gets_a_stored_class_as_another_one():
    payment = make_dataclass("Payment", [("amount", int, 0)])

    def keep(old: payment | Refund) -> payment | Refund:
        return old

    def to_payment(old: Charge | payment | Refund) -> payment | Refund:
        return payment(old.cents) if isinstance(old, Charge) else old

    old = Table(Map[int, Charge]).set(1, Charge(5))
    with pytest.raises(ObjectError, match=r"class Charge, which the union lacks\): let the function take the stored"):
        Table(
            Map[int, payment | Refund], old, options={"migrations": [Convert("rows.*", keep, affects=[])]}
        ).object.rows[1]
    options = {"migrations": [Convert("rows.*", to_payment, affects=[])]}
    assert Table(Map[int, payment | Refund], old, options=options).object.rows[1] == payment(5)


def tree(name, *fields):
    return make_dataclass(name, [*((each, int) for each in fields), ("parts", list[Self])])


def test_recursive_record_joins_a_union_and_never_becomes_its_other_class():
    task, note = tree("Task", "hours"), tree("Note", "words")
    old = Table(Map[int, task]).set(1, stored := task(1, [task(2, [])]))
    assert Table(Map[int, task | note], old).set(2, note(3, [])).object.rows[1] == stored == old.object.rows[1]
    with pytest.raises(ObjectError, match="cannot be read"):
        old.object.rows[2]
    with pytest.raises(ObjectError, match="stored with the class Task: declare that in the union again"):
        Table(Map[int, tree("Note", "hours")], old).object.rows[1]


@pytest.mark.parametrize("name", ["Task", "Renamed"])
@pytest.mark.parametrize("fields", [(), ("hours",)])
def test_recursive_record_needs_a_convert_if_another_class_of_its_union_has_its_fields(fields, name):
    first, task, pause = tree("Task", "hours"), tree(name, *fields), tree("Pause", "hours")

    def to_task(old: first) -> task | pause:
        return task(*[old.hours for _ in fields], [to_task(each) for each in old.parts])

    old = Table(Map[int, first]).set(1, stored := first(1, [first(2, [])]))
    with pytest.raises(ObjectError, match=r"add Convert\('rows.\*', function\)"):
        Table(Map[int, task | pause], old).object.rows[1]
    options = {"migrations": [Convert("rows.*", to_task)]}
    assert Table(Map[int, task | pause], old, options=options).object.rows[1] == to_task(stored)


def order(*channel, frozen):
    return make_dataclass("Order", [("state", str), *(("channel", str, each) for each in channel)], frozen=frozen)


def pay(table, key=1):
    table(lambda it: it.rows.update({key: replace(it.rows[key], state="paid")}))
    return table.object.rows[key].state


@pytest.mark.parametrize("frozen", [True, False])
def test_older_class_replaces_a_record_whose_new_field_has_its_default(frozen):
    old = Table(Map[int, first := order(frozen=frozen)]).set(1, first("held"))
    new = Table(Map[int, second := order("web", frozen=frozen)], old).set(2, second("held"))
    assert new(lambda it: it.rows[1].channel) == "web"
    assert (pay(old), pay(old, 2), new.object.rows[1]) == ("paid", "paid", second("paid"))


def test_older_class_replaces_a_frozen_record_with_real_data_once_it_declares_the_field():
    old = Table(Map[int, first := order(frozen=True)]).set(1, first("held"))
    new = Table(Map[int, second := order("web", frozen=True)], old).set(1, second("held", "app"))
    with pytest.raises(ObjectError, match=r"could lose Order.channel.*declare the field here"):
        pay(old)
    assert (pay(Table(Map[int, order("web", frozen=True)], old)), new.object.rows[1].channel) == ("paid", "app")


def test_value_counts_as_data_once_the_default_has_changed():
    old = Table(Map[int, first := order(frozen=False)]).set(1, first("held"))
    for key, default in (3, "web"), (4, "app"):
        Table(Map[int, cls := order(default, frozen=False)], old).set(key, cls("held"))
    for key in 3, 4:
        with pytest.raises(ObjectError, match="could lose"):
            pay(old, key)


def test_changed_default_counts_from_the_first_write_after_a_migration():
    def keep(state: str) -> str:
        return state

    options = {"migrations": [Convert("rows.*.state", keep, affects=[])]}
    old = Table(Map[int, first := order(frozen=False)]).set(1, first("held"))
    Table(Map[int, second := order("web", frozen=False)], old).set(2, second("held"))
    Table(Map[int, third := order("app", frozen=False)], old, options=options).set(3, third("held", "web"))
    with pytest.raises(ObjectError, match="could lose"):
        pay(Table(Map[int, first], old, options=options), 3)


def test_older_class_is_not_told_first_to_convert_a_recursive_record_of_a_union():
    task = make_dataclass("Task", [("steps", list)])
    task.__annotations__["steps"] = list[task]
    new = Table(Map[int, task | Refund], Table(Map[int, task]).set(1, task([]))).set(2, task([task([])]))
    with pytest.raises(ObjectError, match=r"add the union's other classes.*upgrade the node.*for good, add Convert"):
        Table(Map[int, task], new).object.rows[2]
    assert Table(Map[int, task | Refund], new).object.rows[2] == task([task([])])


def test_reading_leaves_a_named_tuple_as_the_older_class_needs_it():
    class First(NamedTuple):
        state: str

    class Second(NamedTuple):
        state: str
        channel: str = "web"

    old = Table(Map[int, First]).set(1, First("held"))
    assert Table(Map[int, Second], old)(lambda it: it.rows[1]) == Second("held")
    assert old.object.rows[1] == First("held")
