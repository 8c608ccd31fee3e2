"""Real nodes on which everything that a user can name has a hard name, and every reader of those names."""

import base64
import importlib.util
import json
import os
import re
import subprocess
import sys
from contextlib import ExitStack, closing
from dataclasses import replace
from functools import partial
from http.client import HTTPConnection
from pathlib import Path
from urllib.parse import quote

import pytest
import redis

import typed_raft
from tests.harness.nodes import ROOT, Endpoint, Nodes, free_ports, until
from tests.harness.proxy import Proxy
from typed_raft.launcher.process import NodeProcess

pytestmark = pytest.mark.processes

WORD = "wpłata_Привет_鍵"
"""For Python names."""
PRINTABLE = f"{WORD}🔑'\""
TEXT = f"{PRINTABLE} \x1b[2J\x9b\nforged"
BYTES = TEXT.encode() + b"\xff\xe9\r\0"
FILE = os.fsdecode(TEXT.encode() + (b"\xff" if sys.platform == "linux" else b""))
HOST = "".join(chr(ord(letter) + 0xFEE0) for letter in "localhost")
"""Fullwidth letters, which IDNA maps to ASCII, so that the name resolves everywhere."""
USER, PASSWORD = PRINTABLE, f"{PRINTABLE} ü"
CLASS, MISSING_CLASS = f"K{WORD}", "Bestätigung\x1b[2J\nforged"
OBJECT = f"object:{CLASS}:{TEXT}"

SOURCE = f"""\
from typed_raft import Map, Replicated, command, query

class {CLASS}(Replicated):
    m{WORD}: Map[str, int]

    @command
    def {WORD}(self, key: str) -> None:
        self.m{WORD}[key] = 1
        self.call_later(3600, self.{WORD}, key)
        self.call_later(0, self.fail_{WORD}, key)

    @command
    def fail_{WORD}(self, key: str) -> None:
        raise ValueError(key)

    @query
    def get_{WORD}(self, key: str) -> int:
        return self.m{WORD}.get(key, 0)
"""
LIBRARY = b"#!lua name=l\nredis.register_function{function_name='f', description=[[%b]], callback=function() end}"

PROGRAM = sys.executable, "-m", "typed_raft"
LOCALES = {"UTF-8": {"PYTHONUTF8": "1"}, "C": {"LC_ALL": "C", "PYTHONUTF8": "0"}}


class Site:
    """A cluster with data under hard names, in a folder with a hard name."""

    def __init__(self, folder: Path, *, is_ascii: bool) -> None:
        folder.mkdir()
        self.folder, self.module, self.password = folder, folder / "konto.py", folder / f"{FILE}.password"
        self.module.write_text(SOURCE, "utf-8")
        self.password.write_text(PASSWORD, "utf-8")
        self.login = "--user", USER, "--password-file", self.password
        self.is_ascii = is_ascii
        first, second, self.http_port = free_ports(3)
        endpoints = Endpoint(port=first, options=("--metrics", f"127.0.0.1:{self.http_port}")), Endpoint(port=second)
        self.nodes = Nodes(folder, endpoints, ("--objects", str(self.module)))
        self.address = self.nodes.all[0].name

    def connect(self, endpoint: Endpoint | None = None) -> redis.Redis:
        access = {"decode_responses": False, "username": USER, "password": PASSWORD}
        client = replace(endpoint or self.nodes.all[0].endpoint, access=access).connect()
        client.response_callbacks.clear()
        return client

    def fill(self) -> None:
        with self.nodes.all[0].endpoint.connect() as client:
            client.execute_command("ACL", "SETUSER", USER, "on", f">{PASSWORD}", "~*", "&*", "+@all")
            client.execute_command("ACL", "SETUSER", PRINTABLE.encode() + b"\x1b\xff", "on", b">" + BYTES)
        with self.connect() as client:
            run = client.execute_command
            run("CONFIG", "SET", "slowlog-log-slower-than", 0)
            run("SET", BYTES, BYTES)
            run("SET", TEXT, TEXT)
            run("HSET", b"h" + BYTES, BYTES, BYTES)
            run("SADD", b"s" + BYTES, BYTES)
            run("ZADD", b"z" + BYTES, 1, BYTES)
            run("RPUSH", b"l" + BYTES, BYTES)
            run("XADD", b"x" + BYTES, "1-1", BYTES, BYTES)
            run("XGROUP", "CREATE", b"x" + BYTES, BYTES, 0)
            run("XREADGROUP", "GROUP", BYTES, BYTES, "STREAMS", b"x" + BYTES, ">")
            run("FUNCTION", "LOAD", LIBRARY % BYTES.replace(b"\0", b""))
            run("OCALL", OBJECT, WORD, json.dumps([TEXT]))

    def spawn(self, stack: ExitStack, *words: object) -> NodeProcess:
        process = stack.enter_context(closing(NodeProcess(self.folder / str(words[0]))))
        process.spawn((*PROGRAM, *map(str, words)), os.environ, ROOT)
        return process

    def get(self, path: str) -> str:
        with closing(HTTPConnection("127.0.0.1", self.http_port, timeout=60)) as http:
            login = base64.b64encode(f"{USER}:{PASSWORD}".encode()).decode()
            http.request("GET", path, headers={"Authorization": f"Basic {login}"})
            response = http.getresponse()
            body = response.read().decode()
        assert response.status == 200, f"{path}: {body}"
        return body


def run_command(*words: object, code: int = 0) -> str:
    """Run a subcommand, check that it cannot control a terminal, and return its standard output."""
    command = (*PROGRAM, *map(str, words))
    done = subprocess.run(command, cwd=ROOT, capture_output=True, timeout=120, check=False)
    output = (done.stdout + done.stderr).decode()
    assert done.returncode == code, output
    check_harmless(output)
    return done.stdout.decode()


def check_harmless(output: str) -> None:
    assert "Traceback" not in output, output
    assert not re.search(r"[\x00-\x08\x0b-\x1f\x7f-\x9f]", output), output


def data_of(client: redis.Redis) -> dict[bytes, bytes]:
    """Return the dump of each key, except those of objects, whose timers change."""
    keys = (key for key in client.execute_command("KEYS", "*") if not key.startswith(b"object:"))
    return {key: client.execute_command("DUMP", key) for key in keys}


@pytest.fixture(scope="module", params=LOCALES)
def site(request, tmp_path_factory):
    with pytest.MonkeyPatch.context() as patch:
        for name, value in LOCALES[request.param].items():
            patch.setenv(name, value)
        site = Site(tmp_path_factory.mktemp("n") / FILE, is_ascii=request.param == "C")
        with site.nodes:
            site.nodes.elections.end()
            site.nodes.transfer(site.nodes.all[0])
            site.fill()
            yield site
            assert site.nodes.failed == ()
            for node in site.nodes.all:
                check_harmless(node.output)


def test_gateway_replies_with_the_names_in_utf_8(site) -> None:
    with site.connect() as client:
        run = client.execute_command
        assert f"{CLASS}.{WORD}=" in run("INFO").decode()
        for section in "everything", "health", BYTES:
            run("INFO", section).decode()
        assert f"user={USER} ".encode() in run("CLIENT", "LIST")
        for command in "SLOWLOG GET -1", "CLUSTER SHARDS", "SENTINEL SENTINELS a", "ACL LIST", "FUNCTION LIST", "ROLE":
            assert run(*command.split())
        assert not any((run("CONFIG", "GET", BYTES), run("ACL", "LOG")))
        assert [run(*each) for each in (("MULTI",), ("INFO",))] == [b"OK", b"QUEUED"]
        assert WORD in run("EXEC")[0].decode()


@pytest.mark.parametrize("command", ["", "CLIENT", "CLIENT SETNAME", "ACL CAT", "RAFT PROMOTE 1", "FCALL", "OCALL a"])
def test_name_that_a_command_refuses_costs_only_that_request(site, command) -> None:
    with site.connect() as client:
        try:
            client.execute_command(*command.split(), BYTES)
        except redis.ResponseError as error:
            assert "internal error" not in str(error)  # noqa: PT017  # RAFT refuses in its JSON reply
        assert client.execute_command("ECHO", BYTES) == BYTES


def test_python_client_calls_the_class(site, monkeypatch) -> None:
    spec = importlib.util.spec_from_file_location("konto", site.module)
    monkeypatch.setitem(sys.modules, "konto", module := importlib.util.module_from_spec(spec))
    spec.loader.exec_module(module)
    with typed_raft.connect(site.nodes.all[1].name, username=USER, password=PASSWORD) as store:
        konto = getattr(module, CLASS).open(store, TEXT)
        assert getattr(konto, f"get_{WORD}")(TEXT) == 1
        assert TEXT in getattr(module, CLASS).list_objects(store)
        assert WORD in {each.method for each in konto.list_timers()}


def test_escaped_argument_finds_its_entry_in_a_large_map(site) -> None:
    key = f"object:{CLASS}:large"
    with site.connect() as client:
        run = client.execute_command
        run("HSET", f"{key}/m{WORD}", TEXT, 7, *(word for number in range(5000) for word in (f"item{number}", 1)))
        assert run("OCALL_RO", key, f"get_{WORD}", '["item1"]') == b"1"  # the node now reads such an entry ahead
        for escapes in True, False:
            assert run("OCALL_RO", key, f"get_{WORD}", json.dumps([TEXT], ensure_ascii=escapes)) == b"7"
        run("DEL", f"{key}/m{WORD}")


def test_operator_sees_a_stored_name_as_one_line_of_text(site) -> None:
    key = f"object:{MISSING_CLASS}:1"
    with site.connect() as client:
        client.execute_command("HSET", key, "total", 1)
        client.execute_command("HSET", f"{key}/$timers", "t", '{"method":"m","arguments":{},"due_ms":1}')
        client.execute_command("ZADD", f"{key}/$due", 1, "t")
        try:
            until(lambda: "Bestätigung".encode() in client.execute_command("INFO", "health"), "no stall is reported")
            shown = r"Best\u00e4tigung" if site.is_ascii else "Bestätigung"
            for command in "status", "members":
                assert rf"{shown}\x1b[2J\nforged" in run_command(command, site.address, *site.login)
            assert "Bestätigung" in str(json.loads(run_command("status", site.address, "--json", *site.login)))
            assert "Bestätigung" in str(json.loads(site.get("/api/overview")))
        finally:
            client.execute_command("DEL", key, f"{key}/$timers", f"{key}/$due")


def test_http_routes_show_the_names(site) -> None:
    assert f'method="{CLASS}.{WORD}"' in site.get("/metrics")
    for path in "/livez", "/readyz", "/api/timeline", "/api/locks":
        site.get(path)
    entries = f"entries?key={quote(f'{OBJECT}/m{WORD}')}"
    values = (f"value?key={quote(kind + BYTES)}" for kind in (b"", b"h", b"s", b"z", b"l", b"x"))
    for path in "keys", "streams", "objects", "slow", f"object?key={quote(OBJECT)}", entries, *values:
        assert WORD in str(json.loads(site.get(f"/api/{path}"))), path


def test_proxy_passes_the_names_on(site) -> None:
    with Proxy(site.nodes, *map(str, site.login)) as proxy, site.connect(proxy.endpoint) as client:
        assert client.execute_command("GET", BYTES) == BYTES
        assert WORD in client.execute_command("INFO").decode()
        with site.connect(proxy.endpoint) as other, other.pubsub() as subscriber:
            subscriber.subscribe(BYTES)
            assert subscriber.get_message(timeout=60)["type"] == "subscribe"
            client.execute_command("PUBLISH", BYTES, BYTES)
            assert subscriber.get_message(timeout=60)["channel"] == BYTES
    check_harmless(proxy.output)


def test_watch_prints_valid_json(site) -> None:
    with ExitStack() as stack:
        watch = site.spawn(stack, "watch", site.address, WORD, "--initial", "--json", *site.login)
        until(lambda: watch.output.count("\n") >= 2 or not watch.is_running, "watch prints no keys")
        check_harmless(watch.output)
        assert TEXT in [json.loads(line).get("key") for line in watch.output.splitlines()]


def test_archive_and_backup_restore_the_names(site) -> None:
    archive, backup = site.folder / f"{FILE}.archive", site.folder / f"{FILE}.backup"
    with ExitStack() as stack, site.connect() as client:
        archiver = site.spawn(stack, "archive", site.address, archive, *site.login)
        until(lambda: b'"since_ms":1' in client.execute_command("INFO", "health") or not archiver.is_running)
        assert archiver.is_running, archiver.output
        listed = json.loads(run_command("archivers", site.address, "--json", *site.login))
        assert WORD in listed["archivers"][0]["location"]
        assert "\nforged" not in run_command("archivers", site.address, *site.login)
        check_harmless(archiver.output)
        data = data_of(client)
    run_command("backup", site.address, backup, *site.login)
    json.loads(run_command("catalog", archive, "--json"))
    for number, source in enumerate((archive, backup)):
        run_command("verify", source)
        restored = Nodes(site.folder / f"restored{number}", size=1)
        restored.directory.mkdir()
        run_command("restore", source, restored.all[0].directory)
        with restored, site.connect(restored.all[0].endpoint) as client:
            assert data_of(client) == data


@pytest.mark.parametrize("form", ["rdb", "jsonl"])
def test_export_and_import_keep_the_names(site, form) -> None:
    file = site.folder / f"{FILE}.{form}"
    with site.connect() as client:
        data = data_of(client)
        run_command("export", site.address, file, "--format", form, "--match", f"*{WORD}🔑*", *site.login)
        client.execute_command("DEL", *data)
        run_command("import", file, site.address, "--only-missing", *site.login)
        assert data_of(client) == data


def test_node_with_tls_reports_its_international_host_and_its_paths(tmp_path, monkeypatch) -> None:
    monkeypatch.setenv("PYTHONUTF8", "1")  # an ASCII locale cannot decode the name, and `start` says so
    (port,) = free_ports(1)
    options = "--secure", "--listen", f"127.0.0.1:{port}", "--names", "127.0.0.1"
    endpoint = Endpoint(port=port, address=f"{HOST}:{port}", options=options)
    with Nodes(tmp_path / FILE, [endpoint]) as nodes, endpoint.connect() as client:
        client.response_callbacks.clear()
        for command in "INFO raft", "SESSION NODES", "CLUSTER NODES", "CLUSTER SHARDS", "SENTINEL MASTERS":
            assert HOST in until(partial(reply_to, client, command)), command
        for command in "status", "members":
            assert HOST in run_command(command, endpoint.address, "--tls", nodes.credentials)
        with Proxy(nodes) as proxy, proxy.endpoint.connect() as proxied:
            assert proxied.set(TEXT, TEXT)
        (nodes.credentials / "node.key").write_text("damaged", "ascii")  # the health report then quotes the path
        until(lambda: WORD in client.execute_command("INFO", "health"), "the damaged key is not reported")


def reply_to(client: redis.Redis, command: str) -> str:
    """Return a reply as text; nothing while the node has named no master."""
    try:
        return str(client.execute_command(*command.split()))
    except redis.ResponseError:
        return ""


def test_error_names_a_missing_file_harmlessly(site) -> None:
    run_command("status", site.address, "--password-file", site.folder / "missing", code=2)
