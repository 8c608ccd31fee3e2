"""Objects stored by release 1.1.0 are read correctly, or refused with advice that makes them fully readable."""

import json
import re
import tarfile
from collections import defaultdict, deque
from dataclasses import dataclass, field, make_dataclass, replace
from enum import Enum, IntEnum
from pathlib import Path
from typing import Annotated, Any, ClassVar, Final, Generic, Literal, NamedTuple, TypedDict, TypeVar
from uuid import UUID, uuid4

import msgspec
import pydantic
import pytest

from tests.typed_raft.objects.local_objects import Table, hashes
from typed_raft import Convert, Map, ObjectError, Remove, Rename, Replicated, SortedMap
from typed_raft.objects.execution import entries

T = TypeVar("T")


def stored(name, archive="objects_1_1_0.tar.xz"):
    """Return a table with the hashes of one object."""
    with tarfile.open(Path(__file__).with_name(archive)) as files:
        found = json.load(files.extractfile("hashes.json"))
    hashes((table := Table(Map[int, int])).object).update(found[name] if name else found)
    return table


def opened(data, kind, *migrations, key=int, form=Map):
    return Table(form[key, kind], data, options={"migrations": migrations})


def with_refunds(data, kind, *migrations):
    body = {"__annotations__": dict.fromkeys(["rows", "refunds"], Map[int, kind])}
    return type("Shop", (Replicated,), body, migrations=migrations).local(data_of=data.object)


def rows(*arguments, **options):
    return dict(opened(*arguments, **options).object.rows)


def advised(action, **functions):
    """Return the migrations that the error of an action spells out."""
    with pytest.raises((TypeError, ObjectError)) as raised:
        action()
    lines = re.findall(r"^    (\w+\(.*\)),$", text := str(raised.value), re.MULTILINE)
    return [eval(each, globals() | functions) for each in lines or re.findall(r"add (\w+\(.*?\))", text)[:1]]


def to_cents(euros: int) -> int:
    return 100 * euros


def add_deposit(price: int) -> int:
    return price + 1


def keep(number: int) -> int:
    return number


@dataclass
class Money:
    amount: int


# --- when the class is defined -------------------------------------------------------------------------------------


def test_constant_container_becomes_a_class_variable():
    with pytest.raises(TypeError, match=r"admins: ClassVar\[list\] = "):

        class Refused(Replicated):
            admins: Final[list[str]] = ["root"]

    class Team(Replicated):
        admins: ClassVar[list] = ["root"]
        rows: Map[int, int]

    assert dict(Team.local(data_of=stored("numbers").object).rows) == {1: 5}


def test_subclass_gets_the_conversion_of_its_base():
    class Product(Replicated, migrations=[Convert("rows.*", to_cents, affects=[])]):
        rows: Map[int, int]

    def bottle(*more):
        return type("Bottle", (Product,), {}, migrations=[Convert("rows.*", add_deposit, affects=[]), *more])

    assert dict(bottle(*advised(bottle)).local(data_of=stored("deposit").object).rows) == {1: 500}


def test_type_argument_becomes_any_or_is_checked():
    class Repository(Replicated, Generic[T]):
        rows: Map[int, T]

    with pytest.raises(TypeError, match=r"derive from Repository\[Any\]"):

        class Refused(Repository[Path]): ...

    class Plain(Repository[Any]): ...

    class Checked(Repository[TypedDict("Limits", {"limit": int})]): ...

    for cls in Plain, Checked:
        assert dict(cls.local(data_of=stored("any").object).rows) == {1: {"limit": 500}}


def test_other_place_of_a_class_gets_its_conversion_and_its_new_name():
    cents = make_dataclass("Money", [("cents", int)])
    steps = [Convert("rows.*.amount", to_cents, affects=[]), Rename("rows.*.amount", "cents")]
    steps += advised(lambda: with_refunds(stored("money"), cents, *steps))
    shop = with_refunds(stored("money"), cents, *steps)
    assert (dict(shop.rows), dict(shop.refunds)) == ({1: cents(2000)}, {1: cents(300)})


def test_other_place_whose_values_are_right_gets_a_function_that_returns_its_argument():
    steps = [Convert("rows.*.amount", to_cents, affects=[])]
    steps += advised(lambda: with_refunds(stored("cents"), Money, *steps), to_cents=keep)
    shop = with_refunds(stored("cents"), Money, *steps)
    assert (dict(shop.rows), dict(shop.refunds)) == ({1: Money(2000)}, {1: Money(300)})


def test_other_place_loses_a_removed_field_whose_name_is_used_again():
    again, steps = make_dataclass("Money", [("amount", int, 0)]), [Remove("rows.*.amount")]
    steps += advised(lambda: with_refunds(stored("money"), again, *steps))
    assert dict(with_refunds(stored("money"), again, *steps).refunds) == {1: again(0)}


def test_subclass_of_a_record_gets_the_conversion_of_an_inherited_field():
    employee = make_dataclass("Employee", [("salary", int)])
    manager = make_dataclass("Manager", [("team", str)], bases=(employee,))
    steps = [Convert("rows.*.<Employee>.salary", to_cents, affects=[])]
    steps += advised(lambda: opened(stored("staff"), employee | manager, *steps))
    assert rows(stored("staff"), employee | manager, *steps) == {1: employee(4000), 2: manager(6000, "sales")}


@dataclass
class File:
    size: int


@dataclass
class Folder:
    entries: "list[File | Folder]"


_Old = dataclass(type("Folder", (), {"__annotations__": {"entries": "list[File | _Old]"}, "__module__": __name__}))


def test_function_of_a_whole_tree_takes_a_copy_of_its_class():
    def shallow(folder: Folder) -> Folder:
        return folder

    def scaled(folder: _Old) -> Folder:
        return Folder([File(1000 * it.size) if isinstance(it, File) else scaled(it) for it in folder.entries])

    with pytest.raises(TypeError, match="Let it take a copy of that class as it was"):
        opened(stored("folders"), Folder, Convert("rows.*", shallow))
    assert rows(stored("folders"), Folder, Convert("rows.*", scaled)) == {1: Folder([File(1000), Folder([File(2000)])])}


_TOP, _INNER = "rows.*.<File>.size", "rows.*.<Folder>.entries.*.<File>.size"


def drive(size, inner):
    return {1: File(size), 2: Folder([File(inner), Folder([File(inner)])])}


def stored_drive():
    return Table(Map[int, File | Folder]).set(1, drive(1, 1)[1]).set(2, drive(1, 1)[2])


@pytest.mark.parametrize("outer", [[], [Convert(_TOP, add_deposit)]], ids=["alone", "beside the outer path"])
def test_later_conversion_at_an_inner_path_gets_the_outer_path(outer):
    first = Convert(_TOP, to_cents)
    advice = f"If no object has had Convert({_INNER!r}) yet, change its path to {_TOP!r}, or delete it"
    (table := opened(stored_drive(), File | Folder, first)).set(3, Folder([File(7)]))
    with pytest.raises(TypeError, match=re.escape(advice)):
        opened(table, File | Folder, first, *outer, Convert(_INNER, add_deposit))
    assert rows(table, File | Folder, first, Convert(_TOP, add_deposit)) == drive(101, 101) | {3: Folder([File(8)])}


@pytest.mark.parametrize(("outer", "sizes"), [([], (100, 2)), ([Convert(_TOP, add_deposit)], (101, 2))])
def test_conversions_that_differ_by_depth_keep_to_their_paths_once_that_is_stated(outer, sizes):
    steps = [Convert(_TOP, to_cents), *outer, Convert(_INNER, add_deposit)]
    steps += advised(lambda: opened(stored_drive(), File | Folder, *steps))
    assert rows(stored_drive(), File | Folder, *steps) == drive(*sizes)
    steps += [Convert(_INNER, add_deposit)]
    steps += advised(lambda: opened(stored_drive(), File | Folder, *steps))
    assert rows(stored_drive(), File | Folder, *steps) == drive(sizes[0] + 1, sizes[1] + 1)


def test_functions_that_are_listed_for_each_depth_apply_once():
    steps = [Convert(path, function) for path in (_TOP, _INNER) for function in (to_cents, add_deposit)]
    steps += advised(lambda: opened(stored_drive(), File | Folder, *steps))
    assert rows(stored_drive(), File | Folder, *steps) == drive(101, 101)


def test_same_function_at_an_inner_path_is_deleted():
    first = Convert(_TOP, to_cents)
    (table := opened(stored_drive(), File | Folder, first)).set(3, Folder([File(7)]))
    with pytest.raises(TypeError, match=r"delete it if its function is listed there already\. .* converted twice"):
        opened(table, File | Folder, first, Convert(_INNER, to_cents))
    assert rows(table, File | Folder, first) == drive(100, 100) | {3: Folder([File(7)])}


@dataclass
class Directory:
    entries: "list[File | Directory | Archive]"


@dataclass
class Archive:
    entries: "list[File | Directory | Archive]"


@pytest.mark.parametrize("was_deployed", [False, True])
def test_advice_for_a_further_tree_in_a_union_converts_each_record_once(was_deployed):
    def tree(size):
        return Directory([File(size), Archive([File(size)])])

    old, new = Directory | Money, Directory | Money | Archive
    table, steps = Table(Map[int, old]).set(1, tree(1)), [Convert("rows.*.<Directory>.entries.*.<File>.size", to_cents)]
    if was_deployed:
        (table := opened(table, old, *steps)).object.migrate_object()

    def define():
        opened(table, new, *steps)

    for _ in range(2):
        steps += advised(define)
    with pytest.raises(TypeError, match="would be converted twice") as raised:
        define()
    assert "delete it" not in str(raised.value)
    if was_deployed:
        named = str(raised.value).partition("give the function `keep` to")[2]
        steps = [Convert(each._step.path, keep) if str(each) in named else each for each in steps]
    else:
        for _ in range(2):
            steps += advised(define)
    assert rows(table, new, *steps) == {1: tree(100)}


@dataclass
class _OldFolder:
    entries: "list[File | _OldFolder]"


_OldFolder.__name__ = "Folder"


def test_function_of_a_tree_that_leaves_the_inner_records_to_another_path_must_convert_them():
    def shallow(folder: _OldFolder) -> _OldFolder:
        return _OldFolder([File(1000 * it.size) if isinstance(it, File) else it for it in folder.entries])

    def deep(folder: _OldFolder) -> _OldFolder:
        return _OldFolder([it if isinstance(it, File) else deep(it) for it in shallow(folder).entries])

    def same(folder: _OldFolder) -> _OldFolder:
        return folder

    def read(outer, inner):
        return rows(stored("folders"), Folder, Convert("rows.*", outer), Convert("rows.*.entries.*.<Folder>", inner))

    for function in shallow, deep:
        with pytest.raises(TypeError, match=r"convert the inner records too.* a function that returns its argument"):
            read(function, function)
    assert read(deep, same) == {1: Folder([File(1000), Folder([File(2000)])])}
    with pytest.raises(ObjectError, match="let it convert the inner records too"):
        rows(stored_drive(), File | Folder, Convert("rows.*.<Folder>", shallow))


class Page(pydantic.BaseModel, Generic[T]):
    limit: T
    following: "Page[T] | None" = None


class Limits(pydantic.BaseModel):
    limit: int
    following: "Limits | None" = None


def test_recursive_generic_model_becomes_one_without_parameters():
    with pytest.raises(TypeError, match="write a model without type parameters"):
        opened(stored("any"), Page[int])
    assert rows(stored("any"), Limits) == {1: Limits(limit=500)}


# --- values come back ----------------------------------------------------------------------------------------------


@dataclass
class Invoice:
    net: int
    total: int = 0

    def __post_init__(self):
        self.total = self.net * 121 // 100


def test_computed_field_keeps_its_value_until_a_conversion_computes_it_again():
    def recompute(invoice: Invoice) -> Invoice:
        return replace(invoice)

    assert rows(stored("invoices"), Invoice)[1].total == 1190
    steps = [Convert("rows.*.net", to_cents)]
    steps += advised(lambda: rows(stored("invoices"), Invoice, *steps), function=recompute)
    assert rows(stored("invoices"), Invoice, *steps)[1].total == 121_000


def test_validator_that_changes_a_model_in_a_deque_needs_a_list():
    class Doubled(pydantic.BaseModel):
        amount: Annotated[int, pydantic.AfterValidator(lambda each: 2 * each)]

    def basket(form):
        return pydantic.create_model("Basket", items=form[Doubled])

    (old := Table(Map[int, Any])).set(1, {"items": [{"amount": 3}]})
    with pytest.raises(ObjectError, match=r"changes Doubled\.amount .* declare a list"):
        rows(old, basket(deque))
    assert rows(old, basket(list))[1].items[0].amount == 3


def test_attribute_of_post_init_is_declared():
    hook = {"__post_init__": lambda order: setattr(order, "id", uuid4())}
    with pytest.raises(TypeError, match="declares no field 'id': declare it with a default"):
        opened(stored("orders"), make_dataclass("Order", [("item", str)], namespace=hook)).object.rows[1]
    table = opened(
        stored("orders"), make_dataclass("Order", [("item", str), ("id", UUID | None, None)], namespace=hook)
    )
    assert (table.object.rows[1].item, table.object.rows[1].id) == ("tea", table.object.rows[1].id)


def test_subclass_of_a_named_tuple_is_declared():
    class Contact(NamedTuple):
        name: str
        fax: str

    child = type("Child", (Contact,), {"__slots__": ()})
    with pytest.raises(TypeError, match="would be read back as Contact"):
        opened(stored("contacts"), Contact).set(2, child("bob", ""))
    table = opened(stored("contacts"), child).set(2, child("bob", ""))
    assert [(type(each), each.name) for _, each in sorted(table.object.rows.items())] == [
        (child, "ann"),
        (child, "bob"),
    ]


def test_factory_of_a_defaultdict_is_annotated():
    def hundred():
        return 100

    plain = pydantic.create_model("Plan", credits=defaultdict[str, int])
    with pytest.raises(TypeError, match=r"Annotated\[T, Field\(default_factory=f\)\]"):
        opened(stored("plans"), plain).set(2, plain(credits=defaultdict(hundred)))
    plan = pydantic.create_model(
        "Plan", credits=defaultdict[str, Annotated[int, pydantic.Field(default_factory=hundred)]]
    )
    found = opened(stored("plans"), plan).set(2, plan(credits=defaultdict(hundred))).object.rows
    assert (found[1].credits["ann"], found[1].credits["bob"], found[2].credits["ann"]) == (7, 100, 100)


def test_omitted_default_is_saved_by_a_command_that_reads_it():
    def profile(default):
        return msgspec.defstruct("Profile", [("name", str), ("is_public", bool, default)], omit_defaults=True)

    (table := opened(stored("profiles"), profile(False)))(lambda it: setattr(it.rows[1], "is_public", False))
    assert rows(table, profile(True))[1].is_public is False


class Known(Enum):
    MEMBER = 1
    UNKNOWN = 0

    @classmethod
    def _missing_(cls, _value):
        return cls.UNKNOWN


def test_member_that_an_enum_would_replace_is_declared_or_converted():
    def settle(role: Known) -> Known:
        return role

    assert rows(stored("roles"), Known) == {1: Known.MEMBER, 2: Known.UNKNOWN}
    with pytest.raises(ObjectError, match="declare the member again, or add a Convert of the Enum"):
        opened(stored("roles"), Known)(lambda it: it.rows[2])
    assert opened(stored("roles"), Enum("Role", "MEMBER GUEST"))(lambda it: it.rows[2].name) == "GUEST"
    assert opened(stored("roles"), Known, Convert("rows.*", settle))(lambda it: it.rows[2]) is Known.UNKNOWN


# --- a name that replaces another ----------------------------------------------------------------------------------


@pytest.mark.parametrize("steps", [[], [Remove("rows.*.GUEST")]])
def test_enum_member_with_the_value_of_a_deleted_one_needs_a_conversion(steps):
    old, new = Enum("Role", "MEMBER GUEST"), Enum("Role", "MEMBER ADMIN")

    def demote(_role: old) -> new:
        return new.MEMBER

    steps = steps + advised(lambda: rows(stored("roles"), new, *steps), function=demote)
    assert rows(stored("roles"), new, *steps) == {1: new.MEMBER, 2: new.MEMBER}


def test_renamed_enum_member_keeps_its_old_name_as_an_alias():
    with pytest.raises(ObjectError, match="keep the old name as an alias"):
        rows(stored("roles"), Enum("Role", "MEMBER VISITOR"))
    role = Enum("Role", {"MEMBER": 1, "VISITOR": 2, "GUEST": 2})
    assert rows(stored("roles"), role) == {1: role.MEMBER, 2: role.VISITOR}


def test_field_of_a_named_tuple_in_the_place_of_a_deleted_one_needs_a_conversion():
    old, new = (NamedTuple("Contact", [("name", str), (name, str)]) for name in ("fax", "email"))

    def drop_fax(contact: old) -> new:
        return new(contact.name, "")

    steps = advised(lambda: rows(stored("contacts"), new), function=drop_fax)
    assert rows(stored("contacts"), new, *steps) == {1: ("ann", "")}


def test_record_or_bytes_in_place_of_any_need_a_migration():
    def encode(text: Any) -> bytes:
        return text.encode()

    settings = make_dataclass("Settings", [("daily_limit", int, 0)])
    assert rows(stored("any"), settings, *advised(lambda: rows(stored("any"), settings))) == {1: settings(500)}
    assert rows(stored("texts"), bytes, *advised(lambda: rows(stored("texts"), bytes), function=encode)) == {1: b"tea!"}


@pytest.mark.parametrize("source", [("literals",), ("", "objects_5.tar.xz")])
def test_entry_of_a_respelled_literal_is_moved_by_a_class_with_both_spellings(source):
    data = stored(*source)
    assert rows(data, int, key=Literal["eu", "us"]) == {"eu": 70}
    with pytest.raises(ObjectError, match="keys of a former type"):
        opened(data, int, key=Literal["EU", "US"]).object.rows.get("EU")
    opened(data, int, key=Literal["EU", "US", "eu"])(lambda it: it.rows.update(EU=it.rows.pop("eu")))
    assert rows(data, int, key=Literal["EU", "US"]) == {"EU": 70}


@pytest.mark.parametrize("has_former", [False, True])
def test_keys_of_a_large_map_are_checked_by_migrate_object(has_former, monkeypatch):
    monkeypatch.setattr(entries, "SORTED_MAX", 1000)
    level, data = IntEnum("Level", {"URGENT": 1, "NORMAL": 5}), stored("levels" + " with a later one" * has_former)
    new = opened(data, int, key=tuple[level, int], form=SortedMap)
    with pytest.raises(ObjectError, match=r"run migrate_object\(\)"):
        new.object.rows.peekitem(0)
    if has_former:
        with pytest.raises(ObjectError, match="keys of a former type"):
            new.object.migrate_object()
        both = IntEnum("Level", {"URGENT": 1, "NORMAL": 5, "LATER": 9})
        table = opened(data, int, key=tuple[both, int], form=SortedMap)
        table(lambda it: it.rows.update({(both.URGENT, 3): it.rows.pop((both.LATER, 3))}))
    new.object.migrate_object()
    assert (len(new.object.rows), new.object.rows.peekitem(0)[1]) == (1500 + has_former, 3 * has_former)


def test_large_map_without_recorded_literals_is_checked_by_migrate_object(monkeypatch):
    monkeypatch.setattr(entries, "SORTED_MAX", 0)
    respelled, same = (opened(stored("literals"), int, key=it).object for it in (Literal["EU"], Literal["eu", "us"]))
    for each in respelled, same:
        with pytest.raises(ObjectError, match=r"run migrate_object\(\)"):
            len(each.rows)
    with pytest.raises(ObjectError, match="keys of a former type"):
        respelled.migrate_object()
    same.migrate_object()
    assert same.rows == {"eu": 70}


def test_keys_are_checked_when_a_further_part_becomes_a_literal():
    table = Table(Map[tuple[Literal["eu"], str], int]).set(("eu", "tea"), 1)
    with pytest.raises(ObjectError, match="keys of a former type"):
        opened(table, int, key=tuple[Literal["eu"], Literal["TEA"]]).object.rows.get(("eu", "TEA"))


# --- a migration reaches all that its path names -------------------------------------------------------------------


def test_advice_for_a_record_beside_a_list_converts_each_record_once():
    price = make_dataclass("Price", [("amount", int)])
    order = make_dataclass("Order", [("total", price), ("extras", price | list[price])])

    def scale(old: price) -> price:
        return price(100 * old.amount)

    def scale_in_union(old: price | list[price]) -> price | list[price]:
        return old if isinstance(old, list) else scale(old)

    table = Table(Map[int, order]).set(1, order(price(1), price(2))).set(2, order(price(3), [price(4)]))
    first = Convert("rows.*.total", scale)
    steps = advised(lambda: rows(table, order, first), scale=scale, scale_in_union=scale_in_union)
    assert rows(table, order, first, *steps) == {1: order(price(100), price(200)), 2: order(price(300), [price(400)])}


def test_conversion_tells_typed_dicts_by_their_keys_whatever_their_first_value():
    union = TypedDict("Card", {"number": str, "amount": int}) | TypedDict("Cash", {"till": str})
    found = rows(stored("payments"), union, Convert("rows.*.<Card>.amount", to_cents))
    assert found == {1: {"number": "Cash", "amount": 500}, 2: {"till": "Card"}}


def test_value_that_fits_no_class_of_the_union_is_an_error_until_it_is_replaced():
    union = TypedDict("Card", {"number": str, "amount": int}) | TypedDict("Cash", {"till": str})
    hashes((data := stored("payments")).object)["rows"]["2"] = '{"amount":1,"till":"a"}'
    table = opened(data, union, Convert("rows.*.<Card>.amount", to_cents), Remove("rows.*.<Cash>.amount"))
    with pytest.raises(ObjectError, match="fit no single class of the union: replace the value"):
        table.object.rows[2]
    assert dict(table.set(2, {"till": "a"}).object.rows) == {1: {"number": "Cash", "amount": 500}, 2: {"till": "a"}}


@dataclass
class Part:
    cents: int
    inner: "list[Part]" = field(default_factory=list)


def test_migrations_reach_each_record_of_a_tree_that_was_any():
    steps = Convert("rows.*.kilos", to_cents), Rename("rows.*.kilos", "cents"), Rename("rows.*.parts", "inner")
    assert rows(stored("any tree"), Part, *steps) == {1: Part(1200, [Part(200)])}
