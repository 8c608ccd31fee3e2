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

_OLD_NODE: Final = "it plays a node from before 1.1.0"
_WARNING: Final = "it expects only a warning about a class that could give a wrong value, which is now refused"
_HOOK: Final = "it expects `__post_init__` to change a stored field in a read"

CORRECTED: Final[Mapping[str, str]] = {
    "test_caller_gets_milliseconds_from_a_leader_of_an_earlier_release": _OLD_NODE,
    "test_watch_waits_for_every_write_on_a_node_that_lacks_the_option": _OLD_NODE,
    "test_oldest_releases_agree_with_the_manual": "`upgrade` no longer names the oldest release",
    "test_upgrade_reports_the_version_of_the_nodes_not_of_the_command": "`upgrade` no longer names the oldest release",
    "test_each_data_version_is_listed_with_its_commit": "it reads that release's list, which lacks data version 21",
    "test_undo_without_receipts_is_reverted_with_a_warning": "it reverts an undo of release 0.5.0, which is refused",
    "test_conversion_of_a_whole_recursive_class_warns_of_its_places_inside_the_other_classes": _WARNING,
    "test_conversion_that_may_make_up_for_the_nested_records_of_another_gets_a_warning": _WARNING,
    "test_default_that_contradicts_the_argument_leaves_its_field_unchecked_with_a_warning": _WARNING,
    "test_empty_container_that_is_no_field_gets_one_warning_with_both_cures": _WARNING,
    "test_migration_keeps_to_its_own_place_of_a_class_and_warns_of_the_other": _WARNING,
    "test_subclass_with_another_function_for_a_conversion_of_its_base_gets_a_warning_whose_cure_works": _WARNING,
    "test_type_argument_that_cannot_be_checked_stays_any_with_a_warning": (
        "it expects a base's type argument to be ignored with a warning, and that now applies or is refused"
    ),
    "test_entry_of_a_dict_that_post_init_generates_is_saved_at_the_first_read": _HOOK,
    "test_node_warns_once_of_a_field_that_a_read_changes": _HOOK,
    "test_attributes_that_a_record_derives_do_not_prevent_a_change": (
        "it reads an undeclared attribute with data, and such a record can no longer be stored"
    ),
    "test_defaultdict_in_a_model_comes_back_with_the_factory_of_its_annotation": (
        "it expects a `defaultdict` to lose its factory without an error"
    ),
    "test_row_or_argument_without_an_added_default_is_built_no_more_often_than_needed": (
        "it counts decodings, and a second one now keeps `__post_init__` from changing a record with slots"
    ),
    "test_unchanged_tagged_struct_joins_a_union_without_a_stamp": "it expects `omit_defaults` to apply to stored data",
    "test_calls_that_start_together_get_ascending_times_which_a_replay_repeats": (
        "it counts the readings of the clock, and a relative TTL now takes its own"
    ),
}
"""The tests of `PREVIOUS` that expect a wrong result or use internals that have changed, by name, with the reason."""

_CONNECT: Final = "typed_raft/client/test_connect.py"
_POPS: Final = "typed_raft/proxy/test_abandoned_pops.py"
_UNDO: Final = "typed_raft/import_export/test_undo.py"
_UNDO_MODEL: Final = "typed_raft/import_export/test_undo_model.py"
_LARGE_VALUES: Final = "typed_raft/import_export/test_large_values.py"
_SHARED_CALLS: Final = "typed_raft/client/test_shared_calls.py"
_STATUS_WAIT: Final = "typed_raft/cli/test_status_wait.py"
_WINDOWS_SELECT: Final = """import select
def windows_select(readers, writers, errors, seconds):
    if not (readers or writers or errors):
        raise OSError(10022, "An invalid argument was supplied")
    return select.select(readers, writers, errors, seconds)"""
_CURSORS: Final = """if words[0] == "CHANGES" and ("WITHCURSOR" in words or "-" in words[1]):
            reply = self._reply((words[0], words[1].partition("-")[0]))
            return [f"{reply[0]}-1-cccccccc", reply[1], 1] if isinstance(reply, list) else reply
        if words[-1] == "WITHCURSOR":"""

ADAPTED: Final[Sequence[tuple[str, str, str]]] = (
    # Internal names
    ("actors/cluster.py", "replace(settings, direct_appends=0)", "settings"),
    ("kvstore/stage.py", "consensus._leader_commit_index", "consensus._rules.leader_commit_index"),
    ("typed_raft/cli/test_status.py", "sends_reports=False", 'report=NodeReport(node=node, state="healthy")'),
    (_STATUS_WAIT, "sends_reports=False", 'report=NodeReport(node=each, state="healthy")'),
    (_STATUS_WAIT, "sends_reports=True", "report=None"),
    ("typed_raft/cli/test_upgrade.py", "from typed_raft.admin.releases import oldest_release", ""),
    (_CONNECT, "from tests.other_systems import WindowsSelector", _WINDOWS_SELECT),
    (_CONNECT, 'monkeypatch.setattr(sharing, "Selector", WindowsSelector)', ""),
    (_CONNECT, '"Selector", WindowsSelector', '"select", SimpleNamespace(select=windows_select)'),
    (_SHARED_CALLS, "client import sharing", "client import pools, sharing"),
    (_SHARED_CALLS, "sharing.Pool", "pools.Pool"),
    (_SHARED_CALLS, "_pool._pool._members", '_pools._pools["objects"]._members'),
    (_LARGE_VALUES, "from actors.behaviour import CURRENT", ""),
    (_LARGE_VALUES, ", behaviour=replace(CURRENT, restores_large_values=is_current)", ""),
    ("typed_raft/objects/test_recursive_types.py", 'stated("put").encoded', 'stated("put").for_timer'),
    # Wording
    ("typed_raft/cli/test_backup.py", "Restored {count} keys, ", "Restored {count} key"),
    ("typed_raft/cli/test_unix.py", '"with: ")[2]', '"one node, run: ")[2].splitlines()[0]'),
    (_CONNECT, "redis>=6,<9", "redis>=6,<8.3"),
    (_UNDO, "so --until does not imply --replace", "--replace overwrites"),
    (_UNDO_MODEL, "must follow", "No undo with these options"),
    (
        "typed_raft/objects/test_migrations.py",
        r"the migration Convert\('x'\) of its base Shop",
        r"migrations of its base Shop.*\n *Convert\('x'",
    ),
    # The proxy logs no element, and puts back that of a lone pop.
    (_POPS, "'a' from 'list', now", "an element from 'list', now"),
    (_POPS, "'c' from 'list', now", "an element from 'list', now"),
    (_POPS, '"LPOP list 2", 1, "lost"', r'"INCR n\r\nLPOP list 2", 1, "lost"'),
    (_POPS, r"'a', 'b\r\n\xff' from 'list'", "2 elements from 'list'"),
    (_POPS, 'MIN COUNT 2", 1, "lost"', r'MIN COUNT 2\r\nGET n", 1, "lost"'),
    (_POPS, "'a', 'b' from 'set'", "2 elements from 'set'"),
    ("typed_raft/proxy/test_departed_clients.py", 'jobs", "client.pop_lost"', 'jobs", "client.pop_undone"'),
    # Nodes and trails from before 1.1.0 are left out.
    ("typed_raft/archive/test_health_reports.py", 'pytest.param("é".encode("latin-1")', "# "),
    (_STATUS_WAIT, ", (None, 2)]", "]"),
    (_STATUS_WAIT, '(replace(status(trouble="No reply."), health=None)', "# "),
    ("typed_raft/cli/test_watch.py", 'if words[-1] == "WITHCURSOR":', _CURSORS),
    ("typed_raft/cli/test_watch.py", r'f"cluster:c\r', r'f"cluster:cccccccc\r'),
    (_LARGE_VALUES, '"is_current", [True, False]', '"is_current", [True]'),
    ("typed_raft/import_export/test_objects.py", "[DECLARED, OLD_NODE]", "[DECLARED]"),
    # The changelog's steps for the breaks of 2.0.0
    ("typed_raft/cli/test_start.py", ', "utf-16"', ""),
    ("typed_raft/cli/test_configuration.py", '.encode("utf-16")', '.encode("utf-8")'),
    ("typed_raft/import_export/test_jsonl.py", ', "utf-16", "utf-32"', ""),
    ("typed_raft/cli/test_configuration.py", """('"here.py"', "here.py")""", """('"../here.py"', "etc/../here.py")"""),
    (
        "typed_raft/cli/test_backup.py",
        "port=port) for port in free_ports(3)",
        'port=port, access={"password": node.endpoint.access["password"]}) for port in free_ports(3)',
    ),
    (
        "typed_raft/cli/test_backup.py",
        "Nodes(tmp_path, places)",
        'Nodes(tmp_path, places, ("--password-file", str(files[-1])))',
    ),
    (_UNDO, "*until, *options]", '*until, "--replace", *options]'),
    (_UNDO, '"--until", moment]', '"--until", moment, "--replace"]'),
    (_UNDO_MODEL, "lines, _ = run(*undo)", 'lines, _ = run(*undo, "--replace")'),
    (_UNDO_MODEL, '"--until", str(index))', '"--until", str(index), "--replace")'),
    (_UNDO_MODEL, '"--match", "*/orders")', '"--match", "*/orders", "--replace")'),
    ("typed_raft/objects/test_combinations.py", "node.name, *until)", 'node.name, *until, "--replace")'),
    ("typed_raft/objects/test_timers_on_nodes.py", '"--until", str(index)]', '"--until", str(index), "--replace"]'),
    (
        "typed_raft/objects/test_loading.py",
        "self.history, self.total, self.lock = [], sum(self.amounts),",
        "self.lock =",
    ),
    (
        "typed_raft/objects/test_loading.py",
        'account.history.append("opened")',
        'setattr(account, "history", ["opened"])',
    ),
    (
        "typed_raft/objects/test_pydantic.py",
        'Convert("holds.*", add_seat)',
        'Convert("holds.*", add_seat), Convert("carts.*.holds.*", add_seat)',
    ),
    (
        "typed_raft/objects/test_stored_forms.py",
        'IntEnum("Color", "RED GRAY")',
        'IntEnum("Color", {"RED": 1, "GRAY": 2, "GREY": 2})',
    ),
    (
        "typed_raft/objects/test_versions.py",
        """"Remove('x.GONE')",""",
        """"Remove('x.GONE'), Rename('x.OLD', 'NEW')",""",
    ),
    (
        "typed_raft/objects/test_versions.py",
        """{ROWS}", row("price: int"), "migrations=[Convert('rows.*.price', cents)""",
        """{ROWS}", row("price: int") + "def keep(price: int) -> int: return price\\n","""
        """ "migrations=[Convert('rows.*.price', cents), Convert('more.*.price', keep)""",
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
