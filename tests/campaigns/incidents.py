"""Each incident is caused in a new cluster of three nodes, and must be diagnosed correctly.

Within 15 s, `typed-raft status` and the nodes' logs must name its cause. Neither may name another, and each `status`
must take less than 3 s, or in proportion more with a longer election timeout. The incident's alert in deploy/alerts.yml
must fire on the nodes' real metrics, but not on those from before. After the repair, the cluster must be healthy
again. The runbook in docs/runbook.md has a line for each row.

It needs `promtool`, and for the rows with a small disk the permission to create mount namespaces.
"""

import os
import re
import shutil
import time
from argparse import Namespace
from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager, ExitStack, closing, contextmanager, suppress
from dataclasses import dataclass
from datetime import timedelta
from functools import partial
from pathlib import Path
from typing import Any, Final

import redis

import typed_raft
from protocol.net.hello import ELECTION_TIMEOUT_MS
from server.monitoring.cluster_health import ARCHIVE_AGE_MAX_S
from tests.campaigns.support.incident_objects import Faulty
from tests.campaigns.support.incident_scene import Scene, fires, healthy_cluster
from tests.harness.archiver import ArchiverProcess
from tests.harness.nodes import Node, until
from tests.harness.runner import Parser, print_table, require

NAMED_WITHIN_S: Final = 15.0
STATUS_MAX_S: Final = 3.0
OF_A_RESTART: Final = ("stopping", "unreachable", "no_leader", "catching_up")
OBJECTS: Final = ("--objects", Faulty.__module__)


@dataclass(frozen=True, slots=True)
class Diagnosis:
    """An incident's expected signs. `text` is a pattern for `status` and, unless `logged` is given, for the log.

    `problems` has the kinds of problem that may be reported, and `nodes` the IDs of the members that may have them.
    `alert` is empty for an incident that leaves the cluster healthy.
    """

    text: str
    alert: str
    problems: set[str]
    nodes: set[str]
    logged: str = ""


Incident = Callable[[Scene], AbstractContextManager[Diagnosis]]
ROWS: Final[dict[str, tuple[Incident, Mapping[str, Any]]]] = {}


def row(**cluster: object) -> Callable[[Callable[[Scene], Iterator[Diagnosis]]], None]:
    """Register a generator that causes an incident, yields, and repairs it. `cluster` goes to `healthy_cluster`."""

    def register(incident: Callable[[Scene], Iterator[Diagnosis]]) -> None:
        ROWS[incident.__name__.replace("_", "-")] = contextmanager(incident), cluster

    return register


def of_victim(scene: Scene, text: str, alert: str, *problems: str) -> Diagnosis:
    """Return the diagnosis of a problem of the victim, whose ID replaces `{}`."""
    node = scene.ids[scene.victim]
    return Diagnosis(text.format(node), alert, set(problems), {node})


def of_any(scene: Scene, text: str, alert: str, *problems: str, logged: str = "") -> Diagnosis:
    """Return the diagnosis of a problem of the whole cluster."""
    return Diagnosis(text, alert, set(problems), set(scene.ids.values()), logged)


# --- nodes -----------------------------------------------------------------------------------------------------


@row()
def killed_node(scene: Scene) -> Iterator[Diagnosis]:
    with scene.faults.applied("kill", scene.victim):
        yield of_victim(scene, "Node {} is unreachable: there is no connection", "NodeIsAway", "unreachable")


@row()
def stopped_node(scene: Scene) -> Iterator[Diagnosis]:
    with scene.faults.applied("stop", scene.victim):
        yield of_victim(scene, "Node {} is unreachable: it was shut down", "NodeIsAway", "unreachable", "stopping")


@row()
def frozen_node(scene: Scene) -> Iterator[Diagnosis]:
    with scene.faults.applied("freeze", scene.victim):
        yield of_victim(scene, "Node {} is unreachable: .* frozen", "MemberIsUnhealthy", "unreachable")


@row()
def frozen_majority(scene: Scene) -> Iterator[Diagnosis]:
    lost = sorted(scene.ids[node] for node in (scene.leader, scene.victim))
    with scene.faults.applied("freeze", scene.leader, scene.victim):
        yield Diagnosis(f"no quorum .* cannot reach {' and '.join(lost)}", "NobodyLeads", {"unreachable"}, set(lost))


@row()
def lagging_node(scene: Scene) -> Iterator[Diagnosis]:
    """The victim misses 60 MB, and then catches up over a link with a delay that is harmless otherwise.

    The writes leave 20 MB, so it gets the snapshot, whose chunks take a round trip each, however fast the machine is.
    """
    link = scene.between(scene.leader, scene.victim)[0]
    with scene.faults.applied("stop", scene.victim):
        for number in range(600):
            scene.execute("SET", f"key:{number % 200}", os.urandom(50_000).hex())
        scene.links.set_delay(link, round(300 * scene.timeout_s))
    scene.skip_log()
    yield of_victim(scene, r"Node {} is catching up.* MB left", "MemberIsUnhealthy", "catching_up")
    scene.links.set_delay(link, 0)


@row()
def wrong_clock(scene: Scene) -> Iterator[Diagnosis]:
    with scene.spoiled(scene.victim, ".clock", 5):
        yield of_victim(scene, r"clock of node {} is [45]\.\d s ahead", "ClocksDiffer", "clock")


@row()
def cloned_node(scene: Scene) -> Iterator[Diagnosis]:
    """The copy stops by itself, so the cluster stays healthy, and only the logs name it."""
    clone = scene.nodes.add()
    with scene.faults.applied("stop", scene.victim):
        shutil.copytree(scene.victim.directory, clone.directory)
    until(scene.is_healthy, "the original is not healthy")
    clone.start()
    logged = f"This node is a copy: .* already running at {scene.victim.name}"
    text = f"(?s)^(?!.*{clone.name}).*can lose 1"
    yield Diagnosis(text, "CopyWasRefused", set(OF_A_RESTART), {scene.ids[scene.victim]}, logged)
    until(lambda: not clone.is_running, "the copy is still running")
    scene.nodes.all.remove(clone)  # its exit code is no failure
    clone.close()
    scene.victim.restart()


# --- elections -------------------------------------------------------------------------------------------------


@row()
def reset_connections(scene: Scene) -> Iterator[Diagnosis]:
    def has_lost(node: Node) -> bool:
        return scene.nodes.leader() is not node

    for _ in range(6):
        leader = scene.nodes.leader()
        links = [link for node in scene.nodes.all if node is not leader for link in scene.between(leader, node)]
        with scene.faults.cut(links, "closed"):
            until(partial(has_lost, leader), "no other leader was elected")
        until(scene.is_healthy, "the cluster is not healthy")
    text = "Cause: the connections from leader .* closed"
    yield of_any(scene, text, "ManyLeaderChanges", *OF_A_RESTART)


@row()
def postponed_transfer(scene: Scene) -> Iterator[Diagnosis]:
    """The preferred leader crashes twice, so the next transfer to it waits."""
    scene.victim.options = (*scene.victim.options, "--leader-priority", "10")
    scene.faults.inject("kill", scene.victim)
    until(lambda: scene.nodes.leader() is scene.victim, "the preferred node does not lead")
    scene.faults.inject("kill", scene.victim, seconds=1)
    text = "Node {} has a higher --leader-priority, but .* next transfer is in"
    yield of_victim(scene, text, "PriorityTransferFails", *OF_A_RESTART)
    scene.nodes.transfer(scene.victim)


# --- the network -----------------------------------------------------------------------------------------------


def _broken(scene: Scene) -> Diagnosis:
    ends = sorted(scene.ids[node] for node in (scene.leader, scene.victim))
    text = f"link between nodes {' and '.join(ends)} is broken"
    return Diagnosis(text, "LinkIsBroken", {"broken_link"}, set(ends))


@row()
def broken_link(scene: Scene) -> Iterator[Diagnosis]:
    with scene.faults.cut(scene.between(scene.leader, scene.victim), "closed"):
        yield _broken(scene)


@row()
def one_way_link(scene: Scene) -> Iterator[Diagnosis]:
    with scene.faults.cut(scene.between(scene.victim, scene.leader)[:1]):
        yield _broken(scene)


@row()
def slow_network(scene: Scene) -> Iterator[Diagnosis]:
    for link in scene.links.all:
        scene.links.set_delay(link, round(700 * scene.timeout_s))
    yield of_any(
        scene,
        r"round trip between .* takes .* --election-timeout",
        "LinkIsSlow",
        "slow_link",
        "no_leader",
        "catching_up",
    )
    for link in scene.links.all:
        scene.links.set_delay(link, 0)


# --- disks -----------------------------------------------------------------------------------------------------


@row()
def slow_disk(scene: Scene) -> Iterator[Diagnosis]:
    with scene.spoiled(scene.victim, ".sync", 0.8 * scene.timeout_s):
        yield of_victim(scene, "disk of node {} takes .* --election-timeout", "DiskIsSlow", "slow_disk")


@row()
def stalled_disk(scene: Scene) -> Iterator[Diagnosis]:
    with scene.spoiled(scene.victim, ".sync", 3600):
        yield of_victim(scene, "disk of node {} does not respond", "MemberIsUnhealthy", "disk_stalled")


@row(has_own_disks=True)
def low_disk(scene: Scene) -> Iterator[Diagnosis]:
    scene.resize_disk(scene.victim, "500m")
    yield of_victim(scene, r"Node {} has only \d+ MB of free disk", "DiskFillsUp", "disk_low")
    scene.resize_disk(scene.victim, "2g")


@row(has_own_disks=True)
def full_disk(scene: Scene) -> Iterator[Diagnosis]:
    scene.resize_disk(scene.victim, "4m")
    scene.execute("SET", "large", bytes(6 << 20))
    yield of_victim(scene, "disk of node {} is full", "DiskIsFull", "disk_full", "disk_low")
    scene.resize_disk(scene.victim, "2g")


_LOST: Final = "data files of node {} were deleted or replaced", "StorageIsLost", "storage_lost"


@row()
def deleted_directory(scene: Scene) -> Iterator[Diagnosis]:
    shutil.rmtree(scene.victim.directory)
    yield of_victim(scene, *_LOST)
    scene.nodes.remove(scene.victim, by=scene.leader)
    shutil.rmtree(scene.victim.directory, ignore_errors=True)
    scene.victim.options = (*scene.nodes.options, "--join", scene.leader.name)
    scene.victim.start()


@row()
def replaced_database(scene: Scene) -> Iterator[Diagnosis]:
    database = scene.victim.directory / scene.ids[scene.victim] / "raft.sqlite"
    original = database.rename(scene.nodes.directory / "original")
    shutil.copy(original, database)
    yield of_victim(scene, *_LOST)
    original.replace(database)


# --- limits, certificates and backups --------------------------------------------------------------------------


@contextmanager
def _memory_used(scene: Scene, megabytes: float) -> Iterator[None]:
    scene.execute("SET", "large", bytes(round(megabytes * 10**6)))
    scene.execute("CONFIG", "SET", "maxmemory", 10**6)
    yield
    scene.execute("CONFIG", "SET", "maxmemory", 0)


@row()
def low_memory(scene: Scene) -> Iterator[Diagnosis]:
    with _memory_used(scene, 0.9):
        yield of_any(scene, r"data uses 9\d% of the memory limit", "MemoryFillsUp", "memory_low")


@row()
def full_memory(scene: Scene) -> Iterator[Diagnosis]:
    with _memory_used(scene, 1.1):
        yield of_any(scene, "has reached the memory limit", "MemoryFillsUp", "memory_full")


@row()
def client_limit(scene: Scene) -> Iterator[Diagnosis]:
    """The connections leak at the witness, through which `status` must still work."""
    require("prlimit")
    node = scene.witness
    node.program = ("prlimit", "--nofile=256:256", *node.program)
    node.restart()
    with ExitStack() as leaked:
        with suppress(redis.RedisError):
            for _ in range(256):
                leaked.enter_context(node.endpoint.connect()).ping()
        text = f"Node {scene.ids[node]} has reached its limit of .* client connections"
        yield Diagnosis(text, "ClientLimitReached", {"client_limit", *OF_A_RESTART}, {scene.ids[node]})


@contextmanager
def _certificate(scene: Scene, lifetime_s: float) -> Iterator[None]:
    """Give the victim an old certificate that is valid for so much longer, and afterwards its own again."""
    assert scene.authority is not None
    files = scene.victim.directory.with_suffix(".tls")
    valid = shutil.copytree(files, files.with_suffix(".valid"))
    old = scene.authority.directory(
        files.with_suffix(".old"), until=timedelta(seconds=lifetime_s), names=("localhost",)
    )
    shutil.copytree(old, files, dirs_exist_ok=True)
    yield
    shutil.copytree(valid, files, copy_function=shutil.copyfile, dirs_exist_ok=True)


@row(has_tls=True)
def expiring_certificate(scene: Scene) -> Iterator[Diagnosis]:
    with _certificate(scene, 3600):
        yield of_victim(scene, "certificate of node {} expires in", "CertificateExpires", "certificate_expiring")


@row(has_tls=True)
def expired_certificate(scene: Scene) -> Iterator[Diagnosis]:
    with _certificate(scene, 15):
        time.sleep(15)
        kinds = "certificate_expired", "certificate_expiring"
        yield of_victim(scene, "certificate of node {} has expired", "CertificateExpires", *kinds)


@row()
def stopped_archiver(scene: Scene) -> Iterator[Diagnosis]:
    with closing(ArchiverProcess(scene.nodes.directory / "archive", scene.leader.name)) as archiver:
        archiver.start()
        until(lambda: "The archive is" in scene.status_text(), "the archiver is not known")
        archiver.kill()
        time.sleep(ARCHIVE_AGE_MAX_S)
        yield of_any(scene, "The archive is .* behind: check", "ArchiveIsBehind", "archive_behind")
        archiver.start()
        until(scene.is_healthy, "the archive is still behind")


# --- replicated objects ----------------------------------------------------------------------------------------


@row(options=OBJECTS)
def different_classes(scene: Scene) -> Iterator[Diagnosis]:
    options = scene.victim.options
    scene.victim.options = tuple(each for each in options if each not in OBJECTS)
    scene.victim.restart()
    scene.skip_log()
    kinds = "classes_differ", "catching_up", "no_leader"
    yield of_victim(scene, "node {} lacks .*Faulty", "ClassesDiffer", *kinds)
    scene.victim.options = options
    scene.victim.restart()


@row(options=OBJECTS)
def failed_timer(scene: Scene) -> Iterator[Diagnosis]:
    with typed_raft.connect(scene.nodes.addresses) as store:
        faulty = Faulty.open(store, "faulty")
        faulty.set_failing_timer()
        yield of_any(scene, "timers has failed for good", "TimersFail", "timers_failed")
        faulty.cancel_timer(faulty.list_timers(failed=True)[0].timer)


@row(options=OBJECTS)
def paused_timers(scene: Scene) -> Iterator[Diagnosis]:
    pause = "object:Faulty:/$paused"
    scene.execute("SADD", pause, "object:Faulty:faulty")
    with typed_raft.connect(scene.nodes.addresses) as store:
        faulty = Faulty.open(store, "faulty")
        faulty.set_failing_timer()
        timer = faulty.list_timers()[0].timer
        due = "object:Faulty:faulty/$due"
        scene.execute("ZUNIONSTORE", due, "1", due, "WEIGHTS", "0.5")  # long overdue, so that the alert fires
        yield of_any(scene, "Timers of Faulty are paused", "TimersAreLate", "timers_stalled")
        faulty.cancel_timer(timer)
    scene.execute("DEL", pause)


@row(options=OBJECTS)
def suspended_method(scene: Scene) -> Iterator[Diagnosis]:
    with typed_raft.connect(scene.nodes.addresses) as store:
        for _ in range(3):
            with suppress(typed_raft.ObjectError):
                Faulty.open(store, "faulty").crash()
    yield of_any(scene, "refuses calls of .*Faulty.crash", "MethodIsSuspended", "method_suspended")


# --- the checks ------------------------------------------------------------------------------------------------


def _logged_problems(scene: Scene) -> Iterator[tuple[str, str, str]]:
    for event in scene.log():
        if event["event"] == "health.problem":
            yield event["problem"], event["member"], event["message"]
        elif event["event"] == "clock.differs":  # the node with the wrong clock says so of all others
            yield "clock", event["node"] if event["ahead_ms"] < 0 else event["peer"], event["message"]


def _await_diagnosis(scene: Scene, expected: Diagnosis, times: dict[str, float]) -> Iterator[str]:
    """Poll until both `status` and the log name the cause, and note in `times` when they did."""
    began, text = time.monotonic(), ""
    while not {"status", "log"} <= times.keys() and (asked := time.monotonic()) < began + NAMED_WITHIN_S:
        text = scene.status_text()
        times["slowest"] = max(times.get("slowest", 0.0), time.monotonic() - asked)
        logged = "\n".join(each["message"] for each in scene.log())
        for source, is_named in (
            ("status", re.search(expected.text, text)),
            ("log", re.search(expected.logged or expected.text, logged)),
        ):
            if is_named:
                times.setdefault(source, time.monotonic() - began)
        time.sleep(0.25)
    for source in sorted({"status", "log"} - times.keys()):
        yield f"{source} did not name the cause within {NAMED_WITHIN_S:.0f} s. The status was:\n{text}"
    if times["slowest"] >= STATUS_MAX_S * 1000 * scene.timeout_s / ELECTION_TIMEOUT_MS:
        yield f"status took {times['slowest']:.1f} s"


def _wrong_causes(scene: Scene, expected: Diagnosis) -> Iterator[str]:
    status = scene.status()
    assert status is not None
    assert status.health is not None
    shown = [(each.kind, each.node, each.text) for each in status.health.problems]
    shown += (("clock", node, f"the clock of node {node} differs") for node in status.clocks_ahead_ms)
    for kind, node, text in sorted({*shown, *_logged_problems(scene)}):
        if kind not in expected.problems or node not in expected.nodes:
            yield f"a wrong cause was named: {text}"


def _check(scene: Scene, incident: Incident, times: dict[str, float]) -> Iterator[str]:
    healthy = scene.scrape()
    is_firing = partial(fires, directory=scene.nodes.directory)
    with ExitStack() as stack:
        expected = stack.enter_context(incident(scene))
        yield from _await_diagnosis(scene, expected, times)
        samples = scene.scrape()
        yield from _wrong_causes(scene, expected)
        if expected.alert and not is_firing(expected.alert, healthy, samples):
            yield f"the alert {expected.alert} does not fire"
        repaired = time.monotonic()
    try:
        until(scene.is_healthy, "the cluster is not healthy")
    except TimeoutError:
        yield f"the problem did not clear after the repair:\n{scene.status_text()}"
        return
    times["cleared"] = time.monotonic() - repaired
    if expected.alert and is_firing(expected.alert, healthy, healthy):
        yield f"the alert {expected.alert} fires for a healthy cluster"
    for kind, _, text in _logged_problems(scene):
        if kind not in {*expected.problems, *OF_A_RESTART}:
            yield f"a wrong cause was logged during the repair: {text}"


def add_options(parser: Parser) -> None:
    """Add the choice of rows, and the election timeout."""
    parser.some_of("--rows", tuple(ROWS))
    parser.number("--election-timeout", ELECTION_TIMEOUT_MS, "in milliseconds; raise it on a busy machine", most=1000)


def run(options: Namespace, directory: Path) -> Iterator[str]:
    """Run each row, and print when the cause was named and how long the repair took."""
    require("promtool")
    table: list[tuple[str, ...]] = [
        ("incident", "in status after", "in the log after", "slowest status", "cleared after", "verdict")
    ]
    for name in options.rows:
        incident, cluster = ROWS[name]
        times: dict[str, float] = {}
        try:
            with healthy_cluster(directory / name, options.election_timeout, **cluster) as scene:
                failures = list(_check(scene, incident, times))
        except TimeoutError as error:
            failures = [str(error)]
        yield from (f"{name}: {each}" for each in failures)
        figures = (f"{times[key]:.1f} s" if key in times else "" for key in ("status", "log", "slowest", "cleared"))
        table.append((name, *figures, "FAILED" if failures else "passed"))
        print(f"{name}: {table[-1][-1]}", flush=True)
    print_table(*table)
