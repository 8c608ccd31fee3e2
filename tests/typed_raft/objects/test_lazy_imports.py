"""`lazy import` changes nothing for a node, and a caller imports only the names that it needs."""

import subprocess
import sys

import pytest

import typed_raft.testing
from util.installation import child_environment

pytestmark = [pytest.mark.processes, pytest.mark.skipif(sys.version_info < (3, 15), reason="needs `lazy import`")]

FILES = {
    "rules/__init__.py": "",
    "rules/errors.py": "class SoldOut(Exception): pass",
    "seats.py": "lazy import rules.errors\nlazy import not_installed\ndef take(): raise rules.errors.SoldOut",
    "show.py": """
from typed_raft import Replicated, command
lazy from seats import take

class Show(Replicated):
    @command
    def buy(self) -> None:
        take()
""",
    "caller.py": """
import pathlib, typed_raft
from typed_raft.testing import LocalCluster
from show import Show
lazy from rules.errors import SoldOut

with LocalCluster(1, objects=[Show]) as cluster, typed_raft.connect(cluster.addresses) as store:
    pathlib.Path("seats.py").write_text(pathlib.Path("seats.py").read_text().replace("raise", "return"))
    try:
        Show.open(store, "gala").buy()
    except SoldOut:
        print("caught")
""",
}


def output_of(folder, files, *arguments, **variables):
    for name, text in files.items():
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).write_text(text)
    done = subprocess.run(
        [sys.executable, "caller.py", *arguments],
        cwd=folder,
        env=child_environment() | variables,
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    return done.stdout.splitlines()


@pytest.mark.parametrize("mode", ["normal", "all"])
def test_node_keeps_the_code_of_its_start_and_the_caller_gets_the_exception(tmp_path, mode):
    assert output_of(tmp_path, FILES, PYTHON_LAZY_IMPORTS=mode) == ["caught"]


SHOP = {
    "reports.py": "",
    "named.py": "class Named(KeyError): pass",
    "behind.py": "class Behind(ValueError): pass",
    "unknown.py": "class Unknown(Exception): pass",
    "stock.py": "import behind\ndef take(): raise behind.Behind",
    "shop.py": """
from typed_raft import Replicated, command
lazy import stock
lazy import reports
lazy from named import Named

class Shop(Replicated):
    @command
    def fail(self, how: str) -> None:
        from unknown import Unknown
        if how == "behind":
            stock.take()
        raise Named if how == "named" else Unknown
""",
    "served.py": "from shop import Shop",
    "caller.py": """
import sys, typed_raft
from typed_raft.testing import LocalCluster
from shop import Shop

def show(event):
    print(event, *sorted({"reports", "named", "behind", "unknown"} & sys.modules.keys()))

with LocalCluster(1, options=["--objects", "served.py"]) as cluster, typed_raft.connect(cluster.addresses) as store:
    shop = Shop.open(store, "main")
    show("open")
    for how in "named", "behind", "unknown":
        try:
            shop.fail(how)
        except Exception as error:
            show(type(error).__name__)
""",
}


def test_caller_imports_a_lazy_name_only_to_find_an_exception_and_nothing_that_only_a_reply_names(tmp_path):
    assert output_of(tmp_path, SHOP) == [
        "open",
        "Named named",
        "Behind behind named",
        "RemoteError behind named reports",
    ]


LIBRARY = {
    "library/__init__.py": "lazy from library._errors import Exported",
    "library/_errors.py": "class Exported(Exception):\n    __module__ = 'library'",
    "slow.py": """
import sys
if hook := getattr(sys, "while_importing", None):
    hook()
class Slow(Exception): pass
""",
    "shop.py": """
import library
from typed_raft import Replicated, command
lazy from slow import Slow

class Shop(Replicated):
    @command
    def fail(self, how: str) -> None:
        raise Slow if how == "slow" else library.Exported
""",
    "caller.py": """
import sys, threading, time, typed_raft
from typed_raft.testing import LocalCluster
from shop import Shop

def show(how):
    try:
        shop.fail(how)
    except Exception as error:
        sys.stdout.write(type(error).__name__ + "\\n")

def run_until_it_ends_or_waits_for_the_import():
    other.start()
    while (frame := sys._current_frames().get(other.ident)) and frame.f_code.co_qualname != "_ModuleLock.acquire":
        time.sleep(0.01)

with LocalCluster(1, options=["--objects", "shop.py"]) as cluster, typed_raft.connect(cluster.addresses) as store:
    shop, other = Shop.open(store, "main"), threading.Thread(target=show, args=["slow"])
    show("exported")
    sys.while_importing = run_until_it_ends_or_waits_for_the_import
    show("slow")
    other.join()
""",
}


def test_caller_gets_an_exception_that_a_package_exports_lazily_or_another_thread_is_importing(tmp_path):
    assert output_of(tmp_path, LIBRARY) == ["Exported", "Slow", "Slow"]


CYCLE = """
{future}
from dataclasses import dataclass
from typed_raft import Map, Replicated, command
{statement}

class {own}(Replicated):
    seen: Map[int, {prefix}{other}Note]

    @command
    def take(self, note: {prefix}{other}Note) -> None:
        self.seen[note.number] = note
        if note.number:
            self.call_on({prefix}{other}.take, "main", {own}Note(note.number - 1))

@dataclass
class {own}Note:
    number: int
"""
CYCLE_CALLER = """
import sys
from typed_raft.objects.worker.loading import load_classes
from typed_raft.objects.worker.sources import Sources

if sys.argv[1] == "node":
    assert {"Ping", "Pong"} == load_classes("ping,pong", Sources()).keys()
import ping, pong

first = ping.Ping.local("main")
second = pong.Pong.local("main", beside=first)
first.take(pong.PongNote(1))
first.advance_time(0)
print(dict(first.seen) == {1: pong.PongNote(1)}, dict(second.seen) == {0: ping.PingNote(0)})
"""


@pytest.mark.parametrize(
    ("future", "is_qualified", "back", "role"),
    [
        ("", False, "lazy ", "caller"),
        ("", False, "", "node"),
        ("", True, "lazy ", "node"),
        ("from __future__ import annotations", False, "lazy ", "node"),
        ("from __future__ import annotations", True, "", "caller"),
    ],
)
def test_lazy_import_breaks_a_cycle_of_annotations(tmp_path, future, is_qualified, back, role):
    files = {"caller.py": CYCLE_CALLER}
    for own, other, keyword in ("Ping", "Pong", "lazy "), ("Pong", "Ping", back):
        module = other.lower()
        statement = keyword + (f"import {module}" if is_qualified else f"from {module} import {other}, {other}Note")
        prefix = f"{module}." * is_qualified
        files[f"{own.lower()}.py"] = CYCLE.format(
            future=future, statement=statement, own=own, other=other, prefix=prefix
        )
    assert output_of(tmp_path, files, role) == ["True True"]


def test_node_starts_although_its_module_lazily_imports_a_former_class_of_the_same_name(tmp_path):
    shop = "from typed_raft import Replicated\nclass Shop(Replicated): pass"
    caller = """
from typed_raft.objects.worker.loading import load_classes
from typed_raft.objects.worker.sources import Sources
print(*(each.__module__ for each in load_classes("shop", Sources()).values()))
"""
    files = {"former.py": shop, "shop.py": f"lazy from former import Shop as FormerShop\n{shop}", "caller.py": caller}
    assert output_of(tmp_path, files) == ["shop"]


@pytest.mark.parametrize("package", [typed_raft, typed_raft.testing], ids=lambda each: each.__name__)
def test_lazy_import_of_each_public_name_gives_no_module(tmp_path, package):
    names = ", ".join(package.__all__)
    program = f"lazy from {package.__name__} import {names}\nfor each in {names}: print(type(each).__name__)"
    expected = [type(getattr(package, name)).__name__ for name in package.__all__]
    assert output_of(tmp_path, {"caller.py": program}) == expected
