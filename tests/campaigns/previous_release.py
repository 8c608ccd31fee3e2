"""Run the previous release's own examples and tests of the public API against this code.

They come from git, so a test that was adapted to a change since then runs as it was. They run in a copy of that
release in which the product's packages are replaced. A test that fails is a regression, unless `CORRECTED` names the
wrong result that it expected, or the changed internals that it uses. `ADAPTED` keeps others running.

Sweeps over seeds are left out. These tests cannot see a change in speed or memory, or in a situation without a test
there. So without paths, `python -m tests.side_by_side` then compares the two releases' objects on generated types.
"""

import argparse
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Final
from xml.etree import ElementTree

from tests.harness.nodes import ROOT
from tests.harness.runner import MissingError, Parser
from tests.installed.releases import PREVIOUS, extract_source

TESTS: Final = ("examples", "tests/typed_raft")

MOVED: Final[Mapping[str, str]] = {
    "protocol.sessions": "client_failover",
    "util.machines": "actors.machines",
}
"""The internal modules that have moved since `PREVIOUS`: a pattern of the former name, and its replacement."""

CORRECTED: Final[Mapping[str, str]] = {
    "test_only_a_command_with_a_timeout_blocks": "the internal function `may_block` has become a method",
    "test_timeout_of_a_waiter_counts_from_the_latest_reply_to_another_request": "`Claim` takes other arguments",
    "test_waiter_that_is_cancelled_as_it_gets_its_place_passes_it_on": "`Claim` takes other arguments",
    "test_session_learns_whether_the_latest_request_has_popped_an_element": "the internal `Rest` is now `FastPath`",
    "test_script_that_fails_only_now_and_then_still_shares": "the internal `Rest` is now `FastPath`",
}
"""The tests of `PREVIOUS` that expect a wrong result or use internals that have changed, by name, with the reason."""

ADAPTED: Final[Sequence[tuple[str, str, str]]] = (
    ("typed_raft/objects/local_objects.py", "objects.rehearsal import", "objects.rehearsal.trial import"),
    ("typed_raft/objects/test_loading.py", "cannot be stored as it is", "cannot be stored as"),
    ("typed_raft/objects/test_rules.py", "nan would be read back as None", "nan at `price` is not finite"),
    ("typed_raft/objects/test_rehearse.py", 're.fullmatch(r"Read 307', 're.search(r"Read 307'),
    ("typed_raft/proxy/test_rest.py", "rest import UNCOUNTED_BYTES, Rest", "fast_path import UNCOUNTED_BYTES"),
    ("conversations/tasks.py", "import PLACES", "import OWN_MAX as PLACES"),
    ("conversations/tasks.py", "places.PLACES", "places.OWN_MAX"),
    ("typed_raft/client/test_places.py", '"PLACES"', '"OWN_MAX"'),
    ("typed_raft/client/test_places.py", "Places, may_block", "Places"),
    ("typed_raft/client/test_redis_py.py", '"_lock"}', '"_lock", "_in_use_connections", "_available_connections"}'),
    # A node that must not be restarted exits with code 3, as the changelog says.
    ("typed_raft/cli/test_members.py", "in second.output) == (2, True)", "in second.output) == (3, True)"),
    ("typed_raft/cli/test_advice.py", 'DIVERGED")])) == (2, 1)', 'DIVERGED")])) == (3, 1)'),
    ("typed_raft/cli/test_advice.py", "in refused.output) == (2, False)", "in refused.output) == (3, False)"),
    ("typed_raft/cli/test_interruptions.py", 'RepairableStorage, "sync"', 'RepairableStorage, "advance_snapshot"'),
    ("typed_raft/cli/test_interruptions.py", "Make room for two more copies", "Free some space"),
    # A machine's snapshot keeps these three values exactly, so they are no longer mistakes.
    ("typed_raft/testing/test_virtual.py", '(Make("inf"), ', "# "),
    ("typed_raft/testing/test_virtual.py", '(Make("int"), ', "# "),
    ("typed_raft/testing/test_virtual.py", '(Make("Counter"), ', "# "),
    ("typed_raft/testing/test_virtual.py", "come back as the list", "its annotation is list"),
    ("typed_raft/testing/test_virtual.py", r"Expected `str`, got `int` - at `Notes.texts\[0\]`", "annotation is str"),
    # `explore` finds a clock before it starts a cluster, unless that first pass is turned off.
    ("typed_raft/testing/test_exploring.py", "Entry .*, Make", "The command Make"),
    ("typed_raft/testing/test_exploring.py", "answers Ask .* where a single copy has", "Ask .* is not deterministic"),
    (
        "typed_raft/testing/test_exploring.py",
        "read_its_trail(tmp_path, monkeypatch, capsys) -> None:",
        "read_its_trail(tmp_path, monkeypatch, capsys) -> None:\n"
        '    monkeypatch.setattr("typed_raft.testing.exploring._LENGTHS", ())',
    ),
)
"""The changes that keep tests running: a file in the `tests` of `PREVIOUS`, its text, and the replacement."""


def add_options(parser: Parser) -> None:
    parser.add_argument("tests", nargs="*", default=TESTS, help=f"paths in that release (default: {' '.join(TESTS)})")
    parser.add_argument("--release", metavar="COMMIT", default=PREVIOUS, help="take the tests from this commit")
    parser.path("--code", "the checkout to test (default: this one)", str(ROOT))


def run(options: argparse.Namespace, directory: Path) -> Iterator[str]:
    tree, report = directory / "source", directory / "report.xml"
    if not extract_source(options.release, tree):
        raise MissingError(f"git, and the commit {options.release}")
    _replace_product(tree, options.code)
    if options.release == PREVIOUS:
        _adapt(tree / "tests")
    command = [sys.executable, "-m", "pytest", "--quiet", "--tb=short", "--continue-on-collection-errors"]
    command += ["--numprocesses=auto", "--dist=loadfile", "-m", "not sweep", f"--junitxml={report}"]
    for path in options.tests:  # one run each: pytest adds `examples` to the import path, where tests must not find it
        report.unlink(missing_ok=True)
        code = subprocess.call([*command, path], cwd=tree, env=os.environ | {"PYTHONPATH": str(tree)})
        if code in {0, 1} and report.exists():
            yield from regressions(report, CORRECTED if options.release == PREVIOUS else {})
        else:
            yield f"pytest could not run the tests in {path} (exit code {code})"
    shutil.rmtree(tree)
    comparison = [sys.executable, "-m", "tests.side_by_side", f"--old={options.release}", f"--new={options.code}"]
    if options.tests is TESTS and subprocess.call(comparison, cwd=ROOT):
        yield "the objects of the two releases differ, as printed above"


def _packages(root: Path) -> set[str]:
    return {path.parent.name for path in root.glob("*/__init__.py")} - {"benchmarks", "tests"}


def _replace_product(tree: Path, code: Path) -> None:
    for package in _packages(tree):
        shutil.rmtree(tree / package)
    for package in _packages(code):
        shutil.copytree(code / package, tree / package, ignore=shutil.ignore_patterns("__pycache__"))
    shutil.copy(code / "node.py", tree)


def _adapt(tests: Path) -> None:
    for name, old, new in ADAPTED:
        (tests / name).write_bytes((tests / name).read_bytes().replace(old.encode(), new.encode()))
    for file in tests.rglob("*.py"):
        text = file.read_text(encoding="utf-8")
        for old, new in MOVED.items():
            text = re.sub(rf"(?<![\w./]){old.replace('.', r'\.')}\b", new, text)
        file.write_text(text, encoding="utf-8")


def regressions(report: Path, corrected: Mapping[str, str]) -> Iterator[str]:
    """Yield each test of a JUnit report that failed or could not run, except the corrected ones."""
    cases = ElementTree.parse(report).findall(".//testcase")
    if all(case.find("skipped") is not None for case in cases):
        yield "no test has run"
    for case in cases:
        name = case.attrib["name"]
        if case.find("failure") is not None and (wrong := corrected.get(name.partition("[")[0])):
            print(f"{name} fails as intended: {wrong}")
        elif any(each.tag in {"failure", "error"} for each in case):
            yield f"{case.attrib['classname']} {name}".strip()
