"""Point-in-time recovery while nodes and the archiver are killed.

Clients write at three nodes, and the change feed records the cluster's state at every log index. Restores to random
indexes must equal those states. At the end, FLUSHALL is sent while the archiver is down. A cluster that is restored to
one second earlier must have every write that was acknowledged by then, and none that was sent later. The archive
must have no gap.
"""

import io
import time
from argparse import Namespace
from collections.abc import Iterable
from contextlib import ExitStack, closing, redirect_stdout
from functools import partial
from itertools import cycle
from pathlib import Path
from random import Random
from typing import Any, Final, NamedTuple, TypeAlias

from kvstore.rdb.model import Key
from server.backup.export import open_export
from server.backup.image import open_image
from server.backup.restore import RESTORED
from tests.harness.archiver import ArchiverProcess
from tests.harness.load import Load, connect_to_next
from tests.harness.nodes import Nodes, until
from tests.harness.runner import Parser
from typed_raft.archive.catalog import open_catalog
from typed_raft.archive.times import time_text
from typed_raft.command import main as typed_raft

State: TypeAlias = dict[str, dict[str, str]]
"""The fields of each hash. A string is its only field, with an empty name."""

CLOCK_ERROR_MS: Final = 100
"""Allowance for the difference between cluster time and this process's clock (`kvstore.cluster_clock.DELAY_MS`)."""


class Write(NamedTuple):
    """A `SET` of a new key, and the Unix times of its request and its reply."""

    key: str
    sent_s: float
    acknowledged_s: float


class Clients(Load):
    """A writer at each node, and a reader of the change feed."""

    def __init__(self, nodes: Nodes) -> None:
        super().__init__(pause_s=0.02)
        self.writes: Final[list[Write]] = []
        self._changes: Final[list[tuple[int, str | None, str, list[str] | str]]] = []
        with nodes.all[0].endpoint.connect() as client:
            self.seen: int = client.execute_command("CHANGES", "$")[0]
            """The index up to which the feed was read."""
        for node in nodes.all:
            self.add(node.endpoint.connect, partial(self._write, node.directory.name, Random(node.directory.name)))
        self.add(partial(connect_to_next, cycle(nodes.all)), self._follow)

    def wait_for_progress(self, seconds: float) -> None:
        """Wait until a write is acknowledged that was sent this much later, and the feed has reported it."""
        since_s = time.time() + seconds
        until(lambda: self.writes and self.writes[-1].sent_s > since_s, "no write was acknowledged")
        key = self.writes[-1].key
        until(lambda: any(each[1] == key for each in reversed(self._changes)), "the change feed has stopped")

    def state_at(self, index: int) -> State:
        """Return the cluster's state after this entry."""
        state: State = {}
        for _, key, kind, what in (each for each in self._changes if each[0] <= index):
            if key is None:
                state.clear()
            elif kind == "none":
                state.pop(key, None)
            else:
                pairs = [("", what)] if isinstance(what, str) else zip(what[::2], what[1::2], strict=True)
                state[key] = {name: value for name, value in (state.get(key, {}) | dict(pairs)).items() if value}
        return state

    def _write(self, name: str, random: Random, client: Any) -> None:
        key, sent_s = f"{name}:{len(self.writes)}:{time.time()}", time.time()
        client.set(key, "1")
        self.writes.append(Write(key, sent_s, time.time()))
        some, field = random.randrange(5), random.randrange(5)
        choices = (
            ("INCR", f"count{some}"),
            ("HSET", f"hash{some}", field, key),
            ("HDEL", f"hash{some}", field),
            ("APPEND", f"text{some}", key * 50),
            ("DEL", random.choice((f"hash{some}", f"text{random.randrange(10)}"))),
            ("PUBLISH", "news", key),
        )
        client.execute_command(*random.choice(choices))

    def _follow(self, client: Any) -> None:
        seen, changes = client.execute_command("CHANGES", self.seen, "BLOCK", 200)
        self._changes.extend((index, key, kind, what) for index, key, kind, _, what in changes)
        self.seen = seen


def restore(archive: Path, directory: Path, when: str) -> None:
    """Run `typed-raft restore`."""
    with redirect_stdout(io.StringIO()):
        if typed_raft(["restore", str(archive), str(directory), "--until", when]):
            raise AssertionError(f"the restore to {when} failed")


def restored_state(directory: Path) -> State:
    """Read the keys of a restored directory."""
    with open_image(next((directory / RESTORED).iterdir())) as image, open_export(image.rows) as export:
        keys = (each for each in export.contents("*") if isinstance(each, Key))
        return {each.name: {"".join(item[:-1]): item[-1] for item in each.value.items} for each in keys}


def inject_faults(
    nodes: Nodes, archiver: ArchiverProcess, clients: Clients, node_kills: int, archiver_kills: int
) -> float:
    """Kill nodes and the archiver in turn. The archiver's last outage includes a FLUSHALL, whose time is returned."""
    random = Random(1)
    faults = ["node"] * node_kills + ["archiver"] * (archiver_kills - 1)
    random.shuffle(faults)
    victims = cycle((lambda: max(nodes.all, key=lambda each: archiver.output.rfind(f"from {each.name}")), nodes.leader))
    for fault in faults:
        victim = next(victims)() if fault == "node" else archiver
        victim.kill()
        clients.wait_for_progress(random.uniform(0.2, 1.5))
        victim.start()
        for node in nodes.all:
            node.wait_until_serving()
        clients.wait_for_progress(random.uniform(0.2, 1.0))
    archiver.kill()
    clients.wait_for_progress(1.5)
    with nodes.leader().endpoint.connect() as client:
        flushed_s = time.time()
        client.flushall()
    clients.wait_for_progress(0.2)
    archiver.start()
    return flushed_s


def check_before_flush(directory: Path, archive: Path, writes: list[Write], at_ms: int) -> list[str]:
    """Start a node from the state at `at_ms`, and return what is wrong with it."""
    restore(archive, directory / "node1", time_text(at_ms))
    with Nodes(directory, size=1) as restored, restored.all[0].endpoint.connect() as client:
        keys = set(client.scan_iter("node*", count=1000))
    due = {each.key for each in writes if each.acknowledged_s * 1000 <= at_ms}
    later = {key for key in keys if float(key.rpartition(":")[2]) * 1000 > at_ms + CLOCK_ERROR_MS}
    print(
        f"One second before FLUSHALL: {len(due & keys):,} of {len(due):,} acknowledged writes, {len(later)} later ones."
    )
    return [*(f"{key} is missing" for key in due - keys), *(f"{key} was sent later" for key in later)]


def check(directory: Path, node_kills: int, archiver_kills: int, restores: int) -> list[str]:
    """Run the test in `directory`, and return what went wrong."""
    with ExitStack() as stack:
        nodes = stack.enter_context(Nodes(directory))
        nodes.elections.end()
        archive = directory / "archive"
        archiver = stack.enter_context(closing(ArchiverProcess(archive, nodes.all[0].name, ("--base-every", "15s"))))
        archiver.start()
        archiver.wait_until_complete(0)
        clients = Clients(nodes)
        with clients:
            flushed_s = inject_faults(nodes, archiver, clients, node_kills, archiver_kills)
            archiver.wait_until_complete(int(1000 * flushed_s))
    first, *others = open_catalog(archive).ranges()
    wrong = ["the archive has a gap"] if others else []
    if typed_raft(["verify", str(archive)]):
        wrong.append("the archive is damaged")
    indexes = Random(2).sample(range(first.first_index, min(first.last_index, clients.seen) + 1), restores)
    differing = []
    for index in indexes:
        restore(archive, directory / f"at{index}", str(index))
        if restored_state(directory / f"at{index}") != clients.state_at(index):
            differing.append(f"the restore to entry {index} differs")
    print(f"{restores - len(differing)} of {restores} restores to random indexes equal the cluster's state.")
    return (
        wrong + differing + check_before_flush(directory / "new", archive, clients.writes, int(1000 * flushed_s) - 1000)
    )


def add_options(parser: Parser) -> None:
    parser.number("--node-kills", 10, "kills of a node")
    parser.number("--archiver-kills", 3, "kills of the archiver")
    parser.number("--restores", 20, "restores to random indexes")


def run(options: Namespace, directory: Path) -> Iterable[str]:
    return check(directory, options.node_kills, options.archiver_kills, options.restores)
