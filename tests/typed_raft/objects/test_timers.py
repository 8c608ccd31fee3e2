"""The rules of timers, on a local object: what is refused, what the clock does, and how a class may change."""

from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from zoneinfo import ZoneInfo

import pytest

from tests.typed_raft.objects.agenda import Agenda
from tests.typed_raft.objects.in_process import START, ClockedStore
from typed_raft import Map, ObjectError, Rename, Replicated, Timer, command, query


@dataclass
class Invoice:
    total: Decimal
    due: datetime


class Base(Replicated):
    @command
    def tick(self) -> None: ...


class Office(Base):
    received: Invoice | None = None

    @command
    def do(self, code: str) -> None:
        exec(code, globals(), {"self": self})

    @query
    def look(self, code: str) -> None:
        exec(code, globals(), {"self": self})

    @command
    def send(self, invoice: Invoice) -> Timer:
        return self.call_at(invoice.due, self.receive, invoice)

    @command
    def receive(self, invoice: Invoice) -> None:
        self.received = invoice

    @command
    def tick(self) -> None:
        self.call_later(0, self.tick)

    def helper(self) -> None: ...


@pytest.mark.parametrize(
    ("code", "kind", "text"),
    [
        ("self.call_later(1, self.receive, 5)", TypeError, "Argument 'invoice' of Office.receive"),
        ("self.call_later(1, self.receive)", TypeError, "needs the argument 'invoice'"),
        ("self.call_later(1, self.tick, 1)", TypeError, "takes 0 positional"),
        ("self.call_later(1, self.tick, fast=True)", TypeError, "no parameter 'fast'"),
        ("self.call_later(1, self.helper)", TypeError, "of its own object with @command"),
        ("self.call_later(1, self.look, '')", TypeError, "of its own object with @command"),
        ("self.call_later(1, lambda: None)", TypeError, "of its own object with @command"),
        ("self.call_later(1, Office.local().tick)", TypeError, "of its own object with @command"),
        ("self.call_later(1, super(Office, self).tick)", TypeError, "which Office overrides"),
        ("self.call_later('5', self.tick)", TypeError, "timedelta or a number of seconds"),
        ("self.call_later(float('nan'), self.tick)", ValueError, "NaN"),
        ("self.call_later(timedelta(days=3_000_000), self.tick)", OverflowError, "year 10000"),
        ("self.call_at(datetime(2031, 1, 1), self.tick)", ValueError, "needs a time zone"),
        ("self.call_at(5, self.tick)", TypeError, "must be a datetime"),
        ("self.call_later(1, self.do, 'x' * 70_000)", ObjectError, "exceed 65536 bytes"),
        ("self.cancel_timer(None)", TypeError, "Expected a Timer"),
        ("self.delete_object(); self.call_later(1, self.tick)", ObjectError, r"after delete_object\(\)"),
        ("self.advance_time(1)", ObjectError, "outside its methods"),
    ],
)
def test_wrong_timer_fails_the_call_that_sets_it(code, kind, text):
    office = Office.local()
    with pytest.raises(kind, match=text):
        office.do(f"self.call_later(1, self.tick); {code}")
    assert office.list_timers() == []


@pytest.mark.parametrize("code", ["self.call_later(1, self.tick)", "self.cancel_timer(Timer('x'))"])
def test_query_cannot_change_timers(code):
    with pytest.raises(ObjectError, match="A query must not change"):
        Office.local().look(code)


def test_timer_cannot_be_set_from_outside_but_can_be_cancelled():
    office = Office.local()
    with pytest.raises(ObjectError, match="inside a method with @command"):
        office.call_later(1, office.tick)
    timer = office.send(Invoice(Decimal(1), START))
    assert [office.cancel_timer(timer), office.cancel_timer(timer)] == [True, False]


def test_arguments_keep_their_types_and_a_time_is_rounded_up():
    office = Office.local(now=START)
    invoice = Invoice(Decimal("2.50"), datetime(2030, 1, 1, 1, 0, 1, 1, ZoneInfo("Europe/Berlin")))
    office.send(invoice)
    office.advance_time(1)
    assert office.received is None
    office.advance_time(timedelta(milliseconds=1))
    assert repr(office.received) == repr(invoice)


def test_timer_of_a_deleted_object_does_not_cancel_one_of_its_successor():
    agenda = Agenda.local(now=START)
    agenda.set(1, 5)
    old = agenda.timers[1]
    agenda.delete_object()
    agenda.set(1, 5)
    assert not agenda.cancel_timer(old)


def test_advance_time_raises_what_a_timer_raises_and_stops_there():
    agenda = Agenda.local(now=START)
    agenda.toggle(1)
    agenda.set(1, 5)
    with pytest.raises(LookupError):
        agenda.advance_time(60)
    (info,) = agenda.list_timers()
    assert (info.error, info.attempts, info.arguments) == ("LookupError: 1", 1, {"number": 1, "repeats": 0})
    assert "raise LookupError(number)" in info.traceback
    assert (agenda.cluster_time, agenda.rang) == (START + timedelta(seconds=5), [])


def test_advance_time_ends_an_endless_chain_of_immediate_timers(monkeypatch):
    monkeypatch.setattr("typed_raft.objects.caller.local_store.CHAIN_MAX", 50)
    office = Office.local()
    office.tick()
    with pytest.raises(ObjectError, match="keep setting others"):
        office.advance_time(1)


def test_advance_time_is_refused_backwards_and_for_a_cluster():
    with pytest.raises(ValueError, match="cannot go back"):
        Agenda.local().advance_time(-1)
    with pytest.raises(ObjectError, match=r"from local\(\)"):
        Agenda.open(ClockedStore(Agenda), "main").advance_time(1)


def test_local_clock_starts_at_the_current_time():
    before = datetime.now(UTC) - timedelta(milliseconds=1)
    assert before <= Agenda.local().cluster_time <= datetime.now(UTC)


@pytest.mark.parametrize("opened", [Office.local, lambda: Office.open(ClockedStore(Office), "main")])
def test_list_timers_is_limited_and_includes_the_changes_of_its_own_call(opened):
    office = opened()
    office.do("for n in range(5): self.call_later(10 + n, self.do, str(n))")
    office.do(
        "self.cancel_timer(self.list_timers(limit=1)[0].timer); self.call_later(11.5, self.do, 'new')\n"
        "assert [each.arguments['code'] for each in self.list_timers(limit=3)] == ['1', 'new', '2']"
    )
    assert len(office.list_timers(limit=2)) == 2


class Old(Replicated):
    counts: Map[str, int]

    @command
    def start(self) -> None:
        self.counts["a"] = 1
        self.call_later(5, self.add, "a")
        self.call_later(5, self.note, "text")

    @command
    def add(self, name: str) -> None: ...

    @command
    def note(self, text: str) -> None: ...


class New(Replicated, stored_as="Old", migrations=[Rename("counts", "totals")]):
    totals: Map[str, int]

    @command
    def add(self, name: str, amount: int = 10) -> None:
        self.totals[name] += amount

    @command
    def note(self, text: int) -> None: ...


def test_timers_survive_a_migration_and_one_that_no_longer_fits_fails_visibly():
    old = Old.local()
    old.start()
    new = New.local(data_of=old)
    new.migrate_object()
    new.advance_time(600, raises=False)
    (failed,) = new.list_timers(failed=True)
    assert (new.totals, new.list_timers()) == ({"a": 11}, [])
    assert "Argument 'text' of New.note does not match" in failed.error


def test_class_may_keep_fields_and_methods_with_the_names_of_timer_operations():
    class Earlier(Replicated):
        cluster_time: int = 3
        list_timers: Map[str, int]

        @command
        def cancel_timer(self, name: str) -> int:
            self.list_timers[name] = self.cluster_time
            return len(self.list_timers)

    earlier = Earlier.local()
    assert (earlier.cancel_timer("a"), earlier.list_timers, earlier.cluster_time) == (1, {"a": 3}, 3)
