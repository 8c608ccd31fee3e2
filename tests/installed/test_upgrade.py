"""A rolling upgrade and downgrade under load, and then the use of a new data version."""

import re
import shutil
import signal
import subprocess
import time
from collections.abc import Iterable, Iterator
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from actors.snapshots.records import configuration_record
from messages.codec import framed
from messages.entry import Entry
from messages.ids import Term
from messages.members import Configuration, Member
from messages.versions import NEWEST, SESSIONS
from tests.campaigns.support.counting import DIRECT, PYTHON_CLIENT, command_of, counter
from tests.harness.checked_clients import CheckedClients
from tests.harness.faults import Faults
from tests.harness.nodes import Node, Nodes, until
from tests.harness.proxy import Proxy
from tests.installed.environment import Environment
from tests.installed.releases import (
    BEFORE_OUTVOTED_NODES_STOP,
    BEFORE_SESSIONS,
    BEFORE_TIMERS,
    FIRST_RELEASE,
    OLDEST,
    release_of,
)
from tests.messages.stream_messages import append
from tests.sizes import SOAK, sampled
from tests.storage.places import IN_MEMORY
from typed_raft.testing import LocalProxy

pytestmark = pytest.mark.processes

DATA_VERSIONS = {
    OLDEST: 9,
    FIRST_RELEASE: 10,
    BEFORE_SESSIONS: 12,
    BEFORE_TIMERS: 13,
    BEFORE_OUTVOTED_NODES_STOP: 14,
}
"""The newest data version of each release to upgrade from. Only a soak run tries more than the first and the last."""

GAP_MAX_S = 1.5
ROOM_BYTES = 500_000_000

READS = """
import sys, typed_raft
sys.path.insert(0, str(typed_raft.HOUSE))
from actors.snapshot import configuration_in
from messages.codec import Rejection, decode
from messages.framing import Framing
assert isinstance(decode(bytes.fromhex(sys.argv[1]), Framing(frame_bytes_max=10**6)), Rejection)
try:
    configuration_in(((sys.argv[2], sys.argv[3]),))
except ValueError:
    print("neither")
"""


@pytest.fixture(scope="module")
def newer(installed: Environment) -> Environment:
    return installed


@pytest.fixture
def place(tmp_path: Path) -> Iterator[Path]:
    """A directory in memory if there is space, so that other disk users do not delay the nodes."""
    has_room = IN_MEMORY is not None and shutil.disk_usage(IN_MEMORY).free > ROOM_BYTES
    with TemporaryDirectory(dir=IN_MEMORY if has_room else tmp_path) as directory:
        yield Path(directory)


def begin(node: Node, release: Environment) -> None:
    node.program = (str(release.folder / "bin" / "typed-raft"),)
    node.start()


def upgrade(node: Node, release: Environment) -> subprocess.CompletedProcess[str]:
    return release.run("typed-raft", "upgrade", node.name)


def change(nodes: Nodes, some: Iterable[Node], release: Environment, clients: CheckedClients) -> None:
    """Restart the nodes one at a time, as docs/upgrading.md describes, with little effect on clients.

    What the machine keeps from the nodes, because others use it, is not counted against them.
    """
    for node in some:
        others = [other for other in nodes.all if other is not node]
        before_s = sum(other.waited_s for other in others)
        clients.gaps.during = f"{node.name} becomes {release.folder}"
        clients.gaps.suspend([node])
        assert node.stop() == 0
        begin(node, release)
        node.wait_until_serving()
        clients.gaps.resume([node])
        clients.wait_for_replies(30)
        busy_s = sum(other.waited_s for other in others) - before_s
        assert clients.gaps.longest_s[clients.gaps.during] <= GAP_MAX_S + busy_s


@pytest.mark.parametrize("commit", sampled(DATA_VERSIONS, every=len(DATA_VERSIONS) - 1))
def test_rolling_upgrade_and_downgrade_work_until_a_new_feature_is_used(
    commit: str, newer: Environment, place: Path, tmp_path_factory: pytest.TempPathFactory
) -> None:
    older, version = release_of(commit, tmp_path_factory.getbasetemp()), DATA_VERSIONS[commit]
    nodes = Nodes(place)
    for node in nodes.all:
        node.program = (str(older.folder / "bin" / "typed-raft"),)
    with nodes:
        first, second, third = nodes.all
        with CheckedClients(nodes.all, each=2, seed=1) as clients:
            change(nodes, (first, second), newer, clients)
            older_one = f"Refused: node 000. at {third.name} knows only version {version} of the data: update it"
            until(lambda: re.match(older_one, upgrade(first, newer).stderr), "nobody says who is too old")
            change(nodes, (third,), newer, clients)
            downgraded = sampled(nodes.all, every=3)
            change(nodes, downgraded, older, clients)
            change(nodes, downgraded, newer, clients)
            assert not list(place.glob("*/*/JOURNAL"))
            until(lambda: upgrade(first, newer).returncode == 0, "not all nodes have said what they know")
            clients.wait_for_replies(30)
        assert list(clients.violations()) == []
        until(lambda: len(list(place.glob("*/*/JOURNAL"))) == len(nodes.all), "a node has no journal")
        second.signal(signal.SIGTERM)
        second.wait()
        begin(second, older)
        assert second.wait() == 2
        assert f"has tables of version {NEWEST}, and this program knows only versions 1 to {version}" in second.output


@pytest.mark.skipif(not SOAK, reason="only in a soak run")
def test_proxy_repeats_nothing_during_a_rolling_upgrade_and_then_hides_kills(
    newer: Environment, place: Path, tmp_path_factory: pytest.TempPathFactory
) -> None:
    older, nodes = release_of(BEFORE_SESSIONS, tmp_path_factory.getbasetemp()), Nodes(place)
    for node in nodes.all:
        node.program = (str(older.folder / "bin" / "typed-raft"),)
    command = command_of("redis-py", place, place)
    with nodes, LocalProxy(node.name for node in nodes.all) as proxy:
        variables = {"PORT": str(proxy.port), "USERNAME": "", "PASSWORD": "", "AUTHORITY": "", "TIMEOUT": "60"}
        with counter("redis-py", command, variables, place) as counts:

            def go_on() -> None:
                since = time.monotonic()
                until(lambda: counts.has_counted(since, 30), "the client of the proxy is stuck")

            def has_session() -> bool:
                with nodes.leader().endpoint.connect() as client:
                    return client.info("clients")["client_sessions"] == 1

            go_on()
            assert "The cluster has no client sessions" in proxy.log
            with CheckedClients(nodes.all, each=2, seed=1) as clients:
                change(nodes, nodes.all, newer, clients)
                until(has_session, "the proxy has not opened a session")
            assert list(clients.violations()) == []
            go_on()
            errors = list(counts.errors)
            for node in nodes.all:
                node.kill()
                go_on()
                node.start()
                node.wait_until_serving()
    assert (counts.wrong, counts.errors) == ([], errors)
    assert len(errors) <= len(nodes.all), "one write was in flight at each restart"
    assert all("UNKNOWN" in error for error in errors), errors


@pytest.mark.skipif(not SOAK, reason="only in a soak run")
@pytest.mark.parametrize("commit", [commit for commit, version in DATA_VERSIONS.items() if version >= SESSIONS])
def test_proxy_and_client_of_an_earlier_release_run_through_a_rolling_upgrade_without_an_error(
    commit: str, newer: Environment, place: Path, tmp_path_factory: pytest.TempPathFactory
) -> None:
    older, nodes = release_of(commit, tmp_path_factory.getbasetemp()), Nodes(place)
    for node in nodes.all:
        node.program = (str(older.folder / "bin" / "typed-raft"),)
    python = ("env", "-u", "PYTHONPATH", str(older.folder / "bin" / "python"), "-P")
    located = subprocess.check_output((*python, "-c", "import typed_raft; print(typed_raft.__file__)"), text=True)
    assert located.startswith(str(older.folder))
    with nodes, Proxy(nodes) as proxy, ExitStack() as stack:
        variables = {"PORT": str(proxy.port), "NODES": ",".join(nodes.addresses), "TIMEOUT": "60"}
        variables |= dict.fromkeys(("USERNAME", "PASSWORD", "AUTHORITY"), "")
        counters = [
            stack.enter_context(counter(name, (*python, str(PYTHON_CLIENT), name), variables, place))
            for name in ("redis-py", *DIRECT)
        ]

        def go_on() -> None:
            since = time.monotonic()
            until(lambda: all(each.has_counted(since, 30) for each in counters), "an older client is stuck")

        def is_upgraded() -> bool:
            return upgrade(nodes.all[0], newer).returncode == 0

        go_on()
        with CheckedClients(nodes.all, each=2, failover=1, proxied=2, proxy=proxy.endpoint) as clients:
            for node in nodes.all:
                nodes.transfer(node)  # so that both releases lead while the cluster is mixed
                change(nodes, [node], newer, clients)
                go_on()
                nodes.transfer(node)
                go_on()
            until(is_upgraded, "not all nodes have reported their data version")
            go_on()
            for node in nodes.all:
                with Faults(nodes).applied("kill", node):
                    go_on()
        (place / "stop").touch()
        until(lambda: not any(each.is_running for each in counters), "a client has not stopped")
        assert [*clients.failures, *clients.violations()] == []
        with nodes.leader().endpoint.connect() as client:
            for each in counters:
                each.check_total(int(client.get(each.key)))
        assert [failure for each in counters for failure in each.new_failures()] == []
        assert (proxy.is_running, nodes.failed) == (True, ())


def test_oldest_release_rejects_data_that_carries_a_version(tmp_path_factory: pytest.TempPathFactory) -> None:
    """Otherwise it would misread the data as unversioned."""
    older = release_of(OLDEST, tmp_path_factory.getbasetemp())
    raised = Configuration(members=(Member(node="0001"),), next=2, version=NEWEST)
    frame = framed(append(Entry(term=Term(1), configuration=raised)), 7)
    read = older.run("python", "-c", READS, frame.hex(), *configuration_record(raised))
    assert (read.stdout, read.stderr) == ("neither\n", "")
    plain = framed(append(Entry(term=Term(1), configuration=replace(raised, version=NEWEST))), 7).removesuffix(b"!")
    assert "AssertionError" in older.run("python", "-c", READS, plain.hex(), "-", "").stderr, "but for the last byte"
