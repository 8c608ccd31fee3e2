"""The constraints, validators, errors and secrets of pydantic. The model is pydantic's own `TypeAdapter`."""

import sys
from collections import deque
from dataclasses import dataclass, make_dataclass
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from typing import Annotated, Generic, Literal, NamedTuple, TypeVar
from zoneinfo import ZoneInfo

import annotated_types as at
import msgspec
import pydantic
import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from pydantic import AfterValidator, Field, PositiveInt, SecretStr, ValidationError
from pydantic_core import PydanticCustomError
from typing_extensions import TypedDict

from kvstore.connections.diagnostics.arguments import displayed
from server.console.text import shown
from tests.sizes import sized
from tests.typed_raft.objects.generated_types import ZONES, Size, exactly
from tests.typed_raft.objects.local_objects import holder_of
from typed_raft import Convert, Map, ObjectError, Replicated, command, connect, query
from typed_raft.objects.values.codec import Codec
from typed_raft.testing import LocalCluster

generated = settings(max_examples=sized(250), deadline=None, suppress_health_check=list(HealthCheck))
PAST, FUTURE = datetime(2001, 1, 1, tzinfo=UTC), datetime(2999, 1, 1, tzinfo=UTC)
Lower = Annotated[str, AfterValidator(str.lower)]


def even(number):
    if number % 2:
        raise ValueError("odd")
    return number


_NUMBERS, _TEXTS = st.integers(-2, 4), st.text("ab", max_size=3)
_TIMES = st.builds(lambda time, zone: time.replace(tzinfo=zone), st.sampled_from([PAST, FUTURE]), ZONES)
LEAVES = [
    (PositiveInt, int, _NUMBERS),
    (Annotated[int, Field(ge=0, multiple_of=2)], int, _NUMBERS),
    (Annotated[int, at.Interval(gt=0, le=3)], int, _NUMBERS),
    (Annotated[int, at.Predicate(bool)], int, _NUMBERS),
    (Annotated[int, AfterValidator(even)], int, _NUMBERS),
    (Annotated[int | None, Field(lt=2)], int | None, _NUMBERS | st.none()),
    (PositiveInt | Literal["all"], int | str, _NUMBERS | st.just("all")),
    (PositiveInt | pydantic.NegativeFloat, int | float, st.sampled_from([1, 0, 0.5, -0.5])),
    (pydantic.condecimal(decimal_places=1), Decimal, st.sampled_from([Decimal("1.5"), Decimal("1.25")])),
    (pydantic.constr(min_length=1, pattern="^a"), str, _TEXTS),
    (Annotated[list[PositiveInt], at.Len(1, 2)], list[int], st.lists(_NUMBERS, max_size=3)),
    (dict[PositiveInt, int], dict[int, int], st.dictionaries(_NUMBERS, _NUMBERS, max_size=2)),
    (pydantic.AwareDatetime, datetime, _TIMES),
    (pydantic.NaiveDatetime, datetime, _TIMES),
    (pydantic.FutureDatetime, datetime, _TIMES),
]
"""Constrained types, each with the same type without its constraints, and values of that."""

_CONFIGS = [
    {},
    {"strict": True},
    {"frozen": True, "extra": "forbid"},
    {"extra": "allow", "validate_assignment": True},
    {"alias_generator": str.upper, "validate_by_name": True, "serialize_by_alias": True},
    {"revalidate_instances": "always", "validate_default": True},
]


def _in_record(make):
    def wrap(annotation):
        cls = make(annotation)
        return cls, lambda value: cls(part=value)

    return wrap


def _in_model(config):
    def wrap(annotation):
        cls = pydantic.create_model("Model", __config__=config, part=annotation)
        return cls, lambda value: cls.model_construct(part=value)

    return wrap


WRAPPERS = [
    lambda annotation: (list[annotation], lambda value: [value]),
    lambda annotation: (tuple[str, annotation], lambda value: ("a", value)),
    lambda annotation: (dict[str, annotation], lambda value: {"a": value}),
    lambda annotation: (annotation | None, lambda value: value),
    _in_record(lambda annotation: make_dataclass("Data", [("part", annotation)])),
    _in_record(lambda annotation: msgspec.defstruct("Struct", [("part", annotation)])),
    _in_record(lambda annotation: NamedTuple("Named", [("part", annotation)])),
    _in_record(lambda annotation: TypedDict("Typed", {"part": annotation})),
    *(_in_model(each | {"arbitrary_types_allowed": True}) for each in _CONFIGS),
]


def wrapped(annotation, value, wrappers):
    for wrapper in wrappers:
        annotation, wrap = wrapper(annotation)
        value = wrap(value)
    return annotation, value


def error_types(action):
    try:
        action()
    except ValidationError as error:
        return {each["type"] for each in error.errors()}
    return set()


def send(owner, method, arguments):
    """Call a command as a client in another language does, which validates nothing."""
    access = owner._replicated_access
    return access.connection.run(access._call(method, arguments), method)


@pytest.mark.sweep
@generated
@given(st.sampled_from(LEAVES), st.lists(st.sampled_from(WRAPPERS), max_size=2), st.data())
def test_constraint_is_enforced_as_by_pydantic_and_a_stored_violation_can_be_read_and_removed(leaf, wrappers, data):
    constrained, loose, values = leaf
    inner = data.draw(values)
    is_valid = not (expected := error_types(lambda: pydantic.TypeAdapter(constrained).validate_python(inner)))
    annotation, value = wrapped(constrained, inner, wrappers)

    class Holder(Replicated):
        rows: Map[int, annotation]
        plain: list[annotation] = []  # noqa: RUF012  # every object gets a copy

        @command
        def take(self, given: annotation) -> None: ...

        @command
        def store(self) -> None:
            self.plain.append(value)

        @query
        def give(self) -> annotation:
            return value

        @command
        def move(self) -> annotation:
            self.rows[2] = self.plain.pop()
            del self.rows[1]
            return self.rows[2]

    holder, encoded = Holder.local(), b'{"given":%s}' % Codec(annotation, "x").encode(value)
    for action in (lambda: holder.take(value)), (lambda: send(holder, "take", encoded)), holder.give, holder.store:
        found = error_types(action)
        assert found & expected or found == expected  # pydantic stops at a wrong length, before the elements
    assert len(holder.plain) == is_valid

    old_annotation, old_value = wrapped(loose, inner, wrappers)
    old, inside = holder_of(old_annotation)
    inside(lambda self: (self.rows.update({1: old_value}), self.plain.extend([old_value] * 2)))
    holder = Holder.local(data_of=old)
    assert exactly([holder.rows[1], holder.move(), *holder.plain, *holder.rows.values()]) == exactly([value] * 4)


class Wallet(Replicated):
    credit: Annotated[int, Field(ge=0)] = 0
    limit: PositiveInt = 0
    names: Map[PositiveInt, Lower]

    @command
    def spend(self, amount: PositiveInt) -> None:
        self.credit -= amount

    @command
    def earn(self, amount: Annotated[int, msgspec.Meta(ge=0)]) -> None:
        self.credit += amount

    @command
    def book(self, name: str, amount: int) -> None:
        getattr(self, name)(amount)

    @command
    def rename(self, number: int, name: Lower) -> str:
        self.names[number] = name
        return name

    @command
    def rename_as_given(self, number: int, name: str, *, nested: bool = False) -> None:
        self.rename(number, name=name) if nested else self.names.update({number: name})

    @command
    def forget(self, number: int) -> None:
        del self.names[number]


def test_violation_names_its_place_and_is_a_validation_error_and_a_type_error():
    with pytest.raises(ValidationError, match=r"for Wallet\.credit\n  Input should be greater than or equal") as raised:
        Wallet.local().spend(1)
    assert isinstance(raised.value, TypeError)
    assert raised.value.errors()[0]["ctx"] == {"ge": 0}


def test_arguments_of_a_nested_command_are_validated():
    wallet = Wallet.local()
    with pytest.raises(ValidationError, match=r"'amount' of Wallet\.spend"):
        wallet.book("spend", -1)
    with pytest.raises(TypeError, match=r"'amount' of Wallet\.earn .* >= 0"):
        wallet.book("earn", -1)
    wallet.rename_as_given(1, "ANN", nested=True)
    assert wallet.names[1] == "ann"


def test_validator_changes_an_argument_but_no_value_that_is_stored():
    wallet = Wallet.local()
    assert (wallet.rename(1, "ANN"), wallet.limit) == ("ann", 0)
    with pytest.raises(ValidationError, match="would change the value to 'bob'"):
        wallet.rename_as_given(1, "BOB")
    with pytest.raises(ValidationError, match=r"A key of Wallet\.names"):
        wallet.rename(0, "ann")


def test_values_and_keys_from_before_a_constraint_can_be_read_and_corrected():
    class Old(Replicated):
        credit: int = 0
        names: Map[int, str]

        @command
        def fill(self) -> None:
            self.credit, self.names[-1] = -5, "ANN"

    (old := Old.local()).fill()
    wallet = Wallet.local(data_of=old)
    assert (wallet.credit, dict(wallet.names), wallet.names[-1], -1 in wallet.names) == (-5, {-1: "ANN"}, "ANN", True)
    with pytest.raises(ValidationError):
        wallet.spend(1)
    wallet.earn(5)
    wallet.forget(-1)
    assert (wallet.credit, len(wallet.names)) == (0, 0)


TODAY = [date(2030, 1, 1)]


def not_past(day):
    assert day >= TODAY[0]
    return day


class Hold(pydantic.BaseModel, use_enum_values=True):
    until: Annotated[date, AfterValidator(not_past)]
    seats: PositiveInt = 1
    size: Size = "s"


class Cart(pydantic.BaseModel):
    holds: deque[Hold]


def add_seat(hold: Hold) -> Hold:
    return hold.model_copy(update={"seats": hold.seats + 1})


class Hall(Replicated):
    holds: Map[int, Hold]
    carts: list[Cart] = []  # noqa: RUF012  # every object gets a copy

    @command
    def hold(self, hold: Hold) -> None:
        self.holds[1] = hold
        self.carts.append(Cart(holds=[hold, hold]))
        self.call_later(60, self.release, hold)

    @command
    def release(self, hold: Hold) -> None:
        self.carts[0].holds.remove(hold)

    @command
    def resize(self, seats: int) -> Hold:
        self.holds[1].seats = seats
        return self.holds[1]

    @command
    def copy(self) -> None:
        self.holds[2] = self.holds[1].model_copy()


def test_value_that_time_has_made_invalid_can_be_read_changed_converted_and_passed_to_its_timer(monkeypatch):
    (hall := Hall.local()).hold(hold := Hold(until=TODAY[0]))
    monkeypatch.setattr(sys.modules[__name__], "TODAY", [TODAY[0] + timedelta(1)])
    assert (hall.holds[1], hall.resize(2).seats) == (hold, 2)
    for refused, kind in (lambda: hall.resize(0), "greater_than"), (hall.copy, "assertion_error"):
        assert error_types(refused) == {kind}
    assert error_types(lambda: hall.hold(hold)) == {"assertion_error"}
    hall.advance_time(60)
    assert list(hall.carts[0].holds) == [hold]

    class Newer(Hall, migrations=[Convert("holds.*", add_seat), Convert("carts.*.holds.*", add_seat)]): ...

    assert Newer.local(data_of=hall).holds[1].seats == 3


def test_stored_model_that_lacks_a_required_field_is_an_error():
    old, inside = holder_of(pydantic.create_model("Hold", seats=int))
    inside(lambda self: self.rows.update({1: self.rows._placement.field.values.type.cls(seats=0)}))

    class Holder(Replicated):
        rows: Map[int, Hold]

    with pytest.raises(ObjectError, match=r"(?s)cannot be read.*until\n  Field required"):
        Holder.local(data_of=old).rows[1]


class Form(pydantic.BaseModel):
    prices: list[Annotated[Decimal, Field(gt=Decimal("1.5"))]]
    count: Annotated[int, AfterValidator(even)]
    name: str
    size: Size

    @pydantic.field_validator("name")
    @classmethod
    def is_free(cls, name):
        raise PydanticCustomError("taken", "{name} is taken", {"name": name})


class Hidden(pydantic.BaseModel, hide_input_in_errors=True):
    number: int


@pytest.mark.parametrize(
    "build", [lambda: Form(prices=[2, Decimal(1)], count=1, name="ann"), lambda: Hidden(number="text")]
)
def test_validation_error_of_a_method_arrives_as_itself(build):
    with pytest.raises(ValidationError) as expected:
        build()
    with pytest.raises(ValidationError) as raised:
        holder_of(int)[1](lambda _: build())
    assert type(raised.value) is ValidationError
    assert (str(raised.value), raised.value.json()) == (str(expected.value), expected.value.json())
    assert repr(raised.value.errors()) == repr(expected.value.errors())


@dataclass
class WithDefault:
    number: int = Field(ge=0)


@pytest.mark.parametrize(
    ("annotation", "valid", "invalid"),
    [
        (WithDefault, WithDefault(0), WithDefault(-1)),
        (list[pydantic.PastDate], [PAST.date()], [FUTURE.date()]),
        (Annotated[datetime, at.Timezone(...)], PAST, PAST.replace(tzinfo=None)),
        (Annotated[datetime, at.Timezone(None)], PAST.replace(tzinfo=None), PAST),
        (Annotated[SecretStr, Field(min_length=3)] | None, SecretStr("hunter2"), SecretStr("h")),
        (pydantic.HttpUrl, pydantic.HttpUrl("https://example.org/"), "no address"),
    ],
)
def test_other_forms_of_constraints_are_enforced(annotation, valid, invalid):
    codec = Codec(annotation, "x")
    assert codec.decode(codec.encode_checked(valid)) == valid
    with pytest.raises(ValidationError):
        codec.encode_checked(invalid)


def test_constraint_that_cannot_be_enforced_is_refused_when_the_class_is_defined(monkeypatch):
    with pytest.raises(TypeError, match=r"x cannot be stored as JSON: pydantic cannot apply"):
        Codec(Annotated[str, Field(pattern="(?!a)")], "x")
    with pytest.raises(TypeError, match=r"pydantic ignores the msgspec\.Meta"):
        Codec(pydantic.create_model("Recent", numbers=deque[Annotated[int, msgspec.Meta(ge=0)]]), "x")
    monkeypatch.setitem(sys.modules, "pydantic", None)
    with pytest.raises(TypeError, match=r"constraint Gt\(gt=0\) needs pydantic"):
        Codec(Annotated[int, at.Gt(0)], "x")


class Till(Replicated):
    @command
    def sell(self, price: int = Field(gt=0), count: int = Field(1, le=5)) -> int:
        return price * count

    @command
    def relay(self, arguments: list[int], *, later: bool = False) -> int | None:
        if not later:
            return self.sell(*arguments)
        self.call_later(1, self.sell, *arguments)
        return None


def test_field_as_the_default_of_a_parameter_gives_its_constraints_and_its_default():
    till = Till.local()
    for sell in till.sell, lambda *arguments: till.relay(list(arguments)):
        assert (sell(3), sell(3, 2)) == (3, 6)
        assert error_types(lambda sell=sell: sell(-3)) == {"greater_than"}
        assert error_types(lambda sell=sell: sell(3, 6)) == {"less_than_equal"}
    for call in till.sell, lambda: till.relay([]), lambda: till.relay([], later=True):
        with pytest.raises(TypeError, match="needs the argument 'price'"):
            call()


@pytest.mark.parametrize(
    ("annotation", "value"),
    [
        (pydantic.Base64Bytes, b"hello"),
        (pydantic.Base64Str, "aGk="),
        (pydantic.Json[list[int]], [1]),
        (pydantic.InstanceOf[WithDefault], WithDefault(1)),
        (Annotated[WithDefault, pydantic.Strict()], WithDefault(1)),
        (Annotated[int | str, Field(strict=True)], 1),
        (Annotated[bytearray, at.MinLen(1)], bytearray(b"a")),
    ],
)
def test_metadata_that_a_value_of_the_right_type_satisfies_leaves_it_as_it_is(annotation, value):
    codec = Codec(annotation, "x")
    assert codec.decode_argument(codec.encode_checked(value)) == value


class Offer(pydantic.BaseModel):
    until: Annotated[date, AfterValidator(not_past)]
    sold: int = 0

    @pydantic.model_validator(mode="after")
    def is_not_oversold(self):
        if self.sold > 3:
            raise ValueError("oversold")
        return self


def test_model_validator_applies_while_a_stored_field_is_invalid(monkeypatch):
    holder, inside = holder_of(Offer)
    inside(lambda self: self.rows.update({1: Offer(until=TODAY[0])}))
    monkeypatch.setattr(sys.modules[__name__], "TODAY", [TODAY[0] + timedelta(1)])
    inside(lambda self: setattr(self.rows[1], "sold", 3))
    with pytest.raises(ValidationError, match="oversold"):
        inside(lambda self: setattr(self.rows[1], "sold", 4))
    assert holder.rows[1].sold == 3


class Stay(pydantic.BaseModel):
    start: Annotated[date, AfterValidator(not_past)]
    end: date

    @pydantic.field_validator("end")
    @classmethod
    def follows_start(cls, end, info):
        assert end >= info.data["start"]
        return end


def test_validator_that_looks_up_an_invalid_field_still_applies_and_does_not_prevent_reading(monkeypatch):
    holder, inside = holder_of(Stay)
    stay = Stay(start=TODAY[0], end=TODAY[0])
    inside(lambda self: self.rows.update({1: stay}))
    monkeypatch.setattr(sys.modules[__name__], "TODAY", [TODAY[0] + timedelta(1)])
    assert holder.rows[1] == stay
    assert error_types(lambda: inside(lambda self: setattr(self.rows[1], "end", PAST.date()))) == {"assertion_error"}


class Recent(pydantic.BaseModel):
    times: deque[datetime]


@pytest.mark.parametrize("times", [deque([PAST], maxlen=2), deque([PAST.replace(tzinfo=ZoneInfo("Europe/Berlin"))])])
def test_deque_that_would_lose_its_bound_or_a_time_zone_is_refused(times):
    with pytest.raises(TypeError, match="cannot be stored as it is"):
        Codec(Recent, "x").encode_checked(Recent.model_construct(times=times))


class Login(pydantic.BaseModel):
    password: SecretStr = Field(min_length=3)
    former: list[SecretStr | None] = []


class Logins(pydantic.BaseModel):
    recent: deque[Login]


SECRET = SecretStr('hunter2 "ä" \\ hunter2')
LOGIN = Login(password=SECRET, former=[None, SECRET, SecretStr("")])


@pytest.mark.parametrize(
    ("annotation", "value"),
    [
        (SecretStr, SECRET),
        (dict[str, SecretStr | None], {"a": SECRET, "b": None}),
        (pydantic.SecretBytes, pydantic.SecretBytes(b"hunter2")),
        (Login, LOGIN),
        (Logins, Logins(recent=[LOGIN])),
    ],
)
def test_secret_is_stored_and_masked_in_the_slow_log_and_the_console(annotation, value):
    holder, inside = holder_of(annotation)
    inside(lambda self: self.rows.update({1: value}))
    assert holder.rows[1] == value
    (stored,) = holder._replicated_access.connection.store.hashes["rows"].values()
    assert "hunter2" in stored
    for end in range(len(stored) + 1):
        assert "hun" not in shown(stored[:end], 1000) + str(displayed(["OCALL", stored], count_max=9, length_max=end))


@pytest.mark.parametrize("value", ["hunter2", Login.model_construct(password=SecretStr("h2"))])
def test_error_about_a_secret_does_not_show_it(value):
    _, inside = holder_of(SecretStr if isinstance(value, str) else Login)
    with pytest.raises(TypeError) as raised:
        inside(lambda self: self.rows.update({1: value}))
    assert not any(each in str(raised.value) + raised.value.__notes__[0] for each in ("hunter2", "'h2'"))


def test_secret_is_masked_in_a_listed_timer_and_marked_by_a_migration_from_a_string():
    old, inside = holder_of(str)
    inside(lambda self: self.rows.update({1: "hunter2"}))

    class Holder(Replicated):
        rows: Map[int, SecretStr]

        @command
        def repeat(self, password: SecretStr) -> None:
            self.call_later(1, self.repeat, password)

    holder = Holder.local(data_of=old)
    assert (holder.migrate_object(), holder.rows[1]) == (1, SecretStr("hunter2"))
    assert "hunter2" not in shown(holder._replicated_access.connection.store.hashes["rows"]["1"], 1000)
    holder.repeat(SECRET)
    assert [each.arguments for each in holder.list_timers()] == [{"password": {"$secret": "**********"}}]


class Vault(Replicated):
    logins: Map[str, Login]

    @command
    def put(self, name: Lower, password: SecretStr) -> None:
        self.logins[name] = Login(password=password)


@pytest.mark.processes
def test_node_validates_calls_and_keeps_secrets_out_of_its_slow_log():
    with (
        LocalCluster(1, objects=[Vault], options=["--script-time-limit", "30s"]) as cluster,
        connect(cluster.addresses) as store,
    ):
        store.config_set("slowlog-log-slower-than", 0)
        (vault := Vault.open(store, "main")).put("ANN", SECRET)
        assert vault.logins["ann"].password == SECRET
        assert error_types(lambda: vault.put("bob", SecretStr("h"))) == {"too_short"}
        entries = str(store.slowlog_get(100))
    assert ("Vault.put" in entries, "$secret" in entries, "hunter2" in entries) == (True, True, False)


def test_model_may_hold_a_generic_record_whose_metadata_is_not_hashable():
    T = TypeVar("T")

    @dataclass
    class Box(Generic[T]):
        content: T

    class Parcel(pydantic.BaseModel):
        box: Box[Annotated[int, {"unit": "g"}]]

    class Depot(Replicated):
        parcels: Map[str, Parcel]

        @command
        def put(self, parcel: Parcel) -> None:
            self.parcels["a"] = parcel

    depot = Depot.local()
    depot.put(Parcel(box=Box(1)))
    assert depot.parcels["a"].box.content == 1
