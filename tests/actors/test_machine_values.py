"""The values of a machine come back as they were: from a snapshot, as arguments and as results."""

import sys
from importlib.util import module_from_spec, spec_from_file_location
from itertools import count

import pytest
from hypothesis import given, settings
from msgspec import json

from actors.machines.errors import MachineError
from actors.machines.machine import Machine
from tests.machines.generated import HEAD, TAIL, programs
from tests.sizes import sized

EXAMPLES = settings(max_examples=sized(300), deadline=None, derandomize=True, database=None)
EVENTS = """
@dataclass
class Accepted:
    order: int

@dataclass
class Cancelled:
    order: int
"""


@pytest.fixture(scope="module")
def load(tmp_path_factory):
    folder, numbers = tmp_path_factory.mktemp("machines"), count()

    def loaded(source):
        (path := folder / f"generated_{next(numbers)}.py").write_text(source, "utf-8")
        sys.modules["generated"] = module = module_from_spec(spec := spec_from_file_location("generated", path))
        spec.loader.exec_module(module)
        return Machine(module.State), module

    yield loaded
    sys.modules.pop("generated", None)


def program(hint, value, definitions=EVENTS):
    return HEAD + definitions + TAIL.format(hint=hint, value=value)


def echoed(machine, request):
    kind, name, arguments = machine.encode(request)
    machine.requests[name].arguments.require_all_fields(arguments)
    return machine.result(name, machine.execute(machine.new_state(), kind, name, arguments)[0])


@EXAMPLES
@given(source=programs(has_stand_ins=True))
def test_state_comes_back_exactly_and_msgspec_never_misreads_it(load, source) -> None:
    machine, module = load(source)
    back = machine.load(text := machine.snapshot(state := module.State()))
    assert repr(back) == repr(state)
    assert (machine.snapshot(back), machine.checksum(back)) == (text, machine.checksum(state))
    assert list(json.decode(text)) == [":State"] or repr(json.decode(text, type=module.State)) == repr(state)


@EXAMPLES
@given(source=programs())
def test_argument_and_result_come_back_exactly(load, source) -> None:
    machine, module = load(source)
    assert repr(echoed(machine, module.Echo(value := module.State().größe))) == repr(value)


@EXAMPLES
@given(source=programs(is_plain=True))
def test_plain_value_has_the_json_of_msgspec(load, source) -> None:
    machine, module = load(source)
    text = json.encode(state := module.State()).decode()
    assert machine.snapshot(state) == machine.outline(state) == machine.encode(module.Echo(state.größe))[2] == text


@pytest.mark.parametrize(
    ("hint", "arguments", "text"),
    [
        ("Accepted | Cancelled", '{"order":1}', "have only Accepted, Cancelled"),
        ("Accepted", '{"$type":"State"}', "have only Accepted"),
        ("Accepted | Cancelled", '{"$type":["Accepted"]}', "have only Accepted, Cancelled"),
        ("Accepted | Cancelled", '{"$type":"Accepted","order":"1"}', "got `str` - at `Echo.größe.order`"),
        ("Accepted | Cancelled", '{"$type":"Accepted","order":1,"oder":1}', "has no field 'oder'"),
        ("Accepted | Cancelled", '{"$type":"Accepted"}', "missing required field `order`"),
        ("deque[int]", '{"maxlen":1,"items":[1,2]}', "more items than its maxlen"),
        ("deque[Annotated[int, __import__('msgspec').Meta(gt=0)]]", "[0]", "Expected `int` >= 1"),
        ("Counter[int]", '{"a":1}', "Expected `int`"),
    ],
)
def test_arguments_that_do_not_fit_are_refused(load, hint, arguments, text) -> None:
    machine, _ = load(program(f"{hint} | None", "None"))
    with pytest.raises(MachineError, match=text):
        machine.decode("command", "Echo", f'{{"größe":{arguments}}}')


def test_checksum_tells_classes_with_the_same_fields_apart(load) -> None:
    machine, module = load(program("Accepted | Cancelled", "Accepted(1)"))
    assert machine.checksum(module.State()) != machine.checksum(module.State(module.Cancelled(1)))


def test_snapshot_neither_repeats_post_init_nor_moves_a_default_out_of_its_class(load) -> None:
    order = "@dataclass\nclass Order:\n    cents: int\n    filled: int = field(init=False, default=0)\n"
    machine, module = load(program("Order", "Order(1)", order + "    def __post_init__(self): self.cents *= 100\n"))
    back = machine.load(machine.snapshot(module.State()))
    assert (back.größe.cents, machine.checksum(back)) == (100, machine.checksum(module.State()))


def test_replica_stores_a_value_that_contradicts_its_annotation_but_a_test_reports_it(load) -> None:
    machine, module = load(program("list[int]", "[]"))
    state = module.State([None])
    assert machine.load(machine.snapshot(state, checks_annotations=False)) == state
    with pytest.raises(MachineError, match=r"State.größe\[0\] is the NoneType None, but its annotation is int"):
        machine.snapshot(state)


@pytest.mark.parametrize("leaf", ["0.0", "0"])
def test_deep_state_comes_back_or_is_refused_by_name(load, leaf) -> None:
    machine, module = load(program("Link", f"Link({leaf})", "@dataclass\nclass Link:\n    to: Link | float\n"))
    state = module.State()
    for _ in range(390):
        state.größe = module.Link(state.größe)
    text = machine.snapshot(state)
    assert machine.snapshot(machine.load(text)) == text
    state.größe.to = state.größe
    with pytest.raises(MachineError, match="are one object"):
        machine.snapshot(state)


@pytest.mark.parametrize(
    "stored",
    ['{"signal:Signals":2}', '{":signal.Signals":2}', '{":Signals":2}', '{":Accepted":{"__dict__":{"dict":[]}}}'],
)
def test_snapshot_can_name_only_the_classes_and_fields_of_the_machine(load, stored) -> None:
    machine, _ = load(program("int", "0", EVENTS + "import signal\nfrom signal import Signals\n"))
    with pytest.raises(MachineError, match="does not fit State"):
        machine.load(f'{{":State":{{"größe":{stored}}}}}')


def test_subclass_may_declare_the_enum_of_a_library(load) -> None:
    killed = "import signal\n@dataclass\nclass Killed(Accepted):\n    by: signal.Signals\n"
    machine, module = load(program("Accepted", "Killed(1, signal.SIGINT)", EVENTS + killed))
    assert repr(machine.load(machine.snapshot(module.State()))) == repr(module.State())


@pytest.mark.parametrize(
    ("hint", "value", "stored"),
    [
        ("dt.date", "dt.date(2027, 1, 31)", '{"date":"2027-01-31"}'),
        ("dt.time", "dt.time(1, 2)", '{"time":"01:02:00"}'),
        ("dt.datetime", "dt.datetime(2027, 1, 31, tzinfo=dt.UTC)", '{"datetime":"2027-01-31T00:00:00Z"}'),
        ("dt.timedelta", "dt.timedelta(seconds=-1.5)", '{"timedelta":"-PT1.5S"}'),
        ("uuid.UUID", "uuid.UUID(int=1)", '{"UUID":"00000000-0000-0000-0000-000000000001"}'),
    ],
)
@pytest.mark.parametrize("array", ["list", "deque"])
def test_times_and_uuids_come_back_as_keys_and_values(load, hint, value, stored, array) -> None:
    imports = "import datetime as dt, uuid\n"
    machine, module = load(program(f"dict[{hint}, {array}[{hint}]]", f"{{{value}: {array}([{value}])}}", imports))
    text = machine.snapshot(state := module.State())
    assert (stored in text) == (array == "deque")
    assert repr(machine.load(text)) == repr(state)
    assert repr(echoed(machine, module.Echo(state.größe))) == repr(state.größe)


def test_time_whose_zone_would_be_lost_is_refused(load) -> None:
    value = "dt.datetime(2027, 1, 31, tzinfo=dt.timezone(dt.timedelta(hours=1), 'MEZ'))"
    with pytest.raises(MachineError, match=r"State.größe is the datetime .* convert it to UTC"):
        load(program("dt.datetime", value, "import datetime as dt\n"))
