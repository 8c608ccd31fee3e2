"""Run the previous release's own examples and tests of the public API against this code.

They come from git, so a test that was adapted to a change since then runs as it was. They run in a copy of that
release in which the product's packages are replaced. A test that fails is a regression, unless `CORRECTED` names the
wrong result that it expected, or the changed internals that it uses. `ADAPTED` keeps others running.

Sweeps over seeds are left out. These tests cannot see a change in speed or memory, or in a situation without a test
there. So without paths, `python -m tests.side_by_side` then compares the two releases' objects on generated types.
"""

import argparse
import os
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

_HEAD: Final = "its scripted S3 server has no reply for the HEAD request that now precedes a small upload"

CORRECTED: Final[Mapping[str, str]] = {
    "test_directory_bucket_gets_conditional_writes_without_content_md5": _HEAD,
    "test_expired_s3_credentials_are_read_again": _HEAD,
    "test_s3_server_without_conditional_writes_is_asked_before_each_write": _HEAD,
    "test_s3_write_conflict_is_temporary_and_a_failed_condition_is_a_taken_name": _HEAD,
    "test_throttled_s3_write_is_repeated_with_its_condition_and_checksum": _HEAD,
    "test_verify_restore_and_export_name_the_damaged_archive_file": (
        "it expects no directory after a failed restore, so that `start` would serve an empty store"
    ),
    "test_new_archive_waits_once_it_has_found_a_starting_node": "it counts attempts, and the archiver now waits 30 s",
    "test_search_finds_each_record_once_in_a_union_with_its_base": "it uses the internal class `Search`",
    "test_added_default_has_the_declared_type_however_the_record_is_built": (
        "it gives the internal codec a result without a generated field, which no leader sends"
    ),
    "test_dict_becomes_a_map_unless_its_keys_are_respelled": "the error now names the key that cannot be read",
    "test_keys_are_read_once_by_queries_and_commands": "it expects a scan of a Map's keys after a change of their enum",
    "test_removed_field_does_not_block_updates_and_stays_for_the_old_code_until_its_removal_is_declared": (
        "it expects the former wording of an error's advice"
    ),
}
"""The tests of `PREVIOUS` that expect a wrong result or use internals that have changed, by name, with the reason."""

_TICKS: Final = (
    "from typed_raft.proxy.client import TIMED_OUT_TICKS, Client",
    "from typed_raft.proxy.activity import TIMED_OUT_TICKS\nfrom typed_raft.proxy.client import Client",
)
_RESTORE_INTO: Final = """from server.backup.restore import RESTORED, begin_restore, finish_restore, write_restored
def restore_into(directory, *data):
    begin_restore(directory)
    write_restored(directory, *data)
    finish_restore(directory)"""

ADAPTED: Final[Sequence[tuple[str, str, str]]] = (
    ("conversations/busy.py", *_TICKS),
    ("kvstore/single_leader.py", "self.led.take(", "self.led.accept("),
    ("typed_raft/archive/test_archiver.py", "archiver.FIRST_ATTEMPTS", "0"),
    ("typed_raft/archive/test_state.py", "from server.backup.restore import RESTORED, restore_into", _RESTORE_INTO),
    ("typed_raft/objects/test_stored_forms.py", "from typed_raft.objects.values.search import Search", ""),
    ("typed_raft/objects/test_stored_forms.py", "a former type.*copy the entries", "a former type"),
    ("typed_raft/proxy/scripted_node.py", _TICKS[0], f"{_TICKS[1]}\nfrom typed_raft.proxy.lifecycle import OPEN"),
    ("typed_raft/proxy/scripted_node.py", "not client.takes_input", "client._life.state is not OPEN"),
    ("typed_raft/proxy/test_keepalive.py", "client._transport", "client._socket._transport"),
    ("typed_raft/proxy/test_limits.py", ', "_unsent_bytes"', '._socket, "unsent_bytes"'),
    ("typed_raft/proxy/test_limits.py", "client._peer", "client._life.peer"),
)
"""Internal names and wording that have changed: a file in the `tests` of `PREVIOUS`, its text, and the replacement."""


def add_options(parser: Parser) -> None:
    parser.add_argument("tests", nargs="*", default=TESTS, help=f"paths in that release (default: {' '.join(TESTS)})")
    parser.add_argument("--release", metavar="COMMIT", default=PREVIOUS, help="take the tests from this commit")
    parser.path("--code", "the checkout to test (default: this one)", str(ROOT))


def run(options: argparse.Namespace, directory: Path) -> Iterator[str]:
    tree, report = directory / "source", directory / "report.xml"
    if not extract_source(options.release, tree):
        raise MissingError(f"git, and the commit {options.release}")
    _replace_product(tree, options.code)
    for name, old, new in ADAPTED if options.release == PREVIOUS else ():
        file = tree / "tests" / name
        file.write_bytes(file.read_bytes().replace(old.encode(), new.encode()))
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
