"""A machine as a package: where its requests are found, and what its digest and its results depend on."""

import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from decimal import DefaultContext, localcontext
from importlib import invalidate_caches
from pathlib import Path
from types import SimpleNamespace

import pytest

from actors.machine_state import require_fit
from actors.machines.code import parsed
from actors.machines.errors import MachineError
from actors.machines.machine import machine_from
from messages.entry import Write
from node_process.persistence import machine_for
from tests.layout import ROOT

HEAD = "from dataclasses import dataclass\n"
BOOK = HEAD + "@dataclass\nclass Book:\n    orders: int = 0\n"
PLACE = HEAD + "@dataclass\nclass Place:\n    def apply(self, book: Book) -> int:\n        return 1\n"
IMPORT = "from börse.book import Book\n"
CANCEL = PLACE.replace("Place", "Cancel")
BUY = PLACE.replace("Place", "Buy")
TRAP = "raise SystemExit('imported')\n"


@pytest.fixture
def load(tmp_path, monkeypatch):
    """Import `börse.book:Book` afresh, with these modules of its package."""
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(sys, "dont_write_bytecode", True)

    def loaded(stored="", suffix="", **modules):
        for name, source in {"__init__": "", "book": BOOK, **modules}.items():
            (path := tmp_path / "börse" / f"{name}.py").parent.mkdir(parents=True, exist_ok=True)
            path.write_text(source, "utf-8")
        forget()
        return machine_from({"RAFT_MACHINE": f"börse.book:Book{suffix}"}, stored)

    def forget():
        invalidate_caches()
        for name in [each for each in sys.modules if each.partition(".")[0] == "börse"]:
            del sys.modules[name]

    with localcontext():
        yield loaded
    forget()


@pytest.mark.parametrize(
    "modules",
    [
        {"commands": IMPORT + PLACE},
        {"api/commands": "from ..book import Book as Buch\n" + PLACE.replace("Book", "Buch")},
        {"commands": "from . import book\n" + PLACE.replace("Book", "book.Book")},
        {"commands": "from . import Book\n" + PLACE, "__init__": IMPORT},
        {"commands": "import typing\nif typing.TYPE_CHECKING:\n    " + IMPORT + PLACE},
        {"commands": "from __future__ import annotations\nif False:\n    " + IMPORT + PLACE},
        {"__init__": IMPORT + PLACE},
        {"commands": "from . import Buch\n" + PLACE.replace("Book", "Buch"), "__init__": IMPORT + "Buch = Book\n"},
        {"commands": "from . import Buch\n" + PLACE.replace("Book", "Buch"), "__init__": IMPORT[:-1] + " as Buch\n"},
    ],
)
def test_request_is_found_in_any_module_of_the_package(load, modules) -> None:
    assert list(load(**modules).requests) == ["Place"]


def test_request_that_inherits_its_method_is_found(load) -> None:
    buy = HEAD + "from .commands import Place\n@dataclass\nclass Buy(  # (inherits)\n    Place\n): ...\n"
    assert set(load(buy=buy, commands=IMPORT + PLACE).requests) == {"Buy", "Place"}


def test_digest_covers_the_modules_with_requests_and_no_other_is_imported(load) -> None:
    first = load(commands=IMPORT + PLACE).digest
    others = dict.fromkeys(("__main__", "conftest", "test_book", "tests/helpers"), IMPORT + PLACE + TRAP)
    others |= {"web": IMPORT + "class Db:\n    def query(self, sql: str): ...\n" + TRAP, "other": BOOK + PLACE + TRAP}
    assert load(**others, draft="Book(").digest == first
    assert load(commands=IMPORT + PLACE.replace("1", "2")).digest != first


def test_two_requests_of_one_name_are_refused(load) -> None:
    with pytest.raises(MachineError, match=r"börse\.a and börse\.b both have a request named Place"):
        load(a=IMPORT + PLACE, b=IMPORT + PLACE)


def test_each_request_starts_with_the_decimal_context_of_the_modules_in_any_thread(load) -> None:
    rounding = "from decimal import *\ngetcontext().rounding = ROUND_HALF_UP\n"
    body = "fee = int(Decimal('2.5').quantize(1)); getcontext().rounding = ROUND_DOWN; return fee"
    machine = load(commands=rounding + IMPORT + PLACE.replace("return 1", body))
    with ThreadPoolExecutor(1) as thread:
        outcomes = [thread.submit(machine.execute, machine.new_state(), "command", "Place", "{}") for _ in range(2)]
    assert [each.result()[0] for each in outcomes] == ['{"result":3}'] * 2


@pytest.mark.processes
def test_digest_is_the_same_under_other_options_of_the_interpreter(load, tmp_path) -> None:
    unused = "def unused():\n    import börse.pattern\nclass Empty:\n    '''Only this.'''\nassert __debug__ or 1 + 1\n"
    machine = load(commands=IMPORT + PLACE + unused, pattern="DIGIT = '\\d'\n")
    program = (
        f"import sys; sys.path[:0] = {[str(ROOT), str(tmp_path)]!a}; from actors.machines.machine import machine_from;"
        f"print(machine_from({{'RAFT_MACHINE': {machine.name!a}}}).digest)"
    )
    command = [sys.executable, "-B", "-OO", "-W", "error::SyntaxWarning", "-c", program]
    assert subprocess.check_output(command, text=True).strip() == machine.digest


@pytest.mark.parametrize("name", ["queue:Jobs", "queue:Queue", "server:Jobs"])
def test_error_names_the_file_that_was_loaded_in_place_of_the_users(name, tmp_path, monkeypatch) -> None:
    module = name.partition(":")[0]
    (tmp_path / f"{module}.py").write_text(BOOK)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", [*sys.path])
    with pytest.raises(MachineError) as error:
        machine_from({"RAFT_MACHINE": name})
    assert f"is {sys.modules[module].__file__}, not your {module}.py: rename yours" in str(error.value)


def test_abstract_base_is_no_request(load) -> None:
    base = "import abc\n@dataclass\nclass Base[R](abc.ABC):\n    @abc.abstractmethod\n"
    base += "    def apply(self, book: Book) -> R: ...\n"
    assert list(load(commands=HEAD + IMPORT + base + PLACE.replace("Place", "Place(Base[int])")).requests) == ["Place"]


def test_machine_in_one_module_keeps_its_digest_among_unrelated_files(load, tmp_path, monkeypatch) -> None:
    first = load(book=BOOK + PLACE).digest
    (tmp_path / "börse" / "settings.py").symlink_to("missing")

    def listed(folder, iterdir=Path.iterdir):  # root can read every folder
        if folder.name == "private":
            raise PermissionError(folder)
        return iterdir(folder)

    monkeypatch.setattr(Path, "iterdir", listed)
    report = IMPORT + "class Report:\n    def query(self, book: Book): ...\n" + TRAP
    others = {"report": report, "private/commands": IMPORT + PLACE + TRAP}
    assert load(book=BOOK + PLACE, **others).digest == first


def test_module_with_requests_that_exits_is_refused(load) -> None:
    with pytest.raises(MachineError, match="cannot be imported: SystemExit"):
        load(commands=IMPORT + PLACE + TRAP)


def test_subclass_is_known_before_its_lazy_import_has_run(load) -> None:
    order = "@dataclass\nclass Order: ...\ndef later():\n    from . import limit\n"
    limit = HEAD + "from .book import Order\n@dataclass\nclass Limit(Order): ...\n"
    machine = load(book=BOOK + order + PLACE + "    order: Order\n", limit=limit)
    assert repr(machine.decode("command", "Place", '{"order":{"$type":"Limit"}}')) == "Place(order=Limit())"


@pytest.mark.parametrize(
    ("other", "reason"),
    [
        ("import absent_library\n" + IMPORT + CANCEL, "No module named 'absent_library'"),
        (IMPORT + CANCEL + "    tags: set[str]\n", "Cancel.tags is a set"),
    ],
)
def test_unusable_module_with_requests_stops_a_new_machine_but_not_stored_data(load, other, reason) -> None:
    digest = load(book=BOOK + PLACE).digest
    with pytest.raises(MachineError, match=reason):
        load(book=BOOK + PLACE, other=other)
    machine = load(digest, book=BOOK + PLACE)
    assert (machine.digest, list(machine.requests)) == (digest, ["Place"])
    with pytest.raises(MachineError, match=r"The requests in börse\.other are not served, because the stored data"):
        machine.decode("command", "Cancel", "{}")


def test_replica_names_the_modules_that_its_data_leaves_out(load, capsys) -> None:
    modules = {"book": BOOK + PLACE + "from .other import Cancel\n", "other": IMPORT + CANCEL}
    digest = load(**modules).digest
    machine_for(SimpleNamespace(load_machine=lambda _: load(digest, **modules)), ())
    assert not capsys.readouterr().err
    machine_for(SimpleNamespace(load_machine=lambda _: load(digest, **modules, buy=IMPORT + BUY)), ())
    assert capsys.readouterr().err.startswith("The requests in börse.buy are not served")


def test_module_whose_requests_are_hidden_has_the_same_effect_after_a_restart(load) -> None:
    modules = {"book": BOOK + PLACE.replace("1", "Book.fee"), "draft": IMPORT + "Book.fee = 2\n" + PLACE}
    machine = load(load(**modules).digest, **modules)
    assert machine.execute(machine.new_state(), "command", "Place", "{}")[0] == '{"result":2}'


def test_setting_with_the_digest_of_other_code_is_refused(load) -> None:
    with pytest.raises(MachineError, match=r"names other code than .* remove @808f8314b922$"):
        load(suffix="@808f8314b922", book=BOOK + PLACE)


def test_stored_digest_keeps_the_requests_of_a_module_that_the_state_imports_lazily(load) -> None:
    modules = {"book": BOOK + PLACE + "def later():\n    from . import other\n", "other": IMPORT + CANCEL}
    assert set(load(load(**modules).digest, **modules).requests) == {"Place", "Cancel"}


def test_replica_without_data_refuses_an_entry_of_another_reading_and_names_the_setting(load) -> None:
    book = "from decimal import *\ngetcontext().prec = 5\n" + BOOK + PLACE.replace("1", "getcontext().prec")
    digest = "808f8314b922"  # from 2.1.0
    write = Write(client="c", MID="m", key="Place", value="{}", operation="command", expected=digest)
    with pytest.raises(MachineError, match=f"set RAFT_MACHINE=börse.book:Book@{digest}$"):
        require_fit(load(book=book), write, 1)
    require_fit(machine := load(suffix=f"@{digest}", book=book), write, 1)
    assert machine.execute(machine.new_state(), "command", "Place", "{}")[0] == '{"result":28}'


def test_requests_use_a_changed_default_context_if_the_modules_set_no_other(load, monkeypatch) -> None:
    book = "from decimal import getcontext\n" + BOOK + PLACE.replace("1", "getcontext().prec")
    monkeypatch.setattr(DefaultContext, "prec", 7)
    machine = load(book=book)
    assert machine.execute(machine.new_state(), "command", "Place", "{}")[0] == '{"result":7}'


def test_module_that_only_uses_the_state_is_not_parsed(load, monkeypatch) -> None:
    read = []
    monkeypatch.setattr("actors.machines.package.parsed", lambda path: read.append(path.stem) or parsed(path))
    load(commands=IMPORT + PLACE, web=IMPORT + "book = Book()\ndef show(book: Book): ...\n")
    assert "commands" in read
    assert "web" not in read


@pytest.mark.parametrize(("body", "is_plain"), [("price: int", True), ("pass", False)])
def test_subclass_slows_the_outline_only_if_json_does_not_tell_it_apart(load, body, is_plain) -> None:
    orders = f"@dataclass\nclass Order: ...\n@dataclass\nclass Limit(Order):\n    {body}\n"
    machine = load(book=HEAD + orders + BOOK.replace("int = 0", "Order | None = None") + PLACE)
    limit = sys.modules["börse.book"].Limit(*[1] * is_plain)
    assert (machine.outline(machine.cls(limit)) == '{"orders":{"price":1}}') == is_plain
    assert machine.outline(machine.cls(limit)) != machine.outline(machine.cls(sys.modules["börse.book"].Order()))


def test_checksum_tells_a_computed_field_from_a_given_one_of_another_subclass(load) -> None:
    orders = "from dataclasses import field\n@dataclass\nclass Order: ...\n"
    orders += "@dataclass\nclass Limit(Order):\n    size: int\n    price: int\n"
    orders += "@dataclass\nclass Market(Order):\n    size: int\n"
    orders += "    price: int = field(init=False, default_factory=int)\n"
    machine = load(book=HEAD + orders + BOOK.replace("int = 0", "Order | None = None") + PLACE)
    book = sys.modules["börse.book"]
    assert machine.checksum(book.Book(book.Limit(1, 0))) != machine.checksum(book.Book(book.Market(1)))
