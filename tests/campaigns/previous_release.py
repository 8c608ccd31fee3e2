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
    "failover_client": "client_failover",
    "kvstore.(resp|batch_wait|objects|timers)": r"protocol.\1",
    "kvstore.keyspace.scan_cursor": "protocol.scan_cursor",
    "(?:kvstore|server).(work|log)": r"util.\1",
    "server.backup.(archiver_table|coverage|log_protocol)": r"protocol.archiving.\1",
    "server.monitoring.(http_server|auth|prometheus|histogram)": r"protocol.http.\1",
    "server.monitoring.(report|problem_kinds|stop_verdict|digests|tolerance)": r"protocol.health.\1",
    "server.net.(address|errors|hello|sockets|bind|tls|tls_socket|resp_connection)": r"protocol.net.\1",
    "server.(?:net|peers|security).(certificate_validity|node_names|cert_renewal)": r"protocol.net.\1",
}
"""The internal modules that have moved since `PREVIOUS`: a pattern of the former name, and its replacement."""

_OLD_NODE: Final = "it plays a node from before 2.0.0"
_OLD_VERSION: Final = "it expects a cluster to stay below data version 19"
_UNION: Final = "it expects a record from before a union to be refused, and its recorded class now decides"

CORRECTED: Final[Mapping[str, str]] = {
    "test_an_ephemeral_key_asks_for_less_if_the_leader_knows_no_grace": _OLD_NODE,
    "test_call_is_refused_above_the_memory_limit_and_while_a_node_lacks_timers": _OLD_NODE,
    "test_call_does_not_see_the_writes_that_the_store_has_refused": _OLD_NODE,
    "test_index_is_written_only_once_all_nodes_would_keep_it_up_to_date": _OLD_NODE,
    "test_timer_is_refused_while_a_node_is_too_old_and_otherwise_raises_the_data_version": _OLD_NODE,
    "test_large_members_are_imported_only_after_the_upgrade": _OLD_VERSION,
    "test_timers_and_sorted_maps_are_refused_until_the_cluster_has_their_data_version": _OLD_VERSION,
    "test_value_from_before_a_union_does_not_become_another_class_by_missing_a_migration": _UNION,
    "test_migration_of_a_class_from_before_its_union_is_replaced_by_one_of_the_whole_record": _UNION,
    "test_unreadable_data_directory_is_reported_as_permission_denied": "it patches `Path.exists`, which is not used",
    "test_every_message_that_names_a_command_is_followed_here": "it lists the messages in the source of its release",
    "test_self_in_a_record_is_named": "it expects `Self` in a record to be refused",
}
"""The tests of `PREVIOUS` that expect a wrong result or use internals that have changed, by name, with the reason."""

_IDENTITY: Final = "identity_file import IdentityFile"
_FROM: Final = "\nfrom typed_raft.objects.values."
_KEYS: Final = f"{_FROM}keys import KeyCodec"
_START: Final = "typed_raft/cli/test_start.py"
_TLS: Final = "typed_raft/client/test_client_tls.py"
_VALUES: Final = "typed_raft/objects/test_values.py"

ADAPTED: Final[Sequence[tuple[str, str, str]]] = (
    # Internals
    ("actors/cluster.py", "consensus._core", "consensus._state"),
    ("conversations/stage.py", "consensus._core", "consensus._state"),
    ("typed_raft/archive/rig.py", "for_log()[0]", "for_log()"),
    ("typed_raft/archive/test_real_processes.py", "server.backup import log_p", "protocol.archiving import log_p"),
    (_TLS, "client.sharing import tls_of", "client.tls import tls_of"),
    (_TLS, "redis.asyncio.SSLConnection(", "dict("),
    ("typed_raft/cli/test_advice.py", "identity import IdentityFile", _IDENTITY),
    ("typed_raft/cli/test_interruptions.py", "identity import IdentityFile", _IDENTITY),
    (_START, 'monkeypatch.setattr("typed_raft.cli.start_options.Path.exists", denied)', "pytest.fail()"),
    (_START, "Identity, IdentityFile", f"Identity\nfrom server.peers.{_IDENTITY}"),
    ("typed_raft/client/test_connect.py", '"can_share", [True, False]', '"can_share", [True]'),
    ("typed_raft/client/test_ephemeral.py", "kvstore.keyspace.records import GR", "protocol.resp.constants import GR"),
    ("typed_raft/client/test_redis_py.py", "== PRIVATE_MEMBERS", '== PRIVATE_MEMBERS | {"_wrap_socket_with_ssl"}'),
    ("typed_raft/client/test_shared_calls.py", "hand_back(_pool, share,", "hand_back(_pool, share, _now,"),
    ("typed_raft/import_export/test_objects.py", "Access()), NEWEST)", "Access()))"),
    ("typed_raft/import_export/test_undo_model.py", "for_log()[0]", "for_log()"),
    ("typed_raft/objects/test_changed_keys.py", "codec import KeyCodec", "keys import KeyCodec"),
    ("typed_raft/objects/test_stored_forms.py", ", KeyCodec, differs", f"{_KEYS}{_FROM}losses import differs"),
    (_VALUES, ", KeyCodec\n", f"{_KEYS}\n"),
    # The data versions below 19 have no names any more.
    ("typed_raft/objects/test_call_on.py", "from messages.versions import OBJECT_TIMERS", "OBJECT_TIMERS = 14"),
    ("typed_raft/objects/test_timers_in_the_store.py", "NEWEST, OBJECT_TIMERS", "NEWEST\nOBJECT_TIMERS = 14"),
    ("typed_raft/objects/test_lookahead.py", "NEWEST, SORTED_MAPS", "NEWEST\nSORTED_MAPS = 14"),
    ("typed_raft/objects/test_sorted_map.py", "from messages.versions import", "SESSIONS, SORTED_MAPS = 13, 14 #"),
    # Wording
    ("typed_raft/objects/test_error_advice.py", "or change the value in place", "or declare the field here"),
    ("typed_raft/objects/test_hooks.py", "pass a new record", "pass a record that"),
    ("typed_raft/objects/test_ordinary_typing.py", "a type alias in Json", "one of its type aliases"),
    ("typed_raft/objects/test_stored_forms.py", r"2: add Convert\('rows.\*'", r"2: add Convert\('rows.\*"),
    # The changelog's steps for the breaks of 2.1.0
    ("typed_raft/objects/seeded_types.py", "moved if cls is OrderedDict else dict(moved)", "dict(moved)"),
    (_VALUES, '(dict[str, int], Counter("a")', '(dict[str, int], dict(Counter("a"))'),
    (_VALUES, "Any], defaultdict(list, {Level.LOW: []})", "Any], {Level.LOW: []}"),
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
