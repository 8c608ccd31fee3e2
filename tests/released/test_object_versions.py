"""An object whose record and timer state their version means the same in every later release."""

import json
import tarfile
from dataclasses import dataclass, make_dataclass, replace
from enum import StrEnum
from pathlib import Path

import pytest

from typed_raft import Convert, Map, ObjectError, Rename, Replicated, command
from typed_raft.objects.values.annotations import DICTS


@dataclass
class Seat:
    price: int


def to_cents(euros: int) -> int:
    return 100 * euros


class Hall(Replicated, migrations=[Rename("release", "expire")]):
    """The archive's class had the method `release`, and `version=2`. Its version 1 had a field `Seat.fax`."""

    seats: Map[int, Seat]

    @command
    def expire(self, number: int, seat: Seat) -> None:
        self.seats[number] = seat


class Converted(Hall, migrations=[Rename("release", "expire"), Convert("seats.*.price", to_cents)]):
    pass


class Declared(Hall, migrations=[Rename("release", "expire"), Convert("seats.*.price", to_cents, affects=[])]):
    pass


def opened(cls, name="objects_2.tar.xz"):
    hall = cls.local()
    with tarfile.open(Path(__file__).with_name(name)) as archive:
        (hashes := hall._replicated_access.connection.store.hashes).update(
            json.load(archive.extractfile("hashes.json"))
        )
    return hall, hashes


def test_stored_timer_reaches_its_renamed_method_and_the_removed_field_is_kept():
    hall, hashes = opened(Hall)
    hall.advance_time(0)
    assert json.loads(hashes["seats"]["1"]) == {"price": 7, "fax": "f"}


def test_argument_of_a_stored_timer_is_converted():
    (hall := opened(Declared)[0]).advance_time(0)
    assert hall.seats[1] == Seat(700)


def test_stored_timer_with_a_number_is_kept_until_the_migration_declares_its_methods():
    """Release 0.5.0 ran it, because the method's source uses `number` only as a key. By its type it may be a price."""
    (hall := opened(Converted)[0]).advance_time(3600, raises=False)
    (kept,) = hall.list_timers(failed=True)
    assert "declare affects=" in kept.error
    (hall := Declared.local(data_of=hall)).retry_timer(kept.timer)
    hall.advance_time(0)
    assert hall.seats[1] == Seat(700)


def test_stored_timer_of_a_method_that_a_migration_affects_is_refused_only_without_that_migration():
    assert "migration 2 affects the call" in opened(Hall, "objects_3.tar.xz")[0].list_timers()[0].error
    (hall := opened(Converted, "objects_3.tar.xz")[0]).advance_time(0)
    assert hall.seats[1] == Seat(700)


def test_stored_record_remembers_the_value_that_an_enum_in_a_key_has_lost():
    color = StrEnum("Color", "RED GRAY")

    class Paints(Replicated):
        cans: Map[color, int]

    paints, _ = opened(Paints, "objects_4.tar.xz")
    assert paints.cans[color.RED] == 1
    with pytest.raises(ObjectError, match="grey may be the wanted key"):
        paints.cans.get(color.GRAY)


def table_of(value, name, *migrations):
    body = {"__annotations__": {"rows": Map[int, value]}, "put": command(_put)}
    return opened(type("Table", (Replicated,), body, migrations=migrations), name)[0]


def _put(table, key: int) -> None:
    table.rows[key] = replace(table.rows[key])


def test_stored_record_remembers_the_class_of_its_values_and_the_default_of_an_added_field():
    table_of(Seat, "objects_6.tar.xz").put(2)
    seat, box = (make_dataclass(name, [("price", int), ("note", str, "")]) for name in ("Seat", "Box"))
    assert table_of(box | seat, "objects_6.tar.xz").rows[1] == seat(5)


def test_stored_timer_remembers_the_class_of_its_argument():
    box = make_dataclass("Box", [("price", int)])

    class Mixed(Replicated):
        seats: Map[int, box | Seat]

        @command
        def expire(self, number: int, seat: box | Seat) -> None:
            self.seats[number] = seat

    (hall := opened(Mixed, "objects_7.tar.xz")[0]).advance_time(0)
    assert hall.seats[1] == Seat(7)


@pytest.mark.parametrize("mapping", dict.fromkeys(DICTS))
def test_migration_reaches_into_a_frozendict_whose_contents_were_not_recorded(mapping):
    table = table_of(mapping[str, Seat], "objects_frozendict.tar.xz", Convert("rows.*.*.price", to_cents))
    assert table.rows[1] == mapping(a=Seat(500))
