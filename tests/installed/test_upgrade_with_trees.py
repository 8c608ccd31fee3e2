"""Recursive records through a rolling upgrade from the previous release, and through the way back."""

import itertools
import threading
from concurrent.futures import ThreadPoolExecutor
from random import Random

import pytest

from tests.harness.faults import Faults
from tests.harness.nodes import ROOT, Nodes, until
from tests.installed.releases import PREVIOUS, extract_source
from tests.typed_raft.objects.seeded_families import load
from typed_raft import connect

pytestmark = pytest.mark.processes

SOURCE = """from __future__ import annotations
from dataclasses import dataclass, field
from datetime import datetime
from typed_raft import Map, Replicated, command

@dataclass
class Comment:
    text: str
    at: datetime
    replies: list[Comment | Quote] = field(default_factory=list)

@dataclass
class Quote:
    text: str
    replies: list[Comment | Quote] = field(default_factory=list)

class Forum(Replicated):
    threads: Map[int, list[Comment | Quote]]

    @command
    def reply(self, thread: int, path: list[int], post: Comment | Quote) -> None:
        posts = self.threads.setdefault(thread, [])
        for index in path:
            posts = posts[index].replies
        posts.append(post)
"""


def test_rolling_upgrade_and_its_rollback_keep_the_trees_of_a_forum(tmp_path) -> None:
    if not extract_source(PREVIOUS, previous := tmp_path / "previous"):
        pytest.skip(f"needs git, and the commit {PREVIOUS[:7]}")
    (file := tmp_path / "forum.py").write_text(SOURCE)
    module, stop, counts = load(SOURCE), threading.Event(), [0, 0, 0]

    def write(forum, thread):
        random, model, now = Random(thread), [], forum.cluster_time
        for number in itertools.takewhile(lambda _: not stop.wait(0.02), itertools.count()):
            posts, path = model, []
            while posts and random.random() < 0.9:
                path.append(random.randrange(len(posts)))
                posts = posts[path[-1]].replies
            post = random.choice([module.Comment(f"grüß {number}", now), module.Quote(str(number))])
            forum.reply(thread, path, post)
            posts.append(post)
            assert forum.threads[thread] == model
            counts[thread] += 1

    with (
        Nodes(tmp_path / "nodes", options=("--objects", str(file)), checkout=previous) as nodes,
        connect(",".join(nodes.addresses), failover_timeout_s=90) as store,
        ThreadPoolExecutor(len(counts)) as pool,
    ):
        writers = [pool.submit(write, module.Forum.open(store, "main"), each) for each in range(len(counts))]

        def go_on():
            goal = [each + 5 for each in counts]
            until(lambda: any(each.done() for each in writers) or all(map(int.__ge__, counts, goal)), timeout_s=90)

        try:
            for checkout in ROOT, previous:
                for number, node in enumerate(nodes.all):
                    go_on()
                    node.run_from(checkout)
                    node.restart()
                    nodes.transfer(node)
                    if number == 1:
                        go_on()
                        with Faults(nodes).applied("kill", nodes.leader()):
                            go_on()
            go_on()
        finally:
            stop.set()
        for each in writers:
            each.result()
    assert min(counts) >= 50
