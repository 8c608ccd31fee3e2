"""Calls and timers from another version of the class than the leader's, and migrations of methods and keys."""

import json
import textwrap
from decimal import Decimal

import pytest

from protocol.objects import UNKNOWN_VERSION, VERSION_MARK
from tests.typed_raft.objects.in_process import ClockedStore
from tests.typed_raft.objects.local_objects import hashes
from typed_raft import ObjectError

PRELUDE = """
from collections import OrderedDict, deque
from dataclasses import dataclass, field, replace
from datetime import datetime
from decimal import Decimal
from enum import Enum, StrEnum
from typing import Literal, NamedTuple
from uuid import UUID, uuid4
from pydantic import BaseModel, ConfigDict
from typed_raft import Convert, Map, Remove, Rename, Replicated, SortedMap, ToMap, command, query
def cents(euros: int) -> int: return 100 * euros
def upper(old: str) -> str: return old.upper()
def number(old: str) -> int: return int(old)
"""
DO = """
@command
def do(self, code: str) -> None:
    exec(code, globals() | {"self": self})
"""


def define(body, types="", options="", of=None):
    """Return a local object of a class, which shares its data with `of`, and the names of its module."""
    body = textwrap.indent(DO + body.replace("; ", "\n"), "    ")
    source = f"{PRELUDE}{types}\nclass Shop(Replicated, {options}):{body}"
    exec(source, names := {"__name__": __name__})
    shop = names["Shop"].local(data_of=of)
    vars(shop)["names"] = type("Names", (), names)
    return shop


def calling(caller, leader):
    return type(caller).open(leader._replicated_access.connection.store, "local")


def row(fields, name="Row"):
    return f"@dataclass\nclass {name}: {fields}\n"


ROWS = """rows: Map[int, Row]
@query
def get(self, key: int) -> Row: return self.rows[key]
@command
def put(self, key: int, value: Row) -> None: self.rows[key] = value
@command
def put_later(self, key: int, value: Row) -> None: self.call_later(1, self.put, key, value)
"""


def test_conversion_that_keeps_the_type_refuses_only_calls_with_its_record_and_names_the_older_side():
    old = define(ROWS, row("price: int"))
    new = define(ROWS, row("price: int"), "migrations=[Convert('rows.*.price', cents)]", of=old)
    old.put(1, old.names.Row(5))
    for caller, leader, side in (old, new, "caller"), (new, old, "leader"):
        shop = calling(caller, leader)
        calls = "shop.get(1)", "shop.rows[1]", "dict(shop.rows)", "shop.put(1, Row(1))", "next(shop.get.watch(1))"
        for call in calls:
            with pytest.raises(ObjectError, match=f"migration 1.* change.*the {side}'s code is older"):
                eval(call, {"shop": shop, "Row": caller.names.Row})
        shop.do("")
        assert (len(shop.rows), list(shop.rows)) == (1, [1])
    assert new.get(1).price == 500


def test_converted_plain_field_is_refused_and_a_renamed_one_is_read_even_if_its_name_is_reused():
    (old := define("a: int = 0; total: int = 0")).do("self.a = self.total = 5")
    steps = "migrations=[Rename('a', 'b'), Convert('total', cents)]"
    new = define("a: int = 0; b: int = 0; total: int = 0", "", steps, of=old)
    assert (calling(old, new).a, calling(new, old).b) == (5, 5)
    for read in lambda: calling(old, new).total, lambda: calling(new, old).total, lambda: calling(new, old).a:
        with pytest.raises(ObjectError, match="is older, so deploy"):
            read()


@pytest.mark.parametrize(
    ("sent", "value", "read", "is_right"),
    [
        ("int", "1250", "Decimal", False),
        ("Decimal", "Decimal(5)", "int", False),
        ("bytes", "b'abc'", "str", False),
        ("dict[int, int]", "{1: 1}", "dict[str, int]", False),
        ("int | None", "None", "int", False),
        ("int | None", "1", "int", True),
        ("int", "1", "int | None", True),
        ("Literal['a', 'b']", "'b'", "Literal['a']", False),
        ("Literal['a', 'b']", "'a'", "Literal['a']", True),
        ("list[A | B]", "[B(1)]", "list[A | C]", False),
        ("list[A | B]", "[A(1)]", "list[A | C]", True),
        ("A", "A(1)", "B", False),
        ("A", "A(1)", "Required", False),
    ],
)
def test_argument_or_result_of_a_changed_type_is_right_or_refused_before_any_change(sent, value, read, is_right):
    types = row("a: int = 0", "A") + row("b: int = 0", "B") + row("c: int", "C") + row("a: int; b: int", "Required")
    body = "n: int = 0\n@command\ndef give(self) -> {0}: self.n += 1;return {1}\n"
    body += "@command\ndef take(self, x: {0}) -> str: self.n += 1;return repr(x)"
    sender = define(body.format(sent, value), types)
    reader, given = define(body.format(read, value), types, of=sender), eval(value, dict(vars(sender.names)))
    for call in lambda: repr(calling(reader, sender).give()), lambda: calling(sender, reader).take(given):
        if is_right:
            assert call() == repr(given)
        else:
            with pytest.raises(ObjectError, match=r"differs between the caller and the leader.* deploy the"):
                call()
    assert sender.n == 2 * is_right


def test_added_parameter_is_refused_only_where_it_is_used_or_required():
    old = define("@query\ndef f(self, a: int) -> int: return a")
    new = define("@query\ndef f(self, a: int, b: int = 1) -> int: return a + b", options="version=2")
    assert (calling(old, new).f(1), calling(new, old).f(1)) == (2, 1)
    with pytest.raises(ObjectError, match=r"lacks the parameter 'b'.*the leader's code is older"):
        calling(new, old).f(1, 2)
    with pytest.raises(ObjectError, match="needs the parameter 'b'"):
        calling(old, define("@query\ndef f(self, a: int, b: int) -> int: return a")).f(1)


def test_added_field_works_across_versions_until_its_default_would_hide_or_replace_data():
    old = define(ROWS, row("a: int"))
    new = define(ROWS, row("a: int; points: int = 0"), of=old)
    old.put(1, old.names.Row(1))
    assert calling(new, old).get(1) == new.names.Row(1, 0)
    (behind := calling(old, new)).put(1, old.names.Row(2))
    new.do("self.rows[1].points = 70")
    with pytest.raises(ObjectError, match="would reset the field points"):
        behind.put(1, behind.get(1))
    with pytest.raises(ObjectError, match=r"the leader lacks the result\.points"):
        calling(new, old).get(1)
    assert new.get(1) == new.names.Row(2, 70)


def test_generated_default_is_not_made_up_by_the_caller():
    (old := define(ROWS, row("a: int"))).do("self.rows[1] = Row(1)")
    with pytest.raises(ObjectError, match=r"the leader lacks the result\.key"):
        calling(define(ROWS, row("a: int; key: UUID = field(default_factory=uuid4)")), old).get(1)


def test_exception_with_a_migrated_record_is_refused():
    (old := define(ROWS, row("price: int"))).do("self.rows[1] = Row(5)")
    new = define(ROWS, row("price: int"), "migrations=[Convert('rows.*.price', cents)]", of=old)
    with pytest.raises(ObjectError, match="raised ValueError with a Row"):
        calling(old, new).do("raise ValueError([self.rows[1]])")
    with pytest.raises(KeyError):
        calling(old, new).do("self.rows[1];{}['a']")


def test_caller_states_its_whole_version_once_and_its_digest_is_only_whitespace():
    old, new = define(ROWS, row("a: int")), define(ROWS, row("a: int; b: int = 0"))
    shop = type(old).open(store := ClockedStore(type(new)), "main")
    for key in range(3):
        shop.put(key, old.names.Row(key))
    sent = [call.arguments for call in store.host.calls]
    assert ["$version" in each for each in sent] == [False, True, False, False]
    assert all(map(VERSION_MARK.match, sent))
    assert json.loads(sent[0]) == {"key": 0, "value": {"a": 0}}
    assert json.loads(store.execute_command("OCALL_RO", "object:Shop:main", "get", "[1]"))["a"] == 1
    for rest, reply in ("}", UNKNOWN_VERSION), ('"$version":[]}', "version in a call of Shop.get is malformed"):
        with pytest.raises(ObjectError, match=reply):
            store.execute_command("OCALL_RO", "object:Shop:main", "get", "{" + " " * 32 + rest)


@pytest.mark.parametrize(
    "record",
    [
        "class Row(BaseModel): model_config = ConfigDict(extra='forbid');a: int;{}",
        "class Row(BaseModel): model_config = ConfigDict(extra='allow');a: int;{}",
        "class Row(NamedTuple): a: int;{}",
        "class Row(NamedTuple): a: int;at: datetime | None = None;{}",
    ],
)
@pytest.mark.parametrize("update", ["self.rows[1] = Row(a=2)", "self.rows[1] = Row(a=self.rows[1].a)"])
def test_older_class_does_not_erase_a_field_of_an_object_that_only_the_newer_has_written(record, update):
    (new := define(ROWS, record.format("points: int = 0"))).do("self.rows[1] = Row(a=1, points=70)")
    with pytest.raises(ObjectError, match="upgrade the node"):
        (old := define(ROWS, record.format(""), of=new)).do(update)
    assert new.rows[1].points == 70
    old.do("del self.rows[1]")


def test_class_that_deleted_a_field_under_release_040_still_replaces_values_and_keeps_the_data():
    (old := define(ROWS, row("a: int; fax: str = ''"))).do("self.rows[1] = self.rows[2] = Row(1, 'f')")
    record = json.loads(hashes(old)[""]["$schema"])
    del record["version"]
    hashes(old)[""]["$schema"] = json.dumps(record)
    for key in 1, 2:
        define(ROWS, row("a: int"), of=old).do(f"self.rows[{key}] = Row(2)")
    assert list(old.rows.values()) == [old.names.Row(2, "f")] * 2


def timed(name, more=""):
    return f"log: list[str] = []\n@command\ndef {name}(self, n: int) -> None: self.log.append('{name}')\n{more}"


def test_timers_follow_a_renamed_method_forwards_and_after_a_rollback():
    (old := define(timed("release"))).do("self.call_later(1, self.release, 1)")
    reused = "@command\ndef release(self, n: int) -> None: self.log.append('another')"
    new = define(timed("expire", reused), "", "migrations=[Rename('release', 'expire')]", of=old)
    new.do("self.call_later(2, self.release, 1);self.call_later(3, self.expire, 1)")
    assert [each.method for each in new.list_timers()] == ["expire", "release", "expire"]
    new.advance_time(2)
    old.advance_time(1)
    assert old.log == ["expire", "another", "release"]


def test_timer_and_call_without_a_version_reach_a_renamed_method():
    (old := define(timed("release"))).do("self.call_later(1, self.release, 1)")
    for timer, text in hashes(old)["$timers"].items():  # as release 0.4.0 wrote it
        hashes(old)["$timers"][timer] = json.dumps({k: v for k, v in json.loads(text).items() if k != "version"})
    (new := define(timed("expire"), "", "migrations=[Rename('release', 'expire')]", of=old)).advance_time(1)
    new._replicated_access.connection.store.execute_command("OCALL", b"", b"release", b"[1]")
    assert new.log == ["expire", "expire"]


def test_alias_names_only_its_own_timers_also_in_a_subclass():
    shop = define(timed("expire", "release = expire"))
    type("Sub", (type(shop),), {"drop": type(shop).expire})
    shop.do("self.call_later(1, self.expire, 1);self.call_later(2, self.release, 1)")
    assert [each.method for each in shop.list_timers()] == ["expire", "release"]


def forget_versions(shop):
    """Leave the record and the timers as release 0.4.0 writes them."""
    for entries, name in (
        (hashes(shop)[""], "$schema"),
        *((hashes(shop)["$timers"], n) for n in hashes(shop)["$timers"]),
    ):
        entries[name] = json.dumps({key: each for key, each in json.loads(entries[name]).items() if key != "version"})


@pytest.mark.parametrize("is_of_040", [False, True])
@pytest.mark.parametrize(
    ("fields", "steps", "expected"),
    [
        ("cost: Decimal", "Convert('rows.*.price', exact), Rename('rows.*.price', 'cost')", Decimal("0.05")),
        ("price: int", "Convert('rows.*.price', cents)", 500),
        ("cost: int", "Convert('rows.*', whole)", 6),
    ],
)
def test_records_in_the_arguments_of_a_timer_are_converted_once(fields, steps, expected, is_of_040):
    body = ROWS + "@command\ndef fill(self, rows: list[Row | None]) -> None: self.rows[1] = rows[1]"
    (old := define(body, row("price: int"))).do("self.rows[0] = Row(1);self.call_later(1, self.fill, [None, Row(5)])")
    if is_of_040:
        forget_versions(old)
    types = row(fields) + row("price: int", "Old") + "def exact(old: int) -> Decimal: return Decimal(old) / 100\n"
    types += "def whole(old: Old) -> Row: return Row(old.price + 1)"
    (new := define(body, types, f"migrations=[{steps}]", of=old)).migrate_object()
    if is_of_040 and isinstance(expected, int):
        with pytest.raises(ObjectError, match=r"Convert.* changes rows.*cancel the timer"):
            new.advance_time(1)
    else:
        new.advance_time(1)
        assert new.rows[1] == new.names.Row(expected)


def test_timer_of_release_040_is_not_converted_by_a_migration_of_that_time():
    shop = define(ROWS, row("price: int"), "migrations=[Convert('rows.*.price', cents)]")
    shop.do("self.rows[0] = Row(1);self.put_later(1, Row(5))")
    forget_versions(shop)
    shop.do("self.rows[0] = Row(2)")
    shop.advance_time(1)
    assert shop.rows[1].price == 5


@pytest.mark.parametrize(
    ("code", "affects"),
    [
        ("self.add(1, 5);self.add_later(2, 7)", None),
        ("self.add(1, 5);self.put_later(2, 7)", []),
        ("self.add_later(2, 7)", "{'add': {'price': cents}}"),
    ],
)
def test_timer_of_release_040_is_refused_if_it_may_precede_a_conversion_of_that_time(code, affects):
    types = row("price: int") + row("amount: int", "Bill")
    (old := define(PRICES, types)).do(code)
    (new := define(PRICES, types, f"migrations=[Convert('rows.*.price', cents, affects={affects})]", of=old)).add(3, 1)
    forget_versions(new)
    assert "migration 1" in new.list_timers()[0].error
    new.advance_time(2000, raises=False)
    assert (2 in new.rows, len(new.list_timers(failed=True))) == (False, 1)


def test_timer_of_release_040_fails_if_a_migration_has_freed_a_name_that_its_record_uses_again():
    (old := define(ROWS, row("a: int; b: int = 0"))).do("self.rows[0] = Row(1, 2)")
    new = define(ROWS, row("a: int; b: int = 0"), "migrations=[Remove('rows.*.b')]", of=old)
    new.put_later(1, new.names.Row(1, 7))
    forget_versions(new)
    with pytest.raises(ObjectError, match=r"Remove.* changes value.*cancel the timer"):
        new.advance_time(1)


def test_conversion_of_the_values_of_a_list_leaves_a_record_in_the_same_union_alone():
    body, types = "x: Map[int, list[int] | Row]", row("a: int")
    (old := define(body, types)).do("self.x.update({1: Row(5), 2: [5]})")
    new = define(body, types, "migrations=[Convert('x.*.*', cents)]", of=old)
    assert dict(new.x) == {1: new.names.Row(5), 2: [500]}


def test_default_of_a_field_that_the_caller_lacks_does_not_reach_a_timer():
    old, new = define(ROWS, row("a: int")), define(ROWS, row("a: int; points: int = 0"))
    with pytest.raises(ObjectError, match="a timer could reset the field points"):
        calling(old, new).put_later(1, old.names.Row(1))


PRICES = """rows: Map[int, Row]; visits: int = 0
@query
def price_of(self, key: int) -> float: return self.rows[key].price
@query
def mean(self) -> float: return sum(each.price for each in self.rows.values()) / len(self.rows)
@query
def bill(self) -> Bill: return Bill(round(3 * self.rows[1].price))
@query
def has_cheaper(self, limit: int) -> bool: return any(each.price < limit for each in self.rows.values())
@query
def complain(self) -> None: raise ValueError(self.rows[1].price)
@command
def add(self, key: int, price: int) -> None: self.rows[key] = Row(price)
@command
def add_later(self, key: int, price: int) -> None: self.call_later(1, self.add, key, price)
@command
def put(self, key: int, value: Row) -> None: self.rows[key] = value
@command
def put_later(self, key: int, price: int) -> None: self.call_later(1, self.put, key, Row(price))
@command
def charge(self, bill: Bill) -> None: self.rows[1].price += 2 * bill.amount
@command
def charge_with(self, pair: tuple[Row, int]) -> None: self.rows[1].price += pair[1]
@command
def offer(self, amount: int) -> None: assert amount > self.rows[1].price
@command
def close(self) -> float: total = self.rows[1].price;self.rows.clear();return total
@command
def drop_cheaper(self, limit: int) -> None: [self.rows.pop(k) for k in list(self.rows) if self.rows[k].price < limit]
@command
def sell(self, key: int) -> None: del self.rows[key]
@command
def credit(self, key: int, amount: int) -> None: self.rows[key].price += amount;self.rows[1].price -= amount
@command
def pay(self, amount: int) -> None: self.rows[1].price += amount
@command
def tip(self, amount: int) -> None: self.rows[self.visits + 1].price += amount
@command
def tip_lowest(self, amount: int) -> None: self.rows[min(self.rows)].price += amount
"""
CONVERSIONS = {
    "number": ("int", "Convert('rows.*.price', cents)"),
    "other number": ("float", "Convert('rows.*.price', rounded)"),
    "record": ("int", "Convert('rows.*', whole)"),
}


@pytest.fixture(params=CONVERSIONS)
def priced(request):
    kind, step = CONVERSIONS[request.param]
    types = row("amount: int", "Bill") + "def rounded(old: float) -> int: return round(100 * old)\n"
    old = define(PRICES, types + row(f"price: {kind}"))
    old.do("self.rows.update({1: Row(5), 2: Row(7), 3: Row(9)})")
    types += row("price: int") + row("price: int", "Old") + "def whole(old: Old) -> Row: return Row(100 * old.price)"
    return old, define(PRICES, types, f"migrations=[{step}]", of=old)


@pytest.mark.parametrize("is_caller_ahead", [False, True])
def test_call_with_any_number_is_refused_across_an_undeclared_conversion_of_numbers(priced, is_caller_ahead):
    old, new = priced
    shop, side = (calling(new, old), "leader") if is_caller_ahead else (calling(old, new), "caller")
    calls = "price_of(1) mean() bill() has_cheaper(2) complain() add(4,4) charge(Bill(3)) offer(4) close() sell(2)"
    for call in calls.split():
        with pytest.raises(
            ObjectError, match=f"may change the meaning of .*declare affects=.*the {side}'s code is older"
        ):
            eval(f"shop.{call}", {"shop": shop, "Bill": (new if is_caller_ahead else old).names.Bill})
    shop.do("self.sell(2)")
    assert (shop.list_timers(limit=5), len(shop.rows), new.rows[1].price) == ([], 2, 500)


@pytest.mark.parametrize(
    "timer",
    [
        "add, 4, 4",
        "drop_cheaper, 600",
        "credit, 2, 1",
        "pay, 1",
        "tip, 1",
        "tip_lowest, 1",
        "charge, Bill(3)",
        "charge_with, (Row(1), 3)",
        "add_later, 4, 6",
        "put_later, 4, 6",
    ],
)
def test_timer_with_a_number_fails_across_an_undeclared_conversion_of_numbers(priced, timer):
    old, new = priced
    old.do(f"self.call_later(1, self.{timer})")
    with pytest.raises(ObjectError, match=r"may change the meaning of .*: cancel the timer"):
        new.advance_time(2)
    assert [new.rows[key].price for key in sorted(new.rows)] == [500, 700, 900]


TILL = """total: int = 0
@command
def pay(self, amount: int) -> int: self.total += amount;return self.total
@command
def renew(self, key: int) -> None: self.total += 1;self.call_later(1000, self.renew, key)
@command
def close(self) -> None: self.total = 0
tip = pay
"""


def till(affects, of=None, body=TILL, more=""):
    return define(body, "", f"migrations=[Convert('total', cents, affects={affects}), {more}]", of=of)


@pytest.mark.parametrize("is_of_040", [False, True])
def test_refused_timer_is_shown_at_once_is_kept_and_runs_after_the_declaration(is_of_040):
    (old := define(TILL)).renew(7)
    if is_of_040:
        forget_versions(old)
    (pending,) = (new := till(None, old)).list_timers()
    assert (pending.attempts, "declare affects=[...] in that Convert, without 'renew'" in pending.error) == (0, True)
    new.advance_time(2000, raises=False)
    assert [each.error for each in new.list_timers(failed=True)] == [pending.error]
    (declared := till(["pay"], old)).retry_timer(pending.timer)
    declared.advance_time(0)
    new.advance_time(1000)  # the next timer is of the current version
    assert new.total == 102


@pytest.mark.parametrize(
    ("method", "text"),
    [
        ("other(self)", "has no command"),
        ("ring(self, n: int, m: int)", "needs the parameter 'm'"),
        ("ring(self, k: int = 0)", "lacks the parameter 'n'"),
        ("ring(self, n: str, m: int = 0)", "Expected `str`"),
    ],
)
def test_timer_of_a_changed_method_shows_its_error_before_it_is_due(method, text):
    (old := define("@command\ndef ring(self, n: int, m: int = 0) -> None: ...")).do("self.call_later(9, self.ring, 1)")
    new = define(f"@command\ndef {method} -> None: ...", of=old)
    assert (old.list_timers()[0].error, text in new.list_timers()[0].error) == ("", True)
    with pytest.raises(ObjectError, match=text):
        new.advance_time(9)


def test_undeclared_conversion_still_affects_calls_after_its_field_is_removed():
    with pytest.raises(ObjectError, match="may change the meaning of amount"):
        calling(define(TILL), till(None, more="Remove('total')")).pay(5)
    assert define(TILL, "", "migrations=[Convert('gone', lambda old: old), Remove('gone')]").pay(5) == 5


def test_timer_of_an_affected_method_is_refused_after_a_rollback():
    (new := till(["close"])).do("self.call_later(1, self.close);self.call_later(2, self.renew, 1)")
    assert ["newer code has set" in each.error for each in define(TILL, of=new).list_timers()] == [True, False]


@pytest.mark.parametrize("release", ["0.4.0", "0.5.0"])
def test_timer_whose_unit_an_earlier_release_has_left_open_is_not_converted(release):
    (old := define(TILL)).do("self.renew(1);self.call_later(1, self.pay, 5)")
    for timer, text in hashes(old)["$timers"].items():
        (record := json.loads(text))["version"] |= {"migrations": 1, "unsure_units": [[1, ["total"], ["int"]]]}
        hashes(old)["$timers"][timer] = json.dumps(record)
    if release == "0.4.0":
        forget_versions(old)
    assert [bool(each.error) for each in till("{'pay': {'amount': cents}}", old).list_timers()] == [True, False]


@pytest.mark.parametrize(
    ("affects", "text"),
    [
        ("'pay'", "needs affects="),
        ("{'pay': cents}", "needs affects="),
        ("['pya']", "'pya', which is no command or query of Shop: choose from close, do, pay"),
        ("['total']", "no command or query"),
        ("{'pay': {'sum': cents}}", "has no parameter 'sum'"),
        ("{'pay': {'amount': lambda old: old}}", "a plain function"),
    ],
)
def test_wrong_declaration_is_an_error_when_the_class_is_defined(affects, text):
    with pytest.raises(TypeError, match=text):
        till(affects)


def test_misspelled_name_is_found_although_an_annotation_is_defined_later():
    with pytest.raises(TypeError, match="no command or query"):
        exec(PRELUDE + "class Shop(Replicated, migrations=[Convert('x', cents, affects=['no'])]): x: 'Later' = 0", {})


@pytest.mark.parametrize("listed", ["pay", "settle"])
def test_declaration_follows_a_rename_and_covers_an_alias(listed):
    shop = calling(define(TILL), till([listed], None, TILL.replace("pay", "settle"), "Rename('pay', 'settle')"))
    for method in shop.pay, shop.tip:
        with pytest.raises(ObjectError, match="affects the call"):
            method(1)


@pytest.mark.parametrize(
    ("functions", "text"),
    [
        ("'amount': cents", "affects the result, and does not convert it"),
        ("'amount': upper, 'return': cents", "differs between|failed with"),
        ("'amount': cents, 'return': upper", "differs between|failed with"),
    ],
)
def test_call_with_a_missing_or_unfit_conversion_is_refused(functions, text):
    with pytest.raises(ObjectError, match=text):
        calling(define(TILL), new := till(f"{{'pay': {{{functions}}}}}")).pay(1)
    assert new.total == 0


@pytest.mark.parametrize("functions", ["'amount': parse, 'return': cents", "'amount': cents, 'return': parse"])
def test_function_in_affects_is_not_skipped_for_a_value_that_has_its_result_type(functions):
    parse = "def parse(text: str) -> int: return 100 * int(text)"
    (old := define(TILL)).do("self.call_later(1, self.pay, 5)")
    step = f"Convert('total', cents, affects={{'pay': {{{functions}}}}})"
    new = define(TILL, parse, f"migrations=[{step}]", of=old)
    with pytest.raises(ObjectError, match=r"does not fit: (amount|the result) is a JSON number"):
        calling(old, new).pay(5)
    assert (new.total, "does not fit" in new.list_timers()[0].error) == (0, "'amount': parse" in functions)


def test_declared_functions_convert_a_record_once_in_calls_and_timers():
    (old := define(ROWS, row("euros: int"))).put_later(2, old.names.Row(7))
    types = row("cents: int") + row("euros: int", "Old") + "def up(old: Old) -> Row: return Row(100 * old.euros)\n"
    types += "def down(new: Row) -> Old: return Old(new.cents // 100)"
    step = "Convert('rows.*', up, affects={'put': {'value': up}, 'get': {'return': down}})"
    (new := define(ROWS, types, f"migrations=[{step}]", of=old)).advance_time(1)
    (shop := calling(old, new)).put(1, old.names.Row(5))
    assert (new.rows[1].cents, new.rows[2].cents, shop.get(1).euros, next(shop.get.watch(2)).euros) == (500, 700, 5, 7)
    with pytest.raises(ObjectError, match="changes value"):
        shop.put_later(1, old.names.Row(5))


def test_timer_with_a_key_from_before_the_keys_were_converted_fails():
    body = "\n@command\ndef drop(self, key: str) -> None: self.x.pop(key, None)"
    (old := define("x: dict[str, int] = {}" + body)).do("self.x['a'] = 1;self.call_later(1, self.drop, 'a')")
    new = define("x: Map[str, int]" + body, "", "migrations=[Convert('x.$key', upper), ToMap('x')]", of=old)
    with pytest.raises(ObjectError, match="may change the meaning of key"):
        new.advance_time(1)


def test_caller_with_a_sorted_map_reads_the_map_of_an_older_leader_in_order():
    (old := define("x: Map[int, int]")).do("self.x.update({n: -n for n in range(50)})")
    view = calling(define("x: SortedMap[int, int]"), old).x
    assert list(view) == list(dict(view)) == [key for key, _ in view.items()] == list(range(50))
    assert (list(view.irange(3, 5, reverse=True)), view.peekitem()) == ([5, 4, 3], (49, -49))


@pytest.mark.parametrize(
    ("field", "value", "step", "expected"),
    [
        ("E = E(1)", "E(1)", "Rename('x.OLD', 'NEW')", "E.NEW"),
        ("E = E(1)", "E(1)", "Remove('x.GONE')", "E.OLD"),
        ("list[A | B] = []", "[A(1)]", "Remove('x.*.<C>')", "[A(1)]"),
        ("dict[str, A] = {}", "{'a': A(1), 'b': A(2)}", "Remove('x.b')", "{'a': A(1)}"),
    ],
)
def test_migration_that_worked_in_release_040_is_accepted(field, value, step, expected):
    types = row("a: int", "A") + row("b: int", "B") + "E = Enum('E', '{}')"
    (old := define(f"x: {field}", types.format("OLD GONE"))).do(f"self.x = {value}")
    new = define(f"x: {field}", types.format("NEW" if "NEW" in step else "OLD"), f"migrations=[{step}]", of=old)
    assert new.x == eval(expected, dict(vars(new.names)))


def test_timer_whose_record_is_converted_in_only_one_of_two_fields_fails_and_is_kept():
    old = define(ROWS, row("price: int"))
    store = ClockedStore(type(old))
    type(old).open(store, "main").put_later(1, old.names.Row(5))
    types = row("price: int") + "def keep(price: int) -> int: return price\n"
    steps = "migrations=[Convert('rows.*.price', cents), Convert('more.*.price', keep)]"
    store.host.classes["Shop"] = type(define(f"more: list[Row] = []; {ROWS}", types, steps))
    shop = store.host.classes["Shop"].open(store, "main")
    for _ in range(2):
        store.advance(600)
        (failed,) = shop.list_timers(failed=True)
        assert ("differs between the timer and the leader" in failed.error, len(shop.rows)) == (True, 0)
        shop.retry_timer(failed.timer)


@pytest.mark.parametrize(
    ("old", "value", "new", "steps", "expected"),
    [
        ("dict[str, int] = {}", {"a": 1}, "dict[str, int] = {}", "Convert('x.$key', upper)", {"A": 1}),
        ("dict[str, int] = {}", {"07": 1}, "Map[int, int]", "Convert('x.$key', number), ToMap('x')", {7: 1}),
        ("dict[int, int] = {}", {2: 1}, "dict[int, int] = {}", "Convert('x.$key', cents)", {200: 1}),
        (
            "list[dict[str, int]] = []",
            [{"a": 1}],
            "list[dict[str, int]] = []",
            "Convert('x.*.$key', upper)",
            [{"A": 1}],
        ),
    ],
)
def test_keys_of_a_dict_are_converted_once(old, value, new, steps, expected):
    (before := define(f"x: {old}")).do(f"self.x = {value}")
    after = define(f"x: {new}", "", f"migrations=[{steps}]", of=before)
    assert (after.x == expected, after.migrate_object(), after.x == expected) == (True, 1, True)


def test_conversion_that_merges_two_keys_is_an_error():
    (old := define("x: dict[str, int] = {}")).do("self.x = {'a': 1, 'A': 2}")
    with pytest.raises(ObjectError, match="the keys 'a' and 'A' both become 'A'"):
        define("x: dict[str, int] = {}", "", "migrations=[Convert('x.$key', upper)]", of=old).do("self.x")


@pytest.mark.parametrize(
    ("field", "step", "text"),
    [
        ("Map[str, int]", "Convert('x.$key', upper)", "cannot change the keys of a Map"),
        ("dict[str, int] = {}", "Remove('x.$key')", "cannot rename or remove keys"),
        ("dict[str, int] = {}", "Rename('x.a', '*')", "cannot rename or remove keys"),
        ("list[A | B] = []", "Rename('x.*.<C>', '<B>')", "a class of a union"),
        ("list[A] = []", "Remove('x.fax')", "names no field of a record"),
        ("tuple[int, int] = (0, 0)", "Rename('x.0', '1')", "names no field of a record"),
        ("E = E.A", "Convert('x.A', cents)", "names no stored value"),
        ("Pair | None = None", "Convert('x.first.a', cents)", "stored as an array"),
        ("Box | None = None", "Convert('x.items.*.typo', cents)", "which is not declared"),
        ("int = 0", "Convert('x', later)", "a plain function"),
        ("int = 0", "Convert('do', cents)", "a method: only its name can change"),
    ],
)
def test_migration_that_could_not_run_is_refused_when_the_class_is_defined(field, step, text):
    types = row("a: int", "A") + row("b: int", "B") + "E = Enum('E', 'A')\nclass Pair(NamedTuple): first: A\n"
    types += "class Box(BaseModel): items: deque[A]\nasync def later(old: int) -> int: ..."
    with pytest.raises(TypeError, match=text):
        define(f"x: {field}", types, f"migrations=[{step}]")


def test_migration_that_never_ran_can_stay_in_the_list_before_a_conversion_of_the_whole():
    types = row("a: int", "A") + "def same(old: list[A]) -> list[A]: return old"
    define("x: list[A] = []", types, "migrations=[Remove('x.fax'), Convert('x', same)]").do("self.x = [A(1)]")


@pytest.mark.parametrize("has_shapes", [True, False])
@pytest.mark.parametrize(
    ("kind", "value"), [("deque[Item]", "[{'old': 5}]"), ("OrderedDict[int, Item | None]", "{0: {'old': 5}}")]
)
def test_undeclared_rename_in_a_type_that_only_pydantic_knows_is_refused_until_declared(kind, value, has_shapes):
    types = f"class Item(BaseModel): {{}}: int = 0\nclass Row(BaseModel): items: {kind}"
    (old := define(ROWS, types.format("old"))).do(f"self.rows[1] = Row(items={value})")
    if not has_shapes:  # as release 0.4.0 recorded it
        record = json.loads(hashes(old)[""]["$schema"])
        shapes = record["fields"]["rows"]["shapes"]
        shapes[""] = {path: kinds for path, kinds in shapes[""].items() if ".items." not in path}
        hashes(old)[""]["$schema"] = json.dumps(record)
    with pytest.raises(ObjectError, match=r"add Rename\('rows.\*.items.\*.old', 'new'\)"):
        define(ROWS, types.format("new"), of=old).get(1)
    new = define(ROWS, types.format("new"), "migrations=[Rename('rows.*.items.*.old', 'new')]", of=old)
    assert new.get(1).items[0].new == 5
