"""Each advice of an `ObjectError` is followed, and then the call works."""

import re
from dataclasses import make_dataclass
from decimal import Decimal
from enum import IntEnum, StrEnum
from typing import NamedTuple

import msgspec
import pytest

from tests.typed_raft.objects.in_process import ClockedStore
from tests.typed_raft.objects.local_objects import Table, forget_classes, hashes
from typed_raft import Convert, Map, ObjectError, Remove, Rename, Replicated, SortedMap, ToMap, command, query
from typed_raft.objects.execution import order_index


def advice(pattern, function):
    """Return the match of a pattern in the error of a function."""
    with pytest.raises(ObjectError, match=pattern) as raised:
        function()
    return re.search(pattern, str(raised.value))


def named_migration(pattern, action, function=None):
    """Return the migration that the error of an action spells out."""
    return eval(
        advice(pattern, action)[1],
        {each.__name__: each for each in (Convert, Remove, Rename, ToMap)} | {"function": function},
    )


def steps(*migrations):
    return {"migrations": list(migrations)}


def record(frozen=True, **fields):
    return make_dataclass("Order", [(name, type(each), each) for name, each in fields.items()], frozen=frozen)


def converter(old, new, function):
    def convert(value: old) -> new:
        return function(value)

    return convert


def shop(fields, of=None, methods=(), **options):
    """Return a local object. Each field is a type, or a type with a default."""
    body = {name: each[1] for name, each in fields.items() if isinstance(each, tuple)}
    body["__annotations__"] = {name: each[0] if isinstance(each, tuple) else each for name, each in fields.items()}

    def put(self, name: str, value: int) -> None:
        setattr(self, name, value)

    body |= {each.__name__: command(each) for each in (put, *methods)}
    return type("Shop", (Replicated,), body, **options).local(data_of=of)


# --- stored values ---------------------------------------------------------------------------------------------

RENAME, REMOVE, CONVERT = r"add (Rename\(.*?\))", r"(Remove\(.*?\))", r"add (Convert\(.*?\))"


@pytest.mark.parametrize(("pattern", "total"), [(RENAME, 50), (REMOVE, 0)])
def test_field_of_a_record_is_renamed_or_removed(pattern, total):
    before, after = record(sum=0), record(total=0)
    old = Table(Map[int, before]).set(1, before(50))
    step = named_migration(pattern, lambda: Table(Map[int, after], old).object.rows[1])
    assert Table(Map[int, after], old, options=steps(step)).object.rows[1] == after(total)


@pytest.mark.parametrize(("pattern", "total"), [(RENAME, 50), (REMOVE, 0)])
def test_field_of_the_class_is_renamed_or_removed(pattern, total):
    (old := shop({"sum": (int, 0)})).put("sum", 50)
    step = named_migration(pattern, lambda: shop({"total": (int, 0)}, old).total)
    assert shop({"total": (int, 0)}, old, migrations=[step]).total == total


def test_field_is_removed_if_both_of_its_names_hold_data():
    old = shop({"sum": (int, 0), "total": (int, 0)})
    old.put("sum", 1), old.put("total", 2)
    first = Rename("sum", "total")
    step = named_migration(REMOVE, lambda: shop({"total": (int, 0)}, old, migrations=[first]).total)
    assert shop({"total": (int, 0)}, old, migrations=[first, step]).total == 2


Before, After = IntEnum("Size", "S M"), IntEnum("Size", "XS S M")
Point = NamedTuple("Point", [("x", int), ("y", int)])  # noqa: UP014  # two versions have one name
Swapped = NamedTuple("Point", [("y", int), ("x", int)])  # noqa: UP014  # likewise
CONVERSIONS = [
    (int, 5, Decimal, Decimal),
    (int, 5, str, str),
    (Before, Before.M, After, lambda size: After[size.name]),
    (Point, Point(1, 2), Swapped, lambda point: Swapped(point.y, point.x)),
    (str, "a", list[str], lambda text: [text]),
]


@pytest.mark.parametrize("was_written_since", [False, True])
@pytest.mark.parametrize(("before", "value", "after", "function"), CONVERSIONS)
def test_value_is_converted(before, value, after, function, was_written_since):
    old = Table(Map[int, before]).set(1, value)
    new, expected = Table(Map[int, after], old), {1: function(value)}
    if was_written_since:
        expected[2] = function(value)
        new.set(2, expected[2])
    step = named_migration(CONVERT, lambda: new.object.rows[1], converter(before, after, function))
    assert dict(Table(Map[int, after], old, options=steps(step)).object.rows) == expected


def struct(name, **fields):
    return msgspec.defstruct(name, [(key, type(each), each) for key, each in fields.items()], tag=True)


@pytest.mark.parametrize("was_written_since", [False, True])
@pytest.mark.parametrize("refund", [struct("Refund", id=0), struct("Refund", why=0), struct("Refund", id=0, sum=0)])
def test_tagged_struct_from_before_its_union_is_converted(refund, was_written_since):
    before, after = struct("Payment", id=0, sum=0), struct("Payment", id=0, total=0)
    old = Table(Map[int, before]).set(1, before(1, 50))
    new, expected = Table(Map[int, after | refund], old), {1: after(1, 50)}
    if was_written_since:
        expected |= {2: after(2, 7), 3: refund(3)}
        new.set(2, expected[2]).set(3, expected[3])
    function = converter(before, after | refund, lambda payment: after(payment.id, payment.sum))
    if "takes each class of the union, and both names" in advice(".*", lambda: new.object.rows[1])[0]:
        function = converter(
            struct("Payment", id=0, sum=0, total=0) | refund,
            after | refund,
            lambda each: each if isinstance(each, refund) else after(each.id, each.sum or each.total),
        )
    step = named_migration(CONVERT, lambda: new.object.rows[1], function)
    assert dict(Table(Map[int, after | refund], old, options=steps(step)).object.rows) == expected


def test_migration_of_a_class_from_before_its_union_is_replaced_by_one_of_the_whole_record():
    before, after, other = record(sum=0), record(total=0), make_dataclass("Refund", [("why", str)])
    old = Table(Map[int, before]).set(1, before(50))
    first = Rename("rows.*.<Order>.sum", "total")
    forget_classes(old.object)
    advice(
        "a Convert of the whole record",
        lambda: Table(Map[int, after | other], old, options=steps(first)).object.rows[1],
    )
    whole = Convert("rows.*", converter(before, after | other, lambda order: after(order.sum)))
    assert Table(Map[int, after | other], old, options=steps(whole)).object.rows[1] == after(50)


def test_unreadable_value_gets_a_default_or_is_replaced():
    before, after = record(item=""), make_dataclass("Order", [("item", str), ("count", int)])
    old = Table(Map[int, before]).set(1, before("tea"))
    advice("give new fields a default.*or replace the value", lambda: Table(Map[int, after], old).object.rows[1])
    assert Table(Map[int, record(item="", count=1)], old).object.rows[1].count == 1
    assert Table(Map[int, after], old).set(1, after("tea", 2)).object.rows[1].count == 2


def test_function_is_made_to_take_the_stored_type():
    old = Table(Map[int, int]).set(1, 5)

    def converted(taken):
        step = Convert("rows.*", converter(taken, str, str))
        return Table(Map[int, str], old, options=steps(step)).object.rows[1]

    advice("let the function take the stored type too", lambda: converted(Decimal))
    assert converted(int | Decimal) == "5"


def test_parameter_is_annotated_with_the_stored_type():
    old = Table(Map[int, int]).set(1, 5)

    def converted(taken):
        step = Convert("rows.*", converter(taken, int, lambda euros: int(euros) * 100))
        return Table(Map[int, int], old, options=steps(step)).object.rows[1]

    advice("annotate the parameter with the stored type", lambda: converted(str))
    assert converted(int) == 500


def test_dict_becomes_a_map_and_a_list_becomes_a_dict_first():
    def fill(self) -> None:
        self.stock.append("tea")

    (old := shop({"stock": (list[str], [])}, methods=[fill])).fill()
    fields = {"stock": Map[str, int]}
    step = named_migration(r"add (ToMap\(.*?\))", lambda: len(shop(fields, old).stock))
    advice("a Convert before ToMap", lambda: len(shop(fields, old, migrations=[step]).stock))
    first = Convert("stock", converter(list[str], dict[str, int], lambda items: dict.fromkeys(items, 1)))
    assert dict(shop(fields, old, migrations=[first, step]).stock) == {"tea": 1}


def test_list_of_migrations_is_restored_or_the_newer_code_is_deployed():
    first, second = Convert("a", converter(int, int, abs)), Rename("b", "c")
    fields = {"a": (int, 0), "c": (int, 0)}
    (new := shop(fields, migrations=[first])).put("a", 1)
    advice("restore the list", lambda: shop(fields, new, migrations=[second, first]).a)
    advice("restart the node with the newer code", lambda: shop(fields, new).a)
    advice("restart every node with the new code", shop(fields, new).migrate_object)
    assert (restored := shop(fields, new, migrations=[first, second])).a == 1
    assert restored.migrate_object() == 0


# --- fields that a class lacks ---------------------------------------------------------------------------------

Faxed, Plain = record(frozen=False, item="", fax=""), record(frozen=False, item="")


def test_value_with_a_newer_field_is_changed_in_place_or_by_the_newer_code():
    old = Table(Map[int, Plain], new := Table(Map[int, Faxed]).set(1, Faxed("vase", "123")))
    advice("upgrade the node, or declare the field here", lambda: old.set(1, Plain("bowl")))
    old(lambda t: setattr(t.rows[1], "item", "bowl"))
    assert new.object.rows[1] == Faxed("bowl", "123")
    assert new.set(1, Faxed("cup")).object.rows[1] == Faxed("cup")


@pytest.mark.parametrize("holder", ["sender", "receiver"])
def test_deleted_field_is_removed_also_in_an_object_that_got_it_by_a_call(holder):
    def shop_of(order, *migrations):
        class Shop(Replicated, migrations=migrations):
            orders: Map[int, order]

            @command
            def put(self, value: order) -> None:
                self.orders[1] = value

            @command
            def share(self) -> None:
                self.call_on(Shop.put, "receiver", self.orders[1])

        return Shop

    (first := shop_of(Faxed).local("sender")).put(Faxed("vase", "123"))
    (sender := shop_of(Plain).local("sender", data_of=first)).share()
    sender.advance_time(0)
    old = type(sender).local(holder, beside=sender)
    advice("add a Remove of its path to the migrations of Shop", lambda: old.put(Plain("bowl")))
    (new := shop_of(Plain, Remove("orders.*.fax")).local(holder, data_of=old)).put(Plain("bowl"))
    assert hashes(new)["orders"] == {"1": '[ "v1",{"item":"bowl"}]'}


def test_deleted_field_inside_a_set_is_removed():
    before, after = record(item="", fax=""), record(item="")
    old = Table(Map[int, set[before]]).set(1, {before("vase", "123")})
    advice("add a Remove", lambda: Table(Map[int, set[after]], old).set(1, set()))
    assert Table(Map[int, set[after]], old, options=steps(Remove("rows.*.*.fax"))).set(1, set()).object.rows[1] == set()


# --- keys ------------------------------------------------------------------------------------------------------


def test_entry_of_a_lost_member_is_moved_by_a_class_with_both():
    grey, gray, both = (StrEnum("Color", each) for each in ("GREY", "GRAY", "GREY GRAY"))
    new = Table(Map[gray, int], old := Table(Map[grey, int]).set(grey.GREY, 5))
    new.write_another_field()
    advice("declare both members, and move or delete the entry", lambda: new.object.rows.get(gray.GRAY))
    Table(Map[both, int], old)(lambda t: t.rows.update({both.GRAY: t.rows.pop(both.GREY)}))
    assert dict(new.object.rows) == {gray.GRAY: 5}


@pytest.mark.parametrize(
    ("before", "key", "after", "new_key"),
    [(Map[int, int], 1, Map[str, int], "1"), (Map[tuple[int], int], (1,), Map[tuple[int, int], int], (1, 0))],
)
def test_entries_with_keys_of_another_type_are_copied_or_cleared(before, key, after, new_key):
    def copy(self) -> None:
        self.copied[new_key] = self.rows[key]

    new = Table(after, old := Table(before).set(key, 5))
    new.write_another_field()
    advice(r"restore its type, and copy the entries .* or clear\(\) it", lambda: len(new.object.rows))
    (both := shop({"rows": before, "copied": after, "count": (int, 0)}, old.object, [copy])).copy()
    assert dict(both.copied) == {new_key: 5}
    new(lambda t: t.rows.clear())
    assert len(new.object.rows) == 0


def test_map_that_became_a_plain_value_is_copied():
    def copy(self) -> None:
        self.copied = dict(self.rows)

    old = Table(Map[int, int]).set(1, 5)
    with pytest.raises(
        ObjectError, match=r"restore its type, and copy the entries to a new field with a command\.(\n|$)"
    ):
        _ = shop({"rows": (dict[int, int], {})}, old.object).rows
    (both := shop({"rows": Map[int, int], "copied": (dict[int, int], {})}, old.object, [copy])).copy()
    assert both.copied == {1: 5}


def test_index_is_built(monkeypatch):
    monkeypatch.setattr(order_index, "SORTED_MAX", 1)
    new = Table(SortedMap[int, int], Table(Map[int, int]).set(2, 0).set(1, 0)).object
    advice(r"run migrate_object\(\)", lambda: list(new.rows))
    new.migrate_object()
    assert list(new.rows) == [1, 2]


# --- calls and timers ------------------------------------------------------------------------------------------


def wallet_of(*migrations, name="pay", parameter="amount"):
    names = {}
    exec(f"def {name}(self, {parameter}: int) -> None:\n self.spent += {parameter}", names)

    def plan(self, amount: int) -> None:
        self.call_later(60, getattr(self, name), amount)

    body = {"__annotations__": {"spent": int}, "spent": 0, name: command(names[name]), "plan": command(plan)}
    return type("Wallet", (Replicated,), body, migrations=migrations)


def caller(cls, leader):
    return cls.open(leader._replicated_access.connection.store, "local")


def to_cents(euros: int) -> int:
    return 100 * euros


@pytest.mark.parametrize("is_caller_older", [False, True])
def test_named_side_gets_the_other_code(is_caller_older):
    old, new = wallet_of(), wallet_of(Convert("spent", to_cents, affects=["pay"]))
    ours, theirs = (old, new) if is_caller_older else (new, old)
    leader = theirs.local()
    source, target = advice(r"deploy the (\w+)'s? code to the (\w+)", lambda: caller(ours, leader).pay(1)).groups()
    assert (source, target) == (("nodes", "caller") if is_caller_older else ("caller", "nodes"))
    caller(new, leader := new.local(data_of=leader)).pay(1)
    assert leader.spent == 1


def test_migration_declares_that_it_does_not_affect_a_call_or_a_failed_timer():
    (old := wallet_of().local()).plan(1)
    leader = wallet_of(Convert("spent", to_cents)).local(data_of=old)
    advice(r"declare affects=\[...\] in that Convert, without 'pay'", lambda: caller(type(old), leader).pay(2))
    leader.advance_time(3600, raises=False)
    (failed,) = leader.list_timers(failed=True)
    assert "and call retry_timer" in failed.error
    leader = wallet_of(Convert("spent", to_cents, affects=[])).local(data_of=old)
    caller(type(old), leader).pay(2)
    leader.retry_timer(failed.timer)
    leader.advance_time(0)
    assert leader.spent == 3


def test_timer_that_a_migration_affects_is_cancelled_and_set_again():
    (old := wallet_of().local()).plan(1)
    (timer,) = (new := wallet_of(Convert("spent", to_cents, affects=["pay"])).local(data_of=old)).list_timers()
    assert "cancel the timer, and set it again" in timer.error
    new.cancel_timer(timer.timer)
    new.plan(100)
    new.advance_time(60)
    assert (new.spent, new.list_timers()) == (100, [])


def test_timer_keeps_its_parameters_or_its_method_is_renamed():
    (old := wallet_of().local()).plan(1)
    (timer,) = wallet_of(parameter="cents", name="pay").local(data_of=old).list_timers()
    assert re.search("old parameters .* a new name needs a Rename|deploy the newer code", timer.error)
    (new := wallet_of(Rename("pay", "charge"), name="charge").local(data_of=old)).advance_time(60)
    assert new.spent == 1


# --- mistakes in a method --------------------------------------------------------------------------------------


@pytest.mark.parametrize("mark", [query, lambda function: function])
@pytest.mark.parametrize("code", ["self.items.append(1)", "self.items = [1]", "self.call_later(0, self.add)"])
def test_method_is_marked_as_a_command(mark, code):
    def list_of(decorator):
        class Items(Replicated):
            items: list[int] = []  # noqa: RUF012  # every object gets a copy

            @command
            def add(self) -> None:
                self.items.append(1)

            @decorator
            def change(self) -> None:
                exec(code)

        return Items.local()

    advice("@command", list_of(mark).change)
    (marked := list_of(command)).change()
    marked.advance_time(0)
    assert marked.items == [1]


def test_call_of_another_object_uses_call_on():
    class Counter(Replicated):
        count: int = 0

        @command
        def add(self) -> None:
            self.count += 1

        @command
        def forward(self, is_direct: bool) -> None:
            other.add() if is_direct else self.call_on(Counter.add, "other")

    other = Counter.local("other", beside=(first := Counter.local()))
    advice("call_on for another", lambda: first.forward(is_direct=True))
    first.forward(is_direct=False)
    first.advance_time(0)
    assert other.count == 1


def test_class_is_added_to_the_node_and_a_key_of_another_type_is_deleted():
    class Inbox(Replicated):
        mails: Map[int, int]

        @command
        def add(self) -> None:
            self.mails[1] = 1

    class Sender(Replicated):
        @command
        def send(self) -> None:
            self.call_on(Inbox.add, "ann")

    store = ClockedStore(Sender)
    advice("add it to --objects", Sender.open(store, "a").send)
    store.host.classes["Inbox"] = Inbox
    store.execute_command("SET", "object:Inbox:ann/mails", "text")
    advice("holds no hash: delete that key", Inbox.open(store, "ann").add)
    store.execute_command("DEL", "object:Inbox:ann/mails")
    Sender.open(store, "a").send()
    store.advance(1)
    assert dict(Inbox.open(store, "ann").mails) == {1: 1}
