"""The rules of state, arguments and exceptions, which are the same in memory and on a real node."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from datetime import date

import pytest

from tests.typed_raft.objects.classes import Bank, Colour, Lab, OverdrawnError, Row
from typed_raft import ObjectError, RemoteError


@pytest.fixture(params=["local", pytest.param("node", marks=pytest.mark.processes)])
def make(request):
    if request.param == "local":
        return lambda cls: cls.local()
    store = request.getfixturevalue("store")
    return lambda cls: cls.open(store, "main")


def test_commands_of_a_replicated_object_change_what_its_queries_and_fields_return(make):
    bank = make(Bank)
    assert (bank.transfers, len(bank.balances)) == (0, 0)
    bank.deposit("änn", amount=10)
    bank.deposit("")
    assert bank.transfer("änn", "bob", 4) == 1
    assert (bank.balance("änn"), bank.balances["bob"], bank.transfers) == (6, 4, 1)
    assert bank.balances == {"änn": 6, "bob": 4, "": 1}
    assert (sorted(bank.balances), sorted(bank.balances.values())) == (["", "bob", "änn"], [1, 4, 6])
    assert "eve" not in bank.balances


def test_exception_in_a_replicated_object_rolls_back_and_keeps_its_class_attributes_and_traceback(make):
    bank = make(Bank)
    with pytest.raises(OverdrawnError, match="änn lacks 5") as raised:
        bank.transfer("änn", "bob", 5)
    assert raised.value.missing == 5
    assert "in transfer" in raised.value.__notes__[0]
    assert "replicated.py" not in raised.value.__notes__[0]
    assert bank.balances == {}


@pytest.mark.parametrize(
    ("code", "kind", "text"),
    [
        ("self.rows[7]", KeyError, "7"),
        ("open('/no/such/file')", FileNotFoundError, "No such file"),
        ("raise ValueError('a\\r\\nb\\ud800', object())", ValueError, "object at"),
        ("raise type('Unknown', (Exception,), {})('why')", RemoteError, "Unknown: why"),
        ("sys.exit(3)", RemoteError, "SystemExit: 3"),
        ("self.do(code='self.do(\"1/0\")')", ZeroDivisionError, "division"),
        ("def f(): f()\nf()", RecursionError, "recursion"),
    ],
)
def test_other_exceptions_of_a_replicated_object_method_reach_the_caller_and_roll_back(make, code, kind, text):
    lab = make(Lab)
    with pytest.raises(kind, match=text):
        lab.do(f"self.count = 1\n{code}")
    assert lab.count == 0


def test_in_place_changes_to_the_fields_of_a_replicated_object_are_saved(make):
    lab = make(Lab)
    lab.do("self.rows.setdefault(3, Row()).taken.append('ann'); self.queue.append(Row())")
    lab.do("self.rows[3].taken.append('bob'); self.queue[0].price = 2; self.größe += 1")
    lab.do("for row in self.rows.values(): row.price = 1.5")
    assert (lab.rows[3], lab.queue, lab.größe) == (Row(["ann", "bob"], 1.5), [Row(price=2)], 1)
    assert Lab.local().queue == []


@pytest.mark.parametrize(
    ("code", "kind", "text"),
    [
        ("self.cuont = 1", AttributeError, "no field 'cuont'"),
        ("self.LIMIT = 1", AttributeError, "no field 'LIMIT'"),
        ("del self.count", AttributeError, "cannot be deleted"),
        ("self.rows[1].prize = 1", TypeError, "Row declares no field 'prize'"),
        ("self.rows[1] = WideRow(width=2)", TypeError, "would be read back as Row"),
        ("self.rows[1].price = float('nan')", TypeError, "the float nan at `price` is not finite"),
        ("self.rows[1].taken.append(5)", TypeError, r"Expected `str`, got `int` - at `\$.taken\[0\]`"),
        ("self.texts['a'] = b'bytes'", TypeError, "would be read back as"),
        ("self.count = object()", TypeError, "Lab.count cannot be stored"),
        ("self.rows['1']", TypeError, "A key of Lab.rows"),
        ("self.rows = {}", TypeError, "cannot be assigned"),
        ("result = self.rows", TypeError, "The result of Lab.do"),
    ],
)
def test_replicated_object_refuses_a_change_that_cannot_be_saved(make, code, kind, text):
    lab = make(Lab)
    lab.put(1, Row())
    with pytest.raises(kind, match=text):
        lab.do(f"self.texts['other'] = 'x'; {code}")
    assert (lab.rows, lab.texts, lab.count) == ({1: Row()}, {}, 0)


@pytest.mark.parametrize(
    "code",
    ["self.count = 1", "self.rows[1].taken.append('x')", "del self.rows[1]", "self.put(2, Row())", "self.rows.clear()"],
)
def test_query_method_of_a_replicated_object_cannot_change_its_state(make, code):
    lab = make(Lab)
    lab.put(1, Row())
    with pytest.raises(ObjectError, match="A query must not change"):
        lab.look(code)
    assert (lab.rows, lab.count) == ({1: Row()}, 0)


@pytest.mark.parametrize("code", ["lab.count = 1", "lab.texts['a'] = 'b'", "del lab.rows[1]", "lab.rows.clear()"])
def test_changing_a_replicated_object_outside_a_command_method_raises(make, code):
    lab = make(Lab)
    lab.put(1, Row())
    with pytest.raises(ObjectError, match="only be changed inside a method with @command"):
        exec(code, {"lab": lab})


def test_using_the_state_of_a_replicated_object_after_its_call_has_ended_raises(make):
    lab = make(Lab)
    lab.do("Row.leaked = self.texts")
    with pytest.raises(ObjectError, match="after its call had ended"):
        lab.do("leaked = Row.leaked; del Row.leaked; leaked['a'] = 'b'")


@pytest.mark.parametrize(
    ("arguments", "keywords", "text"),
    [
        (("ann", "5"), {}, "Argument 'amount' of Bank.deposit does not match"),
        (("ann", True), {}, "Expected `int`, got `bool`"),
        ((b"ann",), {}, "would be read back"),
        (("ann", 1, 2), {}, "takes 2 positional arguments, not 3"),
        ((), {}, "missing 1 required"),
        (("ann",), {"account": "bob"}, "multiple values"),
        (("ann",), {"amuont": 1}, "no parameter 'amuont'"),
    ],
)
def test_replicated_object_method_refuses_wrong_arguments(make, arguments, keywords, text):
    with pytest.raises(TypeError, match=text):
        make(Bank).deposit(*arguments, **keywords)


def test_replicated_object_call_with_a_result_of_the_wrong_type_rolls_back(make):
    lab = make(Lab)
    with pytest.raises(TypeError, match=r"The result of Lab\.wrong_result"):
        lab.wrong_result()
    assert lab.count == 0


def test_map_field_of_a_replicated_object_behaves_like_a_dict_across_pages(make):
    lab, model = make(Lab), {}
    steps = [
        "m.update((str(n), 'x' * (n % 500 == 0) * 5000) for n in range(700))",
        "del m['5']; m['new'] = 'a'; m['6'] = 'b'; del m['7']; m['7'] = 'c'; m['gone'] = ''; del m['gone']",
        "for key in list(m):\n  if key.endswith('1'): del m[key]",
        "for key in m: m[key] += 'y'",
        "m['a'] = 'b'; m.clear(); m['6'] = 'again'",
        "m.popitem()",
    ]
    for step in steps:
        exec(step, {"m": model})
        seen = lab.do(f"m = self.texts\n{step}\nresult = [len(m), len(list(m)), dict(m)]")
        assert seen == [len(model), len(model), model]
        assert lab.texts == model


def test_map_field_of_a_replicated_object_reads_back_keys_that_are_not_strings(make):
    lab = make(Lab)
    lab.do("self.days[date(2030, 1, 2), Colour.RED] = b'\\xff'; self.colours[Colour.RED] = {1, 2}")
    assert (lab.days, lab.colours) == ({(date(2030, 1, 2), Colour.RED): b"\xff"}, {Colour.RED: {1, 2}})


def test_replicated_object_calls_from_threads_and_asyncio_tasks_are_atomic(make):
    bank = make(Bank)

    async def deposit_twice():
        await asyncio.gather(bank.deposit.aio("ann"), bank.deposit.aio("ann"))

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda _: asyncio.run(deposit_twice()), range(20)))
    assert bank.balance("ann") == 40


def test_stop_iteration_of_a_method_reaches_a_caller_that_awaits_it_with_a_blocking_client(make):
    with pytest.raises(RuntimeError) as raised:
        asyncio.run(asyncio.wait_for(make(Lab).do.aio("next(iter(()))"), 60))
    assert isinstance(raised.value.__cause__, StopIteration)
