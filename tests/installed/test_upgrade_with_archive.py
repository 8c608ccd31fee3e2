"""An archive in a bucket during a rolling upgrade from release 0.3.0, and across a change of the data version."""

import json
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from threading import Event

import pytest

import typed_raft
from messages.versions import NEWEST
from server.backup.restore import restored_version
from tests.harness.archiver import ArchiverProcess
from tests.harness.faults import Faults
from tests.harness.nodes import Nodes, until
from tests.harness.s3_server import BUCKET, WEED, S3Server, use_endpoint
from tests.installed.counter import SOURCE, Counter
from tests.installed.releases import BEFORE_TIMERS, release_of
from tests.sizes import SOAK
from typed_raft.archive.catalog import open_catalog
from typed_raft.command import main

pytestmark = [pytest.mark.processes, pytest.mark.skipif(not (SOAK and WEED), reason="needs a soak run and SeaweedFS")]

URL = f"s3://{BUCKET}/store"


def test_archive_of_a_rolling_upgrade_restores_each_moment_with_its_data_version(
    tmp_path, tmp_path_factory, monkeypatch, capsys
) -> None:
    older, stop, moments = release_of(BEFORE_TIMERS, tmp_path_factory.getbasetemp()), Event(), []
    (source := tmp_path / "counter.py").write_text(SOURCE)
    nodes = Nodes(tmp_path, options=("--objects", str(source)))
    newer = nodes.all[0].program
    for node in nodes.all:
        node.program = (str(older.folder / "bin" / "typed-raft"),)

    def write() -> None:
        while not stop.wait(0.02):
            store.incr("load")

    def note_moment() -> None:
        """Note the counter, and a time that is later than its last change and earlier than its next."""
        count, noted_ms = counter.add(), int(1000 * time.time()) + 1
        archiver.wait_until_complete(noted_ms + 1)
        moments.append((f"@{noted_ms}", count))

    with (
        closing(S3Server(tmp_path / "s3")) as server,
        nodes,
        closing(ArchiverProcess(tmp_path / "archiver", nodes.all[0].name, url=URL)) as archiver,
        typed_raft.connect(nodes.addresses, failover_timeout_s=90) as store,
        ThreadPoolExecutor() as pool,
    ):
        use_endpoint(monkeypatch, server.port)
        server.start()
        archiver.start()
        archiver.wait_until_complete(0)
        counter, faults, load = Counter.open(store, "main"), Faults(nodes), pool.submit(write)
        try:
            note_moment()
            for node in nodes.all:
                with faults.applied("stop", node):
                    node.program = newer
                note_moment()
            until(lambda: main(["upgrade", nodes.all[0].name]) == 0, "the data version is not raised")
            counter.ring_later(86_400)
            note_moment()
        finally:
            stop.set()
        load.result()
        assert (len(open_catalog(URL).ranges()), main(["verify", URL])) == (1, 0)
        for moment, count in moments:
            capsys.readouterr()
            assert main(["export", URL, "-", "--format", "jsonl", "--until", moment, "--match", "*main"]) == 0
            fields, *timer_keys = map(json.loads, capsys.readouterr().out.splitlines())
            assert (int(fields["value"]["count"]), len(timer_keys)) == (count, 2 * (count > 1000))
        for (moment, _), version in (moments[-2], 13), (moments[-1], NEWEST):
            assert main(["restore", URL, str(tmp_path / moment), "--until", moment]) == 0
            assert restored_version(tmp_path / moment) == version
        for (moment, count), timers in (moments[0], 0), (moments[-1], 1):
            assert main(["import", URL, nodes.all[0].name, "--until", moment, "--match", "*main"]) == 0
            assert (counter.count, len(counter.list_timers())) == (count, timers)
