"""The plan and the refusals of a rehearsal, on the data of local objects."""

import copy
import time
from dataclasses import field, make_dataclass, replace
from typing import Annotated, Any, NamedTuple

import pytest
from pydantic import AfterValidator, BaseModel, Field, PlainSerializer, PositiveInt, SecretStr

from tests.typed_raft.objects.local_objects import hashes, planned, rehearsal_of, rehearsed
from typed_raft import Convert, Map, ObjectError, Remove, Rename, Replicated, ToMap, command


def record(name="Order", **fields):
    """Return a frozen dataclass. A field is a type, or a type with its default."""
    specs = [(n, it[0], field(default=it[1])) if isinstance(it, tuple) else (n, it) for n, it in fields.items()]
    return make_dataclass(name, specs, frozen=True)


def shop(of=None, *migrations, version=0, **fields):
    """Return a local object, whose `do` runs a function in a command. A plain field is a type with its default."""
    pending = []

    def run(self) -> None:
        pending.pop()(self)

    def do(self, function):
        pending.append(function)
        self.run()
        return self

    body = {name: each[1] for name, each in fields.items() if isinstance(each, tuple)} | {"run": command(run)}
    body["__annotations__"] = {name: each[0] if isinstance(each, tuple) else each for name, each in fields.items()}
    made = type("Shop", (Replicated,), body, migrations=migrations, version=version).local(data_of=of)
    return made, lambda function: do(made, function)


def holding(kind, *values):
    return shop(rows=Map[int, kind])[1](lambda it: it.rows.update(enumerate(values)))


def deployed(old, kind, *migrations, **options):
    return shop(old, *migrations, rows=Map[int, kind], **options)[0]


def converting(path, old, new, function, **options):
    def convert(value: old) -> new:
        return function(value)

    return Convert(path, convert, affects=[], **options)


def examples(new):
    return {each.place: (each.before, each.after) for each in rehearsal_of(new).effects}


Order = record(total=int, fee=int)
Card, Cash = record("Card", number=str), record("Cash", coins=int)
Node = make_dataclass("Node", [("size", int), ("children", list)])
Node.__annotations__["children"] = list[Node]


class Login(BaseModel):
    name: str
    tags: set[str] = set()
    tries: int = 0


class Point(NamedTuple):
    x: int


class Point3(NamedTuple):
    x: int
    z: int = 0


@pytest.mark.parametrize(
    ("kind", "value"),
    [
        (Order, Order(1, 2)),
        (Card | Cash, Cash(1)),
        (Login, Login(name="é", tags=set(map(str, range(50))))),
        (set[frozenset[str]], {frozenset(map(str, range(at, 3 * at))) for at in range(20)}),
        (dict[float, list[float]], {19: [1]}),
        (Any, {"a": [1, {"b": None}]}),
        (SecretStr, SecretStr("x")),
    ],
)
def test_unchanged_class_has_an_empty_plan(kind, value):
    rehearsal = rehearsal_of(deployed(holding(kind, value), kind))
    assert (rehearsal.values, rehearsal.effects, rehearsal.refusals) == (1, [], [])


def test_plan_counts_each_path_and_leaves_the_data_as_it_is():
    old = holding(list[Order], [Order(0, 5), Order(2, 5)], [Order(3, 7)])
    steps = converting("rows.*.*.total", int, int, lambda it: 100 * it), Rename("rows.*.*.total", "złoty")
    new = deployed(old, list[record(złoty=int, vat=(int, 19))], *steps, Remove("rows.*.*.fee"))
    before = copy.deepcopy(hashes(new))
    assert planned(new) == {
        ("rows.*.*.total", "renamed"): 3,
        ("rows.*.*.złoty", "converted"): 2,
        ("rows.*.*.fee", "dropped"): 3,
        ("rows.*.*.vat", "filled"): 3,
    }
    assert examples(new) == {
        "Shop.rows.*.*.total": (None, None),
        "Shop.rows.*.*.złoty": ("2", "200"),
        "Shop.rows.*.*.fee": ("5", None),
        "Shop.rows.*.*.vat": (None, "19"),
    }
    assert (rehearsed(new), hashes(new)) == ([], before)
    new.migrate_object()
    assert planned(new) == {}


def test_plan_shows_what_a_function_of_a_whole_record_forgets():
    old = holding(Order, Order(1, 5), Order(2, 0))
    lacking, defaulted = record(cents=int), record(total=int, fee=(int, 0))
    new = deployed(old, lacking, converting("rows.*", Order, lacking, lambda it: lacking(it.total)))
    assert planned(new) == {
        ("rows.*.cents", "converted"): 2,
        ("rows.*.fee", "dropped"): 2,
        ("rows.*.total", "dropped"): 2,
    }
    new = deployed(old, defaulted, converting("rows.*", Order, defaulted, lambda it: defaulted(it.total)))
    assert (planned(new), examples(new)) == ({("rows.*.fee", "converted"): 1}, {"Shop.rows.*.fee": ("5", "0")})


def test_field_that_is_removed_and_added_again_is_dropped_and_filled():
    new = deployed(holding(Order, Order(1, 0)), record(total=int, fee=(int, 0)), Remove("rows.*.fee"))
    assert planned(new) == {("rows.*.fee", "dropped"): 1, ("rows.*.fee", "filled"): 1}


def test_plan_follows_unions_trees_tuples_sets_and_keys():
    old = holding(Card | Cash, Card("1"), Cash(2), Cash(3))
    new = deployed(old, Card | Cash, converting("rows.*.<Cash>.coins", int, int, lambda it: -it))
    assert planned(new) == {("rows.*.<Cash>.coins", "converted"): 2}
    new = deployed(old, Card | Cash, converting("rows.*", Card | Cash, Card | Cash, lambda _: Cash(2)))
    assert planned(new) == {("rows.*", "converted"): 1, ("rows.*.<Cash>.coins", "converted"): 1}
    assert planned(deployed(holding(Card, Card("1")), Card | Cash)) == {}
    old = holding(Node, Node(1, [Node(2, [Node(3, [])])]))
    new = deployed(old, Node, converting("rows.*.size", int, int, lambda it: -it))
    assert planned(new) == {("rows.*.size", "converted"): 3}
    assert planned(deployed(holding(Point, Point(1)), Point3)) == {("rows.*.z", "filled"): 1}
    old = holding(set[Cash], set(map(Cash, range(20))))
    assert planned(deployed(old, set[record("Cash", coins=int, sum=(int, 7))])) == {("rows.*.*.sum", "filled"): 20}
    old = holding(dict[int, str], {1: "a", 2: "b"})
    new = deployed(old, dict[int, str], converting("rows.*.$key", int, int, lambda it: it + 1))
    assert planned(new) == {("rows.*.$key", "converted"): 2}
    new = deployed(old, dict[int, str], converting("rows.*", dict[int, str], dict[int, str], lambda _: {2: "b"}))
    assert planned(new) == {("rows.*.*", "dropped"): 1}


def test_plan_has_the_fields_of_the_class():
    def fill(it):
        for each in it.rows, it.gone, it.kept:
            each.update({1: 1, 2: 2})
        it.note, it.stock = "x", {"é": 1, "b": 2, "c": 0}

    fields = dict.fromkeys(["rows", "gone", "kept"], Map[int, int]) | {"unset": (int, 1), "never": (int, 1)}
    old = shop(note=(str, ""), stock=(dict[str, int], {}), **fields)[1](fill)
    in_stock = converting("stock", dict[str, int], dict[str, int], lambda it: {k: v for k, v in it.items() if v})
    steps = Rename("rows", "orders"), Remove("gone"), Remove("note"), Remove("never"), in_stock, ToMap("stock")
    new, _ = shop(old, *steps, orders=Map[int, int], stock=Map[str, int], unset=(int, 2))
    assert planned(new) == {
        ("rows", "renamed"): 2,
        ("gone", "dropped"): 2,
        ("note", "dropped"): 1,
        ("kept", "hidden"): 2,
        ("stock", "moved"): 2,
        ("stock.*", "dropped"): 1,
        ("unset", "filled"): 1,
    }
    new.migrate_object()
    assert planned(new) == {("kept", "hidden"): 2, ("unset", "filled"): 1}


def test_keys_that_are_data_do_not_make_the_plan_grow_without_bound():
    old = holding(dict[str, int], {str(at): at for at in range(3000)})
    effects = rehearsal_of(deployed(old, Cash, converting("rows.*", dict[str, int], Cash, lambda _: Cash(1)))).effects
    assert (len(effects) < 1100, sum(each.count for each in effects if each.kind == "dropped")) == (True, 3000)


def test_examples_are_masked_if_either_side_is_a_secret():
    plain, secret, moved = record(word=str), record(word=SecretStr), record(token=SecretStr)
    of_plain, of_secret = holding(plain, plain("hunter2")), holding(secret, secret(SecretStr("hunter2")))
    for new in (
        deployed(of_plain, secret),
        deployed(of_plain, secret, converting("rows.*.word", str, SecretStr, SecretStr)),
        deployed(of_plain, moved, converting("rows.*", plain, moved, lambda it: moved(SecretStr(it.word)))),
        deployed(of_plain, record(word=int), converting("rows.*.word", SecretStr, int, len)),
        deployed(of_secret, plain, converting("rows.*.word", SecretStr, str, SecretStr.get_secret_value)),
        deployed(of_secret, record(), Remove("rows.*.word")),
        deployed(of_secret, record()),
        deployed(of_secret, record(word=Annotated[SecretStr, Field(min_length=9)])),
        shop(of_secret, Remove("rows"), other=Map[int, int])[0],
    ):
        assert {text for pair in examples(new).values() for text in pair} - {None} == {"**********"}


def test_secret_does_not_mask_the_other_fields_of_its_record():
    kind = record(word=SecretStr, fee=int)
    new = deployed(holding(kind, kind(SecretStr("x"), 5)), kind, converting("rows.*.fee", int, int, lambda it: -it))
    assert examples(new) == {"Shop.rows.*.fee": ("5", "-5")}


def test_examples_are_masked_if_a_secret_has_no_mark():
    class Revealing(BaseModel):
        word: Annotated[SecretStr, PlainSerializer(SecretStr.get_secret_value, when_used="json"), Field(min_length=9)]

    plain, secret, copied = record("Revealing", word=str), record(word=SecretStr), record(copy=str)
    of_plain, of_secret = holding(plain, plain("hunter2")), holding(secret, secret(SecretStr("hunter2")))
    reveal = converting("rows.*.word", SecretStr, str, SecretStr.get_secret_value)
    of_dict = shop(words=(dict[str, str], {}))[1](lambda it: it.words.update(a="hunter2"))
    forget = converting("words", dict[str, str], dict[str, str], lambda _: {})
    for new in (
        deployed(of_plain, Revealing),
        deployed(of_plain, Revealing, converting("rows.*.word", str, str, str.upper)),
        deployed(of_secret, copied, reveal, converting("rows.*", plain, copied, lambda it: copied(it.word))),
        deployed(of_secret, record(word=dict[str, str]), converting("rows.*.word.*", str, str, str.upper)),
        shop(of_dict, forget, ToMap("words"), words=Map[str, SecretStr])[0],
    ):
        assert {text for pair in examples(new).values() for text in pair} - {None} == {"**********"}


def test_refusal_leaves_out_the_message_of_a_function_that_takes_a_secret():
    def shop_of(kind, *migrations):
        class Shop(Replicated, migrations=migrations):
            rows: Map[int, kind]

            @command
            def put(self, pin: kind) -> None:
                self.rows[0] = pin
                self.call_later(60, self.put, pin)

        return Shop

    def parse(pin: SecretStr) -> int:
        return int(pin.get_secret_value())

    (old := shop_of(SecretStr).local()).put(SecretStr("hunter2"))
    refusals = rehearsed(shop_of(int, Convert("rows.*", parse, affects={"put": {"pin": parse}})).local(data_of=old))
    found = [(each.unit, "ValueError in parse, line" in each.example, "hunter2" in each.example) for each in refusals]
    assert found == [("timer", True, False), ("value", True, False)]


def test_number_that_becomes_a_bool_is_converted():
    new = deployed(holding(list[int], [0, 1], [2]), list[bool], converting("rows.*.*", int, bool, bool))
    assert planned(new) == {("rows.*.*", "converted"): 3}


@pytest.mark.parametrize(
    ("kind", "options", "advice"),
    [
        (record(total=int), {}, "add a Remove"),
        (record(total=int), {"version": 2}, ""),
        (record(total=int, fee=int, note=(str, None)), {}, "Expected `str`, got `null`"),
        (record(total=int, fee=int, note=(str, "")), {}, ""),
    ],
)
def test_replacement_is_refused_exactly_if_a_command_cannot_make_it(kind, options, advice):
    new, do = shop(holding(Order, Order(1, 5), Order(2, 6)), rows=Map[int, kind], **options)
    found = [(each.place, each.reason, each.count, advice in each.example) for each in rehearsed(new)]
    assert found == [("Shop.rows", "replace", 2, True)] * bool(advice)
    try:
        do(lambda it: it.rows.update({0: replace(it.rows[0], total=9)}))
    except ObjectError, TypeError:
        assert advice
    else:
        assert not advice


def warnings(*objects):
    return [(each.reason, each.is_warning) for each in rehearsal_of(*objects).refusals]


def test_deleted_field_fails_only_the_deployment_that_deletes_it():
    short, bare = record(total=int), record()
    old, dormant = holding(Order, Order(1, 5)), holding(Order, Order(1, 5))
    new, do = shop(old, rows=Map[int, short])
    assert warnings(new) == [("replace", False)]
    do(lambda it: it.rows.update({1: short(2)}))
    assert warnings(new) == [("replace", True)]
    later = shop(dormant, rows=Map[int, short], note=(str, ""))[0]
    assert (warnings(later), warnings(later, new)) == ([("replace", False)], [("replace", True)])
    assert warnings(deployed(new, bare)) == [("replace", False)]


@pytest.mark.parametrize("is_renamed", [False, True])
def test_deployed_change_does_not_excuse_a_new_deletion_of_the_same_name(is_renamed):
    first = record("Address", note=str)
    address = record("Address", **{"hint": (str, "")} if is_renamed else {})
    steps = [Rename("rows.*.to.note", "hint")] * is_renamed
    oldest, order = record(to=first, note=str), record(to=address, note=str)
    new, do = shop(holding(oldest, oldest(first("a"), "b")), *steps, rows=Map[int, order], version=2)
    do(lambda it: it.rows.update({1: order(address(), "c")}))
    assert warnings(new) == []
    assert warnings(deployed(new, record(to=address), *steps, version=2)) == [("replace", False)]


def test_deployed_deletion_stays_a_warning_after_its_record_has_joined_a_union():
    short = record(total=int)
    new, do = shop(holding(list[Order], [Order(1, 5)]), rows=Map[int, list[short]])
    do(lambda it: it.rows[0].append(short(2)))
    assert warnings(deployed(new, list[short | Card])) == [("replace", True)]


def test_new_default_that_cannot_be_stored_is_never_a_warning():
    valid = record(total=int, fee=int, note=(str, ""))
    new = shop(holding(Order, Order(1, 5)), rows=Map[int, valid])[1](lambda it: it.rows.update({1: valid(1, 1)}))
    assert warnings(deployed(new, record(total=int, fee=int, note=(str, None)))) == [("replace", False)]


def test_higher_version_says_that_a_field_was_deleted_on_purpose():
    old, short = holding(list[Order], [Order(1, 5)]), record(total=int)
    assert warnings(deployed(old, list[short])) == [("replace", False)]
    new, do = shop(old, rows=Map[int, list[short]], version=2)
    assert warnings(new) == [("replace", True)]
    do(lambda it: it.rows[0].append(short(2)))
    assert warnings(shop(new, rows=Map[int, list[short]], note=(str, ""), version=2)[0]) == [("replace", True)]
    assert warnings(deployed(new, list[record()], version=2)) == [("replace", False)]


def test_rollback_that_lacks_a_field_is_a_warning():
    longer = record(total=int, fee=int, vat=(int, 19))
    new = shop(holding(Order, Order(1, 5)), rows=Map[int, longer])[1](lambda it: it.rows.update({1: longer(1, 1, 7)}))
    assert warnings(deployed(new, Order)) == [("replace", True)]


def test_value_that_no_command_can_even_read_and_save_is_never_a_warning():
    old = holding(set[Order], {Order(1, 5)})
    new = deployed(old, set[record(total=int)], converting("rows.*.*.total", int, int, abs), version=2)
    assert warnings(new) == [("replace", False)]
    with pytest.raises(ObjectError, match="could lose"):
        new.migrate_object()


def test_convert_that_skips_records_fails_only_the_deployment_that_adds_it():
    kind, step = record(total=int, fee=int, tip=(int, 0)), converting("rows.*.tip", int, int, abs)
    dormant = deployed(holding(Order, Order(1, 0)), kind, step)
    new, do = shop(holding(Order, Order(1, 0)), step, rows=Map[int, kind])
    assert warnings(dormant, new) == [("default", False)]
    do(lambda it: it.rows.update({1: kind(1, 1)}))
    assert warnings(dormant, new) == [("default", True)]
    assert warnings(deployed(new, kind, step, converting("rows.*.tip", int, int, abs))) == [("default", False)]
    required = record(total=int, fee=int, tip=int)
    assert warnings(deployed(new, required, step)) == [("read", False), ("default", True)]


def test_values_that_violate_a_new_constraint_are_only_counted():
    old = holding(list[Order], [Order(0, 5), Order(1, 5)], [Order(-1, 5)])
    rehearsal = rehearsal_of(deployed(old, list[record(total=PositiveInt, fee=int)]))
    found = [(each.place, each.kind, each.count, each.detail, each.after) for each in rehearsal.effects]
    assert found == [("Shop.rows.*.*.total", "invalid", 2, "Input should be greater than 0", "0")]
    assert rehearsal.refusals == []


def test_keys_that_violate_a_new_constraint_are_counted():
    new, _ = shop(holding(str, "a", "b"), rows=Map[PositiveInt, str])
    assert (planned(new), rehearsed(new)) == ({("rows.$key", "invalid"): 1}, [])


def test_invalid_value_is_validated_once_if_an_equal_one_replaces_it():
    seen = []

    def reject(value):
        seen.append(value)
        raise ValueError(value)

    new = deployed(holding(int, 7), Annotated[int, AfterValidator(reject)])
    assert (planned(new), seen) == ({("rows.*", "invalid"): 1}, [7])


def test_slow_conversions_are_counted_but_a_single_pause_is_not(monkeypatch):
    now, delays = [0.0], {0: [0.2] * 9, 1: [0.2], 2: [0.01] * 9}

    def wait(value):
        now[0] += delays[value].pop() if delays[value] else 0
        return value

    new = deployed(holding(int, 0, 1, 2), int, converting("rows.*", int, int, wait))
    monkeypatch.setattr(time, "perf_counter", lambda: now[0])
    assert (planned(new), rehearsed(new)) == ({("rows.*", "slow"): 1}, [])


def test_errors_are_grouped_by_type_and_line_whatever_their_text():
    def parse(text):
        if text.isalpha():
            raise ValueError(text)
        if text.isdigit():
            raise ValueError("a")
        return {}[text]

    new = deployed(holding(str, "a", "bé", "1", "c", "?", "!"), int, converting("rows.*", str, int, parse))
    assert [each.count for each in rehearsed(new)] == [3, 1, 2]
    kind = record(total=int, fee=int, note=str)
    assert [each.count for each in rehearsed(deployed(holding(Order, Order(1, 2), Order(3, 4)), kind))] == [2]


def test_advice_for_a_timer_is_never_to_deploy_the_refused_class():
    class Old(Replicated):
        @command
        def release(self, seat: int) -> None:
            self.call_later(60, self.release, seat)

    class New(Replicated):
        @command
        def release(self, number: int) -> None: ...

    (old := Old.local()).release(7)
    (refusal,) = rehearsed(New.local(data_of=old))
    assert ("old parameters" in refusal.example, "deploy" in refusal.example) == (True, False)


@pytest.mark.parametrize("vat", [(int, 21), int])
def test_convert_must_state_the_former_default_if_a_record_lacks_its_field(vat):
    second = record(total=int, fee=int, vat=(int, 19))
    old = shop(holding(Order, Order(1, 0), Order(2, 0)), rows=Map[int, second])[1](
        lambda it: it.rows.update({2: second(3, 0)})
    )
    third = record(total=int, fee=int, vat=vat)
    (refusal,) = rehearsed(deployed(old, third, converting("rows.*.vat", int, int, abs)))
    assert (refusal.place, refusal.reason, refusal.count) == ("Shop.rows.*.vat", "default", 2)
    assert "add former_default=" in refusal.example
    new = deployed(old, third, converting("rows.*.vat", int, int, abs, former_default=19))
    assert (rehearsed(new), planned(new)) == ([], {("rows.*.vat", "converted"): 2})
    old.migrate_object()
    assert rehearsed(deployed(old, third, converting("rows.*.vat", int, int, abs))) == []


def test_plan_has_the_arguments_of_timers():
    def shop_of(kind, word, *migrations):
        class Shop(Replicated, migrations=migrations):
            rows: Map[int, kind]

            @command
            def remind(self, order: kind, days: int = 1) -> None:
                self.call_later(60, self.remind, order)

            @command
            def pay(self, amount: int, code: word) -> None:
                self.call_later(60, self.pay, amount, code)

        return Shop

    def to_cents(amount: int) -> int:
        return 100 * amount

    def hide(code: str) -> SecretStr:
        return SecretStr(code)

    (old := shop_of(Order, str).local()).remind(Order(1, 5))
    old.pay(2, "hunter2")
    assert planned(old, "timer") == {("remind(days)", "filled"): 1}
    convert = Convert("rows.*.total", to_cents, affects={"pay": {"amount": to_cents, "code": hide}})
    steps = convert, Rename("rows.*.total", "cents"), Remove("rows.*.fee")
    new = shop_of(record(cents=int, vat=(int, 21)), SecretStr, *steps).local(data_of=old)
    assert rehearsed(new) == []
    assert {(each.place, each.kind, each.before, each.after) for each in rehearsal_of(new).effects} == {
        ("Shop.pay(amount)", "converted", "2", "200"),
        ("Shop.pay(code)", "converted", "**********", "**********"),
        ("Shop.remind(days)", "filled", None, None),
        ("Shop.remind(order).cents", "converted", "1", "100"),
        ("Shop.remind(order).fee", "dropped", "5", None),
        ("Shop.remind(order).total", "renamed", None, None),
        ("Shop.remind(order).vat", "filled", None, "21"),
    }
