"""`typed-raft rehearse` with a real node and its backup."""

import json
import re

import pytest

import typed_raft
from tests.typed_raft.objects.command_line import run
from typed_raft.testing import LocalCluster

pytestmark = pytest.mark.processes

OLD = """
from dataclasses import dataclass
from typed_raft import Convert, Map, Rename, Replicated, SortedMap, ToMap, command

@dataclass
class Item:
    price: str

def to_cents(price: str) -> int:
    if not price.isdigit():
        raise ValueError(f"no price in {price}")
    return 100 * int(price)

class Café(Replicated):
    items: SortedMap[str, Item]
    stock: dict[str, int] = {}

    @command
    def fill(self, count: int) -> None:
        self.items.update({f"é{at}": Item(str(at) if at % 100 else "free" + "e" * at) for at in range(count)})
        self.stock = {"é\\n\\x1b[2J": 1, "b": 2}
        self.call_later(3600, self.close, count)

    @command
    def close(self, count: int) -> None:
        pass

class Till(Replicated):
    total: int = 0

    @command
    def add(self) -> None:
        self.total += 1
"""
NEW = (
    OLD.replace("    price: str\n", "    price: int\n")
    .replace("Café(Replicated", "Café(Replicated, migrations=[Convert('items.*.price', to_cents), ToMap('stock')]")
    .replace("dict[str, int] = {}", "Map[str, int]")
    .replace("def close", "def shut")
    .replace("class Till", "class Register")
)
ADVISED = (
    NEW.replace("Register(Replicated", "Register(Replicated, stored_as='Till'")
    .replace("ToMap('stock')", "ToMap('stock'), Rename('close', 'shut')")
    .replace("to_cents), ", "to_cents, affects=[]), ")
    .replace('raise ValueError(f"no price in {price}")', "return 0")
)


def test_each_refusal_is_listed_once_until_its_advice_is_followed_and_nothing_is_written(tmp_path):
    for name, text in {"old": OLD, "new": NEW, "advised": ADVISED}.items():
        (tmp_path / f"{name}.py").write_text(text, "utf-8")
    with (
        LocalCluster(1, options=["--objects", str(tmp_path / "old.py")]) as cluster,
        typed_raft.connect(cluster.addresses) as store,
    ):
        empty = run("rehearse", cluster.addresses[0], "--objects", "new", cwd=tmp_path)
        assert (empty.returncode, empty.stdout, "has no objects" in empty.stderr) == (2, "", True)
        for name, count in ("a", 300), ("a!", 2):
            store.execute_command("OCALL", f"object:Café:{name}", "fill", json.dumps([count]))
        store.execute_command("OCALL", "object:Till:main", "add", "[]")
        before, address = {key: store.dump(key) for key in store.keys()}, cluster.addresses[0]  # noqa: SIM118  # of Redis
        assert run("backup", address, tmp_path / "backup.db").returncode == 0
        found = run("rehearse", address, "--objects", "new", cwd=tmp_path)
        assert before == {key: store.dump(key) for key in store.scan_iter()}
    assert found.returncode == 1, found.stderr
    assert re.findall(r"(?m)^(\S+: \d+ \w+), for example in (.*)", found.stdout) == [
        ("Café.close: 2 timers", "object:Café:a"),
        ("Café.items: 4 values", "object:Café:a"),
        ("Till: 1 object", "object:Till:main"),
    ]
    for advice in "a new name needs a Rename", "no price in free", "add stored_as='Till'":
        assert advice in found.stdout
    assert ("Café.items.*.price: 298 values converted" in found.stdout, "before:" in found.stdout) == (True, False)
    fixed = run("rehearse", tmp_path / "backup.db", "--objects", tmp_path / "advised.py", "--examples")
    assert fixed.returncode == 0, fixed.stdout + fixed.stderr
    *plan, _, summary = fixed.stdout.splitlines()
    assert re.fullmatch(r"Read 307 values and 2 pending timers of 3 objects, .*: no refusals\.", summary)
    assert plan == [
        "Plan:",
        "  ~ Café.items.*.price: 302 values converted, for example in object:Café:a, key é0",
        '      before: "free"',
        "      after:  0",
        "  > Café.stock: 4 values moved to a Map, for example in object:Café:a, key é\\n\\x1b[2J",
    ]
    same = run("rehearse", tmp_path / "backup.db", "--objects", tmp_path / "old.py")
    assert (same.returncode, same.stdout.splitlines()[0]) == (0, "Plan: no stored value changes.")


APPENDING = """
from dataclasses import dataclass
from typed_raft import Replicated, command

@dataclass
class Line:
    fax: str = ""

class Log(Replicated):
    lines: list[Line] = []

    @command
    def add(self) -> None:
        self.lines.append(Line())
"""


def test_warning_does_not_affect_the_exit_code(tmp_path):
    deleted = APPENDING.replace('fax: str = ""', "pass")
    marked = deleted.replace("Log(Replicated", "Log(Replicated, version=2")
    for name, text in {"old": APPENDING, "deleted": deleted, "marked": marked}.items():
        (tmp_path / f"{name}.py").write_text(text)
    with (
        LocalCluster(1, options=["--objects", str(tmp_path / "old.py")]) as cluster,
        typed_raft.connect(cluster.addresses) as store,
    ):
        store.execute_command("OCALL", "object:Log:main", "add", "[]")
        failed, passed = (
            run("rehearse", cluster.addresses[0], "--objects", each, cwd=tmp_path) for each in ("deleted", "marked")
        )
    assert (failed.returncode, "\nLog.lines: 1 value cannot be replaced" in failed.stdout) == (1, True)
    assert (passed.returncode, "\nWarning: Log.lines: 1 value cannot be replaced" in passed.stdout) == (0, True)
    assert passed.stdout.endswith(": no refusals.\n")


def test_code_that_cannot_be_imported_is_a_failure_of_the_check(tmp_path):
    (tmp_path / "shop.py").write_text("1 / 0")
    failed = run("rehearse", tmp_path / "backup.db", "--objects", tmp_path / "shop.py")
    assert (failed.returncode, failed.stdout) == (2, "")
    assert re.search(r"Cannot load --objects .*ZeroDivisionError.*shop.py, line 1", failed.stderr)
