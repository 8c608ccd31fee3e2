"""A record that joins or leaves a union means the same in a timer, an argument and a result as in a field."""

import json
from dataclasses import dataclass, make_dataclass
from typing import TypedDict

import msgspec
import pytest

from tests.typed_raft.objects.local_objects import Table, hashes
from typed_raft import Convert, Map, ObjectError, Remove, Rename, Replicated, command, query
from typed_raft.objects.caller import handles


def record(name, *fields):
    return make_dataclass(name, [(each, int) if isinstance(each, str) else each for each in fields])


Charge, Twin, Wider = record("Charge", "cents"), record("Twin", "cents"), record("Wider", "cents", "reason")


def to_cents(euros: int) -> int:
    return 100 * euros


def ledger(entry, *migrations):
    class Ledger(Replicated, migrations=list(migrations)):
        entries: Map[int, entry]

        @command
        def book(self, number: int, value: entry) -> None:
            self.entries[number] = value

        @command
        def book_later(self, number: int, value: entry) -> None:
            self.call_later(60, self.book, number, value)

        @query
        def all(self) -> list[entry]:
            return [each for _, each in sorted(self.entries.items())]

    return Ledger


def till(entry, argument, *migrations):
    class Till(ledger(entry), migrations=list(migrations)):
        noted: str = ""

        @command
        def note(self, value: argument) -> None:
            self.noted = repr(value)

        @command
        def note_later(self, value: argument) -> None:
            self.call_later(60, self.note, value)

    return Till


def caller(cls, leader):
    """Return an object of one class whose calls another class's local object serves."""
    return cls.open(leader._replicated_access.connection.store, "local")


def forget_timers_classes(shop):
    """Leave the timers as release 2.1.0 wrote them."""
    for name, text in (timers := hashes(shop)["$timers"]).items():
        timer = json.loads(text)
        timer["version"].pop("classes")
        timers[name] = json.dumps(timer, separators=(",", ":"))


@pytest.mark.parametrize("other", [Twin, Wider])
@pytest.mark.parametrize("joins", [True, False])
def test_pending_timer_runs_after_its_record_has_joined_or_left_a_union(other, joins):
    before, after = (Charge, Charge | other) if joins else (Charge | other, Charge)
    (old := ledger(before).local()).book_later(1, Charge(5))
    (new := ledger(after).local(data_of=old)).advance_time(60)
    assert new.all() == [Charge(5)]


def test_timer_with_a_class_that_the_code_lacks_is_refused_and_runs_after_the_next_deployment():
    (new := ledger(Charge | Twin).local()).book_later(1, Twin(5))
    with pytest.raises(ObjectError, match="value is of another class than Charge"):
        ledger(Charge).local(data_of=new).advance_time(60)
    new.advance_time(60)
    assert new.all() == [Twin(5)]


def test_timer_never_gives_its_record_to_another_class_of_a_union():
    (old := ledger(Charge).local()).book_later(1, Charge(5))
    with pytest.raises(ObjectError, match="class Charge, which the union lacks"):
        ledger(Twin | record("Note", "text")).local(data_of=old).advance_time(60)


@pytest.mark.parametrize(("other", "runs"), [(Twin, False), (Wider, False), (record("Note", "text"), True)])
def test_timer_without_names_of_classes_runs_only_if_its_keys_fit_one_class(other, runs):
    (old := ledger(Charge).local()).book_later(1, Charge(5))
    old.book(2, Charge(6))
    forget_timers_classes(old)
    (new := ledger(other | Charge).local(data_of=old)).advance_time(60, raises=False)
    assert new.entries.get(1) == (Charge(5) if runs else None)


def test_timer_without_names_of_classes_does_not_miss_a_former_default():
    (old := ledger(Charge).local()).book_later(1, Charge(5))
    forget_timers_classes(old)
    union = record("Charge", "cents", ("vat", int, 21)) | record("Note", "text")
    with pytest.raises(ObjectError, match="changes value"):
        ledger(union, Convert("entries.*.vat", to_cents, affects=[], former_default=19)).local(
            data_of=old
        ).advance_time(60)


def test_timer_follows_a_renamed_class_but_does_not_go_to_one_that_shared_a_union_with_its_own():
    (old := ledger(Charge).local()).book_later(1, Charge(5))
    assert ledger(Twin).local(data_of=old).list_timers()[0].error == ""
    ledger(Charge | Twin).local(data_of=old).book(2, Twin(6))
    with pytest.raises(ObjectError, match="value is sent as Charge and read as Twin"):
        ledger(Twin).local(data_of=old).advance_time(60)


def test_timer_gets_the_migrations_from_before_the_union():
    first, last = record("Charge", "euros", "fax"), record("Charge", "cents", ("vat", int, 0))
    (old := ledger(first).local()).book_later(1, first(5, 0))
    old.book(2, first(6, 0))
    steps = (
        Remove("entries.*.fax"),
        Convert("entries.*.euros", to_cents, affects=[]),
        Rename("entries.*.euros", "cents"),
    )
    vat = Convert("entries.*.vat", to_cents, affects=[], former_default=19)
    (new := ledger(record("Twin", "euros") | last, *steps, vat).local(data_of=old)).advance_time(60)
    assert new.all() == [last(500, 1900), last(600, 1900)]


def test_timer_gets_a_convert_of_its_whole_record_from_before_the_union():
    first = record("Charge", "euros")

    def upgrade(old: first) -> Charge:
        return Charge(100 * old.euros)

    (old := ledger(first).local()).book_later(1, first(5))
    (new := ledger(Twin | Charge, Convert("entries.*", upgrade, affects=[])).local(data_of=old)).advance_time(60)
    assert new.all() == [Charge(500)]


def test_timer_of_a_union_gets_a_migration_from_after_the_rollback():
    (old := ledger(Charge | Twin).local()).book_later(1, Charge(5))
    (new := ledger(Charge, Convert("entries.*.cents", to_cents, affects=[])).local(data_of=old)).advance_time(60)
    assert new.all() == [Charge(500)]


def test_timer_with_a_computed_field_that_a_convert_has_outdated_is_refused_like_a_stored_record():
    @dataclass
    class Line:
        price: int
        total: int = 0

        def __post_init__(self):
            self.total = 2 * self.price

    def compute(line: Line) -> Line:
        return Line(line.price)

    (old := ledger(Line).local()).book_later(1, Line(5))
    convert = Convert("entries.*.price", to_cents, affects=[])
    with pytest.raises(ObjectError, match=r"Line.total differs .* add Convert\('entries.\*', function\)"):
        ledger(Line, convert).local(data_of=old).advance_time(60)
    (new := ledger(Line, convert, Convert("entries.*", compute, affects=[])).local(data_of=old)).advance_time(60)
    assert (new.entries[1].price, new.entries[1].total) == (500, 1000)


@pytest.mark.parametrize("other", [Twin, Wider, record("Note", "text")])
def test_older_caller_sends_and_gets_its_class_and_is_refused_the_other(other):
    (old := ledger(Charge).local()).book(1, Charge(5))
    older = caller(ledger(Charge), leader := ledger(other | Charge).local(data_of=old))
    older.book(2, Charge(6))
    assert older.all() == leader.all() == [Charge(5), Charge(6)]
    leader.book(3, other(*[7] * len(other.__match_args__)))
    assert older.entries[2] == Charge(6)
    with pytest.raises(ObjectError, match=r"the result.\* is of another class than Charge.*deploy the nodes' code"):
        older.all()


@pytest.mark.parametrize("sent", [Charge, Twin])
def test_older_caller_keeps_its_class_whatever_the_object_has_stored(sent):
    (old := till(Charge, sent).local()).book(1, Charge(5))
    leader = till(Charge | Twin, Charge | Twin).local(data_of=old)
    caller(till(Charge, sent), leader).note(sent(7))
    assert leader.noted == repr(sent(7))


def test_older_caller_is_not_taken_for_a_class_that_has_its_former_fields():
    leader = ledger(record("Charge", "cents", "vat") | Twin).local()
    with pytest.raises(ObjectError, match=r"^Ledger.book differs .* missing required field `vat`"):
        caller(ledger(Charge), leader).book(1, Charge(5))


def test_caller_that_cannot_name_its_classes_is_refused_unless_its_keys_fit_one_class(monkeypatch):
    monkeypatch.setattr(handles, "SEND_CLASSES", "unknown to release 2.1.0")
    (older := caller(ledger(Charge), ledger(Charge | record("Note", "text")).local())).book(1, Charge(5))
    for call in older.all, lambda: caller(ledger(Charge), ledger(Charge | Twin).local()).book(1, Charge(5)):
        with pytest.raises(ObjectError, match="differs between the caller and the leader"):
            call()


def test_newer_caller_sends_and_gets_the_class_that_the_leader_has():
    newer = caller(ledger(Twin | Charge), leader := ledger(Charge).local())
    newer.book(1, Charge(5))
    with pytest.raises(ObjectError, match=r"value is of another class than Charge.*deploy the caller's code"):
        newer.book(2, Twin(6))
    assert newer.all() == leader.all() == [Charge(5)]


@pytest.mark.parametrize(
    "make",
    [
        record,
        lambda name, field: msgspec.defstruct(name, [(field, int)], tag=True),
        lambda name, field: TypedDict(name, {field: int}),
    ],
)
def test_value_of_a_class_that_the_code_lacks_can_be_replaced(make):
    card, sepa = make("Card", "last4"), make("Sepa", "iban")
    old = Table(Map[int, card]).set(1, card(last4=1))
    Table(Map[int, card | sepa], old).set(1, sepa(iban=2))
    assert old.set(1, card(last4=3)).object.rows[1] == card(last4=3)


def test_known_class_with_a_newer_field_is_not_replaced_beside_an_unknown_one():
    newer, sepa = record("Charge", "cents", ("fee", int, 0)), record("Sepa", "iban")
    old = Table(Map[int, list[Charge]]).set(1, [])
    Table(Map[int, list[newer | sepa]], old).set(1, [sepa(1), newer(5, 2)]).set(2, [newer(5, 2)])
    with pytest.raises(ObjectError, match=r"could lose rows.\*.\*.fee, which"):
        old.set(1, [Charge(1)])
    with pytest.raises(ObjectError, match=r"could lose Charge.fee, which"):
        old.set(2, [Charge(1)])


@pytest.mark.parametrize("has_entries", [True, False])
def test_timer_is_refused_if_its_class_may_have_joined_before_or_after_a_convert(has_entries):
    convert = Convert("entries.*.cents", to_cents, affects=[])
    (old := till(Charge, Twin).local()).note_later(Twin(7))
    if has_entries:
        old.book(1, Charge(5))
    till(Charge, Twin, convert).local(data_of=old).note(Twin(0))
    with pytest.raises(
        ValueError, match="does not show whether it was meant for this record's class: name the classes"
    ):
        till(Charge | Twin, Twin, convert).local(data_of=old).advance_time(60)


@pytest.mark.parametrize(
    ("before", "path", "cents"),
    [
        (Charge | Twin, "entries.*.cents", 700),
        (Charge, "entries.*.<Twin>.cents", 700),
        (Charge, "entries.*.<Charge>.cents", 7),
    ],
)
def test_timer_runs_if_the_object_or_the_path_shows_whether_a_convert_is_meant_for_its_class(before, path, cents):
    (old := till(before, Twin).local()).note_later(Twin(7))
    old.book(1, Charge(5))
    (new := till(Charge | Twin, Twin, Convert(path, to_cents, affects=[])).local(data_of=old)).advance_time(60)
    assert new.noted == repr(Twin(cents))


@pytest.mark.parametrize("is_timer", [True, False])
def test_former_default_does_not_reach_a_class_that_has_gained_the_field_after_the_convert(is_timer):
    charge, wider = record("Charge", "cents", ("vat", int, 21)), record("Wider", "cents", "reason", ("vat", int, 0))
    convert = Convert("entries.*.vat", to_cents, affects=[], former_default=19)
    (old := ledger(Charge | Wider).local()).book(0, Wider(5, 1))
    (old.book_later if is_timer else old.book)(1, Wider(5, 1))
    new = ledger(charge | wider, convert).local(data_of=old)
    with pytest.raises((ValueError, ObjectError), match=r"names no class, .* first run migrate_object\(\)"):
        new.advance_time(60) if is_timer else new.all()
    (deployed := ledger(charge | Wider, convert).local(data_of=old)).advance_time(600)
    deployed.migrate_object()
    assert new.all() == [wider(5, 1, 0)] * 2


def test_timer_with_a_deleted_field_runs_after_the_advised_remove():
    (old := ledger(first := record("Charge", "cents", "fax")).local()).book_later(1, first(5, 1))
    with pytest.raises(ObjectError, match="add a Remove of a deleted field"):
        ledger(Charge).local(data_of=old).advance_time(60)
    (new := ledger(Charge, Remove("entries.*.fax")).local(data_of=old)).advance_time(60)
    assert new.all() == [Charge(5)]
