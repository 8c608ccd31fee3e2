"""Archives and backups in real S3 servers. `WEED` (SeaweedFS) and `RCLONE` name the programs that are not on PATH."""

import json
import signal
import threading
import time
from contextlib import closing
from random import Random

import pytest
import redis

from server.backup.format import BackupError
from tests.harness.archiver import ArchiverProcess
from tests.harness.nodes import Endpoint, Nodes, free_ports, until
from tests.harness.s3_server import BUCKET, RCLONE, READER, WEED, RcloneServer, S3Server, use_endpoint
from tests.sizes import SOAK
from typed_raft.archive import s3_store
from typed_raft.archive.catalog import open_catalog
from typed_raft.archive.locations import is_archive, store_at
from typed_raft.archive.store import DeniedError, MissingFileError, NameTakenError
from typed_raft.command import main

pytestmark = pytest.mark.processes
SEAWEED = pytest.param(S3Server, id="seaweed", marks=pytest.mark.skipif(not WEED, reason="SeaweedFS is not installed"))
SERVERS = (
    SEAWEED,
    pytest.param(
        RcloneServer,
        id="rclone",
        marks=(pytest.mark.repeat, pytest.mark.skipif(not RCLONE, reason="rclone is not installed")),
    ),
)

OUTAGE_S = 30 if SOAK else 0
"""Minimum time for which the server is down. It is always down until the archiver has noticed."""


@pytest.fixture(scope="module", params=SERVERS)
def server(request, tmp_path_factory):
    directory = tmp_path_factory.mktemp("s3") / "server"
    with closing(request.param(directory)) as server, pytest.MonkeyPatch.context() as patch:
        use_endpoint(patch, server.port)
        server.start()
        yield server


@pytest.fixture
def url(server, tmp_path) -> str:
    return f"s3://{BUCKET}/ä b/{tmp_path.name}"


def put(store, name: str, data: bytes) -> None:
    with store.create(name, "the data") as write:
        for start in range(0, len(data), 70_000):
            write(data[start : start + 70_000])


@pytest.mark.parametrize("size", [0, 100, 20_000, 11 * 2**20], ids=["empty", "small", "medium", "multipart"])
def test_s3_object_is_created_once_and_read_back(server, url, size, monkeypatch) -> None:
    monkeypatch.setattr(s3_store, "PART_BYTES", 5 * 2**20)
    store, data = store_at(url), Random(size).randbytes(size)
    put(store, "file", data)
    if not isinstance(server, RcloneServer):
        monkeypatch.setattr(store, "exists", lambda _: False)  # only the server's condition is left
    with pytest.raises(NameTakenError, match="file already exists"):
        put(store, "file", data[::-1])
    for only_start in (False, True):
        with store.open("file", only_start=only_start) as file:
            assert file.read(7) + file.read(size) == data
            assert file.read(1) == b""
    assert [(each.name, each.size) for each in store.files()] == [("file", size)]
    if not isinstance(server, RcloneServer):  # it replies with an error if there was never one
        assert not server.client().list_multipart_uploads(Bucket=BUCKET).get("Uploads")
    for _ in range(2):
        store.delete("file")
    with pytest.raises(MissingFileError), store.open("file"):
        pass


def test_s3_listing_has_all_pages_and_no_objects_of_other_prefixes(url, monkeypatch) -> None:
    monkeypatch.setattr(s3_store, "PAGE_FILES", 3)
    names = [f"file{number:02}" for number in range(10)]
    for name in names:
        put(store_at(url), name, b"x")
    for other in (f"{url}2", f"{url}/below"):
        put(store_at(other), "other", b"x")
    assert [each.name for each in store_at(f"{url}/").files()] == names
    assert (is_archive(url), is_archive(f"{url}/file00")) == (True, False)


@pytest.mark.parametrize("spelling", ["//", "///"])
def test_files_under_an_empty_part_of_a_prefix_are_listed(url, spelling) -> None:
    store = store_at(location := f"{url}{spelling}store")
    assert store.files() == []
    put(store, "file", b"x")
    for each in (store, store_at(location), store_at(f"{url}/store")):
        (file,) = each.files()
        with each.open(file.name) as opened:
            assert opened.read(2) == b"x"


def test_s3_errors_name_the_location_and_the_cause(server, url, monkeypatch, capsys) -> None:
    put(store_at(url), "file", b"x")
    assert main(["verify", "s3://absent/store"]) == main(["catalog", f"{url}/typo"]) == 2
    errors = capsys.readouterr().err
    assert "NoSuchBucket" in errors
    assert "typo is not an archive" in errors
    if not isinstance(server, RcloneServer):
        monkeypatch.setenv("AWS_ACCESS_KEY_ID", READER)
        with pytest.raises(DeniedError, match=f"Cannot delete {url}/file"):
            store_at(url).delete("file")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "wrong")
    with pytest.raises(BackupError, match=f"Cannot list {url}: .*SignatureDoesNotMatch"):
        store_at(url).files()


def test_backup_in_s3_is_verified_restored_imported_and_never_replaced(url, tmp_path, capsys) -> None:
    backup = f"{url}/monday.backup"
    with Nodes(tmp_path, size=1) as nodes, nodes.all[0].endpoint.connect() as client:
        client.set("key", "value")
        assert [main(["backup", nodes.all[0].name, backup]) for _ in range(2)] == [0, 2]
        assert main(["export", backup, f"{url}/keys.rdb"]) == 0
        for source in (backup, f"{url}/keys.rdb"):
            client.flushall()
            assert (main(["import", source, nodes.all[0].name]), client.get("key")) == (0, "value")
    assert f"{backup} already exists" in capsys.readouterr().err
    assert main(["verify", backup]) == main(["restore", backup, str(tmp_path / "new")]) == 0
    capsys.readouterr()
    assert main(["export", backup, "-", "--format", "jsonl"]) == 0
    assert json.loads(capsys.readouterr().out)["value"] == "value"


def test_second_archiver_of_a_bucket_makes_one_of_the_two_exit(server, url, tmp_path) -> None:
    if isinstance(server, RcloneServer):
        pytest.skip("without conditional writes, two archivers can write one name at the same moment")
    with Nodes(tmp_path, size=1) as nodes, nodes.all[0].endpoint.connect() as client:
        first, second = (ArchiverProcess(tmp_path / name, nodes.all[0].name, url=url) for name in ("first", "second"))
        with closing(first), closing(second):
            first.start()
            first.wait_until_complete(0)
            second.start()
            until(lambda: client.incr("count") and not (first.is_running and second.is_running), "both still run", 120)
            (loser,) = (each for each in (first, second) if not each.is_running)
            assert loser.exit_code == 2
            assert "Another archiver is writing" in loser.output
            count, when = client.incr("count"), "@{}.{:06}".format(*client.time())
            (first if loser is second else second).signal(signal.SIGTERM)
            until(lambda: not first.is_running and not second.is_running, "the archiver does not stop")
        client.flushall()
        assert main(["verify", url]) == main(["import", url, nodes.all[0].name, "--until", when, "--replace"]) == 0
        assert int(client.get("count")) == count


def test_cluster_is_restored_from_the_bucket_alone_after_an_outage_of_the_bucket(server, url, tmp_path) -> None:
    acknowledged_ms, is_done = [], threading.Event()

    def write(endpoint) -> None:
        with endpoint.connect() as client:
            while not is_done.is_set():
                try:
                    key = f"key{len(acknowledged_ms)}"
                    _, (seconds, microseconds) = client.set(key, "value"), client.time()
                except redis.RedisError:
                    continue
                acknowledged_ms.append(1000 * seconds + microseconds // 1000)

    (tmp_path / "old").mkdir()
    with Nodes(tmp_path / "old") as nodes:
        nodes.elections.end()
        writer = threading.Thread(target=write, args=(nodes.all[0].endpoint,))
        with closing(ArchiverProcess(tmp_path / "archiver", nodes.all[1].name, url=url)) as archiver:
            writer.start()
            try:
                archiver.start()
                until(lambda: len(acknowledged_ms) > 100, "nothing is written")
                archiver.wait_until_complete(acknowledged_ms[-1])
                server.kill()
                end = time.monotonic() + OUTAGE_S
                until(lambda: "Retrying" in archiver.output and time.monotonic() > end, "no outage is noticed", 180)
                server.start()
                during_outage = len(acknowledged_ms)
                archiver.wait_until_complete(acknowledged_ms[-1])
                archiver.kill()
            finally:
                is_done.set()
                writer.join()
    (whole,) = open_catalog(url).ranges()
    promised = sum(each <= whole.times[1] for each in acknowledged_ms)
    assert promised >= during_outage
    endpoint = Endpoint(port=free_ports(1)[0])
    (tmp_path / "new").mkdir()
    restored = Nodes(tmp_path / "new", [endpoint])
    assert main(["verify", url]) == main(["restore", url, str(restored.all[0].directory)]) == 0
    with restored, endpoint.connect() as client:
        assert {f"key{number}" for number in range(promised)} <= set(client.scan_iter(count=10_000))
    print(f"{promised} writes up to the archive's time, {during_outage} of them before the server was back.")
