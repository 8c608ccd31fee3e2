"""Import and export between a real node and a real Redis: the one on PATH, or the one that REDIS_SERVER names."""

import json
import shutil
import subprocess
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from random import Random

import pytest
import redis

from tests.harness.fees import Bank
from tests.harness.nodes import Node, Nodes, free_ports, until
from tests.kvstore.commands.reference import SERVER, VERSION, started
from tests.kvstore.rdb.parsing import file_of, parsed
from typed_raft import command
from typed_raft.cli import export
from typed_raft.import_export import redis_source
from typed_raft.testing import LocalCluster

pytestmark = [pytest.mark.processes, pytest.mark.skipif(SERVER is None, reason="needs redis-server")]

FAR = 4_102_444_800_000
LIBRARY = "#!lua name=answers\nredis.register_function('answer', function() return 42 end)"


@pytest.fixture(scope="module")
def shared_node(tmp_path_factory) -> Iterator[Node]:
    with Nodes(tmp_path_factory.mktemp("node"), size=1) as nodes:
        yield nodes.all[0]


@pytest.fixture
def node(shared_node: Node) -> Node:
    with shared_node.endpoint.connect() as client:
        client.flushall()
        client.function_flush()
    return shared_node


@pytest.fixture
def run(capsys, monkeypatch):
    """Run `typed-raft` in this process, and return its exit code and its output."""
    monkeypatch.setattr(export, "NICENESS", 0)
    return lambda *words: (command.main(list(map(str, words))), "".join(capsys.readouterr()))


@contextmanager
def real_redis(folder: Path, *options: str) -> Iterator[tuple[redis.Redis, int]]:
    folder.mkdir(exist_ok=True)
    (port,) = free_ports(1)
    checks = ("--enable-debug-command", "yes", "--sanitize-dump-payload", "yes") if VERSION >= (7,) else ()
    settings = ("--port", str(port), "--bind", "127.0.0.1", "--repl-diskless-sync-delay", "0", *checks, *options)
    for path in started(folder, *settings):
        with redis.Redis(unix_socket_path=str(path), protocol=2) as client:
            until(lambda: _has_loaded(client), "Redis has not loaded its file")
            yield client, port


def _has_loaded(client: redis.Redis) -> bool:
    try:
        return client.ping()
    except redis.BusyLoadingError, redis.ConnectionError:
        return False


def populate(client: redis.Redis) -> None:
    """Write every type at sizes and with elements that make Redis choose each of its encodings."""
    random = Random(1)
    makers = {
        "small": lambda: random.randrange(-100, 5000),
        "integers": lambda: random.randrange(-(2**63), 2**63) >> random.randrange(64),
        "binary": lambda: random.randbytes(random.randrange(20)),
        "long": lambda: random.randbytes(2) * random.choice([40, 63, 70, 3000, 8189] if random.random() < 0.1 else [9]),
    }
    pipe = client.pipeline(transaction=False)
    if VERSION >= (7,):
        pipe.function_load(LIBRARY).execute_command("DEBUG", "QUICKLIST-PACKED-THRESHOLD", "10000")
    for db, size in ((15, 1), (3, 2100), (0, 40)):
        pipe.execute_command("SELECT", db)
        for name, make in makers.items():
            words = [make() for _ in range(size)]
            scores = [random.choice([7, -1, random.random(), 1e300, "inf", "-inf"]) for _ in words]
            pipe.mset({f"{name}:{number}": word for number, word in enumerate(words[:40])})
            pipe.rpush(f"list:{name}", *words).sadd(f"set:{name}", *words)
            pipe.hset(f"hash:{name}", mapping=dict(zip(words, reversed(words), strict=True)))
            pipe.zadd(f"zset:{name}", dict(zip(words, scores, strict=True)))
            for number, word in enumerate(words, 1):
                pipe.xadd(f"stream:{name}", {"f" if number % 7 else word: word}, id=f"{number}-{-number % 3}")
            pipe.xgroup_create(f"stream:{name}", "g", "0").xreadgroup("g", "c", {f"stream:{name}": ">"}, count=5)
            pipe.xdel(f"stream:{name}", "1-2")
            if VERSION >= (7, 4) and name != "small":
                pipe.hpexpireat(f"hash:{name}", FAR + size, *words[::2])
        for name in ("small:0", "list:long", "stream:binary"):
            pipe.pexpireat(name, FAR + db)
    pipe.pfadd("hll", *range(99)).geoadd("places", (13.4, 52.5, "Berlin")).setbit("bits", 99_999, 1).execute()


def state_of(client: redis.Redis) -> list[object]:
    """Return DEBUG DIGEST, and what it does not cover: expiry times, groups and functions."""
    pipe = client.pipeline(transaction=False).execute_command("DEBUG", "DIGEST").function_list(withcode=True)
    for db in (15, 3, 0):
        pipe.execute_command("SELECT", db)
        pipe.pexpiretime("small:0").pexpiretime("list:long").pexpiretime("stream:binary").xinfo_groups("stream:long")
        pipe.execute_command("XINFO", "STREAM", "stream:long", "FULL", "COUNT", 5)
    found = pipe.execute()
    for stream in found[7::6]:
        del stream[2:6]  # the number of nodes in Redis' tree
    return found


@pytest.mark.skipif(VERSION < (7,), reason="an export needs Redis 7")
def test_import_and_export_round_trip_keeps_the_redis_digest(node: Node, run, tmp_path) -> None:
    with real_redis(tmp_path / "old", "--list-compress-depth", "1") as (client, _):
        populate(client)
        client.save()
        expected, is_valkey = state_of(client), "valkey_version" in client.info()
    code, said = run("import", tmp_path / "old" / "dump.rdb", node.name)
    assert (code, said.partition("Temporary files go to")[0]) == (
        0,
        "Imported 387 keys (326 string, 12 list, 12 set, 13 zset, 12 hash, 12 stream) and 1 function library.\n",
    )
    assert run("export", node.name, tmp_path / "keys.jsonl")[0] == 0
    with node.endpoint.connect() as client:
        assert client.fcall("answer", 0) == 42
        client.flushall()
        client.function_flush()
    assert run("import", tmp_path / "keys.jsonl", node.name) == (0, said)
    (tmp_path / "new").mkdir()
    path = tmp_path / "new" / "dump.rdb"
    format_ = "rdb" if VERSION < (8, 8) else "valkey-9.1" if is_valkey else "redis-8.8"
    code, said = run("export", node.name, path, "--format", format_)
    assert (code, "NOT for Redis 8.8" in said) == (0, format_ == "rdb")  # a stream has a field of 16,378 bytes
    assert path.stat().st_mode & 0o777 == 0o600
    with real_redis(tmp_path / "new") as (client, _):
        assert state_of(client) == expected


@pytest.mark.parametrize(
    "options",
    [(), ("--repl-diskless-sync", "no"), ("--rename-command", "SYNC", "")],
    ids=["diskless", "disk", "no SYNC"],
)
def test_import_from_a_running_server_works_and_never_shows_its_password(node: Node, run, tmp_path, options) -> None:
    with real_redis(tmp_path, *options) as (client, port):
        client.pipeline().set("a", 1, pxat=FAR).select(2).rpush("b", "x").execute()
        client.config_set("requirepass", "s3cr/et@")
        code, said = run("import", f"redis://:s3cr%2Fet%40@127.0.0.1:{port}", node.name)
        assert (code, "NOT a snapshot" in said) == (0, "SYNC" in options)
        assert "Imported 2 keys (1 string, 1 list).\n" in said
        for url in (
            f"redis://:s3cr@127.0.0.1:{port}",
            "redis://:s3cr@host:x",
            ":s3cr@host:1",
            "redis://h?password=s3cr",
        ):
            for words in ((url, node.name), (node.name, url)):
                code, said = run("import", *words)
                assert (code, "s3cr" in said) == (2, False), said
    with node.endpoint.connect() as client:
        assert abs(client.pexpiretime("a") - FAR) < 10_000


def test_import_by_a_restricted_user_is_refused_before_the_first_write(node: Node, run, tmp_path, monkeypatch) -> None:
    lines = [{"key": "app:a", "value": "1"}, {"key": "app:b", "type": "list", "value": list(range(3000))}]
    (tmp_path / "ours").write_text("\n".join(map(json.dumps, lines)))
    (tmp_path / "all").write_text("\n".join(map(json.dumps, [*lines, {"key": "other", "value": "1"}])))
    (tmp_path / "password").write_text("pw")
    monkeypatch.setenv("TYPED_RAFT_ADDRESS", node.name)
    login = ("--user", "app", "--password-file", tmp_path / "password")
    with node.endpoint.connect() as client:
        client.execute_command(*["ACL", "SETUSER", "app", "on", ">pw", "~app:*", "+@read", "+@write", "+@transaction"])
        code, said = run("import", tmp_path / "all", *login)
        assert (code, 'rejected key "other": NOPERM' in said, client.dbsize()) == (1, True, 0)
        assert (run("import", tmp_path / "ours", *login)[0], client.llen("app:b")) == (0, 3000)
        assert run("export", tmp_path / "export", *login)[0] == 2
        client.acl_deluser("app")
    assert sorted(path.name for path in tmp_path.iterdir()) == ["all", "ours", "password"]


def test_an_export_under_writes_has_every_transaction_whole_or_not_at_all(node: Node, run, tmp_path) -> None:
    is_over, written = threading.Event(), []

    def write() -> None:
        with node.endpoint.connect() as client:
            while not is_over.is_set():
                number = len(written) + 1
                client.pipeline().set("a", number).rpush("list", number).xadd("m", {"n": number}).set(
                    "z", number
                ).execute()
                written.append(number)

    writer = threading.Thread(target=write)
    writer.start()
    try:
        until(lambda: len(written) > 20, "nothing is written")
        before = len(written)
        assert run("export", node.name, tmp_path / "export")[0] == 0
        until(lambda: len(written) > before, "nothing is written")
    finally:
        is_over.set()
        writer.join()
    items = {key.name: key.value.items for key in parsed((tmp_path / "export").read_bytes())}
    count = len(items["list"])
    assert (items["a"], items["z"], len(items["m"]), count >= before) == ([(str(count),)], [(str(count),)], count, True)


def test_redis_migrates_keys_to_a_node(node: Node, tmp_path) -> None:
    with real_redis(tmp_path) as (client, _), node.endpoint.connect() as ours:
        client.pipeline().set("a", "v", ex=9000).zadd("b", {"m": 1.5}).execute()
        client.migrate("127.0.0.1", node.endpoint.port, ["a", "b"], 0, 60_000)
        assert (client.dbsize(), ours.ttl("a") > 8000, ours.zscore("b", "m")) == (0, True, 1.5)


@pytest.mark.skipif(shutil.which("redis-cli") is None, reason="needs redis-cli")
def test_redis_cli_downloads_an_export_if_its_user_has_all_permissions(node: Node, tmp_path) -> None:
    def download(*login: str) -> subprocess.CompletedProcess[str]:
        words = ["redis-cli", "-p", str(node.endpoint.port), *login, "--rdb", str(tmp_path / "rdb")]
        return subprocess.run(words, capture_output=True, text=True, check=False)

    with node.endpoint.connect() as client:
        client.execute_command("ACL", "SETUSER", "app", "on", ">pw", "~app:*", "+@all")
        client.sadd("secret", "m")
        assert "NOPERM" in download("--user", "app", "--pass", "pw").stderr
        assert not (tmp_path / "rdb").exists()
        client.acl_deluser("app")
        with pytest.raises(redis.ResponseError, match="cannot replicate"):
            client.execute_command("SYNC")
    assert download().returncode == 0
    assert [(key.name, key.value.items) for key in parsed((tmp_path / "rdb").read_bytes())] == [("secret", [("m",)])]


def test_import_of_several_objects_requires_permission_for_the_pause_key(run, tmp_path) -> None:
    (tmp_path / "password").write_text("pw")
    with LocalCluster(1, objects=[Bank]) as cluster, redis.Redis.from_url(f"redis://{cluster.addresses[0]}") as client:
        for name in "ab":
            Bank.open(client, name).create(0, 1, 1)
        assert run("export", *cluster.addresses, tmp_path / "rdb")[0] == 0
        client.flushall()
        client.execute_command("ACL", "SETUSER", "app", "on", ">pw", "~object:Bank:[ab]*", "+@all")
        words = "import", tmp_path / "rdb", *cluster.addresses, "--user=app", "--password-file", tmp_path / "password"
        for options in (), ("--dry-run",):
            code, output = run(*words, *options)
            assert (code, "must pause" in output, client.dbsize()) == (1, True, 0), output
        assert run(*words, "--match", "object:Bank:a*")[0] == 0
        client.execute_command("ACL", "SETUSER", "app", "~object:Bank:/$paused")
        assert run(*words)[0] == 0
        client.execute_command("ACL", "SETUSER", "app", "resetkeys", "~object:Bank:[ab]*")
        for options in (), ("--only-missing",):  # an import that changes no object needs no pause
            code, output = run(*words, *options)
            assert code == 0, output


@pytest.mark.parametrize("disturbance", [("INCR", "a"), ("ACL", "SETUSER", "default", "-info")])
def test_import_key_by_key_fails_unless_the_source_stood_still(node: Node, run, tmp_path, monkeypatch, disturbance):
    with real_redis(tmp_path, "--rename-command", "SYNC", "") as (client, port):
        client.set("a", 1)
        scan = redis_source._scan
        monkeypatch.setattr(redis_source, "_scan", lambda *given: (scan(*given), client.execute_command(*disturbance)))
        for options in ["--dry-run"], []:
            code, said = run("import", f"redis://127.0.0.1:{port}/0", node.name, *options)
            assert (code, "The copy may be inconsistent" in said) == (1, True)


@pytest.mark.parametrize("is_written", [False, True])
def test_import_key_by_key_reads_again_after_a_save_of_the_source(node: Node, run, tmp_path, monkeypatch, is_written):
    def scan(*given, real=redis_source._scan) -> None:
        real(*given)
        if is_written:
            client.incr("a")
        if client.lastsave() == started_at:
            until(lambda: client.save() and client.lastsave() != started_at)

    with real_redis(tmp_path, "--rename-command", "SYNC", "") as (client, port), node.endpoint.connect() as copy:
        client.mset({"a": 1, "moved": 2})
        client.move("moved", 3)
        started_at = client.lastsave()
        monkeypatch.setattr(redis_source, "_scan", scan)
        code, said = run("import", f"redis://127.0.0.1:{port}", node.name)
        assert (code, "was written while it was read" in said) == (int(is_written), is_written), said
        assert copy.keys() == ["a"]


IDEMPOTENT_STREAM = b"\x1b\x01s" + bytes(10) + b"\x40d\x40d\x01\x01p\x01\x01i\x01\x00\x01\x00"


@pytest.mark.parametrize("start", [b"\xf7\x01\x02\x02\x00", b"\xf3\x01abcd\x00", IDEMPOTENT_STREAM])
def test_import_drops_the_data_of_modules_or_producers_only_on_request(node: Node, run, tmp_path, start) -> None:
    (path := tmp_path / "dump.rdb").write_bytes(file_of(start + b"\x00\x01k\x01v", b"REDIS0014"))
    with node.endpoint.connect() as client:
        code, said = run("import", path, node.name)
        assert (code, "--skip-unsupported" in said, client.dbsize()) == (1, True, 0)
        assert (run("import", path, node.name, "--skip-unsupported")[0], client.get("k")) == (0, "v")


def test_export_that_some_servers_would_misread_needs_a_format(node: Node, run, tmp_path) -> None:
    with node.endpoint.connect() as client:
        client.xadd("s", {"f": "x" * 16_378})
    code, said = run("export", node.name, tmp_path / "dump.rdb")
    assert (code, "--format redis-8.8" in said, list(tmp_path.iterdir())) == (2, True, [])
    assert run("export", node.name, tmp_path / "dump.rdb", "--format", "redis-8.8")[0] == 0
