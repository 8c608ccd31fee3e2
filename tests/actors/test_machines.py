"""Loading a user's machine: the closed list of types, the messages for mistakes, and the digest of its code."""

import json
import sys
from importlib.machinery import PathFinder
from types import SimpleNamespace

import pytest

from actors.machines.errors import MachineError
from actors.machines.machine import machine_from

HEAD = """\
import collections, dataclasses, datetime, random, typing
from dataclasses import dataclass, field
"""
STATE = "@dataclass\nclass State:\n    value: int = 0\n"
ADD = "@dataclass\nclass Add:\n    def apply(self, state: State) -> int:\n        return state.value + 1\n"


@pytest.fixture
def load(tmp_path, monkeypatch):
    """Import the machine `mine:State` afresh, beside other modules."""
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(sys, "dont_write_bytecode", True)

    def loaded(text, **others):
        for name, source in {"mine": HEAD + text, **others}.items():
            (tmp_path / f"{name}.py").write_text(source, "utf-8")
        forget()
        return machine_from({"RAFT_MACHINE": "mine:State"})

    def forget():
        for name in "mine", "helper", "deeper":
            sys.modules.pop(name, None)

    yield loaded
    forget()


@pytest.mark.parametrize(
    ("field", "text"),
    [
        ("set[str] | None = None", "State.value is a set"),
        ("list[dict[str, frozenset[int]]] | None = None", "State.value is a set"),
        ("collections.defaultdict[str, int] | None = None", "State.value has the type collections.defaultdict"),
        ("typing.Dict | None = None", "State.value has the type typing.Dict"),
        ("collections.deque | None = None", "State.value has the type deque"),
        ("typing.Annotated[set[int], []] | None = None", "State.value is a set"),
        ("typing.Callable[[int], int] | None = None", "State.value has the type typing.Callable"),
        ("[int] = 0", "State.value has the type"),
        ("dataclasses.InitVar[int] = 0", "State.value has the type dataclasses.InitVar"),
        ("complex = 0", "State.value has the type complex"),
        ("typing.Any = 0", "State.value has the type Any"),
        ("list | None = None", r"State.value has the type list, .* list\[T\]"),
        ("dict[float, int] | None = None", "the keys of a dict must be"),
        ("list[int] | tuple[int] | None = None", "State.value cannot be stored"),
        ("Missing = 0", "'Missing' is not defined"),
        ("str = 0", "State.value is the int 0, but its annotation is str"),
        ("int", "each field of State needs a default"),
        ("float = field(default_factory=random.random)", "differs from call to call"),
    ],
)
def test_state_outside_the_rules_is_refused_when_loaded(load, field, text) -> None:
    with pytest.raises(MachineError, match=text):
        load(STATE.replace("int = 0", field) + ADD)


@pytest.mark.parametrize(
    ("source", "text"),
    [
        (STATE, "State has no requests"),
        (STATE + ADD.replace(": State", ""), r"def apply\(self, state: State\)"),
        (STATE + ADD.replace(" -> int", ""), "Add.apply needs the type of its result"),
        (STATE + ADD.replace("-> int", "-> set[int]"), r"Add.apply\(\) is a set"),
        (STATE + ADD + "    query = apply\n", "both `apply` and `query`"),
        (STATE.removeprefix("@dataclass") + ADD, "must be a class with @dataclass"),
        (STATE.replace("@dataclass", "@dataclass(eq=False)") + ADD, "compared by identity"),
        ("1 / 0", "RAFT_MACHINE=mine:State cannot be used: ZeroDivisionError"),
    ],
)
def test_mistake_in_the_module_is_explained(load, source, text) -> None:
    with pytest.raises(MachineError, match=text):
        load(source)


@pytest.mark.parametrize(
    ("body", "kind", "text"),
    [
        ("raise ValueError('no \\udc80')", "refused", "no ?"),
        ("raise KeyError(1)", "error", "KeyError(1)"),
        ("return 'x' * 8_000", "error", "was executed, but its result has more than 8,000 bytes"),
        ("return 1", "error", "Expected `str`, got `int`"),
    ],
)
def test_exception_or_unfit_result_is_an_outcome(load, body, kind, text) -> None:
    machine = load(STATE + ADD.replace("-> int", "-> str").replace("return state.value + 1", body))
    assert text in json.loads(machine.execute(machine.cls(), "command", "Add", "{}")[0])[kind]


def test_digest_follows_the_code_of_imported_modules_but_no_comment(load) -> None:
    source, helper = "import helper\n" + STATE + ADD, "def step():\n    from deeper import STEP\n"

    def digest(source=source, deeper="STEP = 1\n"):
        return load(source, helper=helper, deeper=deeper).digest

    commented = source.replace("class Add:\n", 'class Add:  # adds\n    """Adds."""\n\n')
    assert digest() == digest(commented, '"""Steps."""\nSTEP = (1)\n')
    changed = digest(source.replace("+ 1", "+ 2")), digest(deeper="STEP = 1.0\n"), digest(deeper="STEP = True\n")
    assert len({digest(), *changed}) == 4


def test_digest_tells_the_patterns_false_and_none_apart(load) -> None:
    source = STATE + ADD + "match 1:\n    case False: pass\n"
    assert load(source).digest != load(source.replace("False", "None")).digest


def test_digest_follows_a_module_that_only_the_finder_of_an_editable_install_knows(load, tmp_path, monkeypatch) -> None:
    (elsewhere := tmp_path / "elsewhere").mkdir()
    finder = SimpleNamespace(find_spec=lambda name, *_: PathFinder.find_spec(name, [str(elsewhere)]))
    monkeypatch.setattr(sys, "meta_path", [*sys.meta_path, finder])

    def digest(step):
        return load("import helper\n" + STATE + ADD, **{"elsewhere/helper": f"STEP = {step}\n"}).digest

    assert digest(1) != digest(2)
