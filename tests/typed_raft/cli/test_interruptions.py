"""After a killed `restore`, `recover`, first start or join, a node serves all data, or refuses with working advice."""

import os
import re
import shutil
import signal
import subprocess
import sys
import time
from contextlib import ExitStack, closing, contextmanager, suppress
from pathlib import Path
from types import SimpleNamespace

import pytest
import redis

from actors.ports import DiskFullError
from server.backup.restore import RESTORING, restored_fingerprint
from server.bootstrap.directory_lock import locked
from server.bootstrap.recovery_mark import RECOVERING
from server.peers.identity_file import IdentityFile
from storage import StorageError
from storage.maintenance.repair import RepairableStorage
from storage.schema import DATABASE
from tests.harness.nodes import ROOT, Endpoint, free_ports
from tests.other_systems import require_linux
from tests.sizes import sized
from tests.typed_raft.cli.killed_at import STEP
from typed_raft.cli import recover, restore
from typed_raft.launcher.process import NodeProcess

pytestmark = pytest.mark.processes

DATA = {f"clé{number}": f"{number:05}" * 200 for number in range(500)}
TIMEOUT_S = 120


def program(kill_at):
    module = ("typed_raft",) if kill_at is None else ("tests.typed_raft.cli.killed_at", kill_at)
    return [sys.executable, "-m", *map(str, module)]


def run(*words, kill_at=None, prefix=()):
    command = [*prefix, *program(kill_at), *map(str, words)]
    return subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)


def wait_for(condition):
    end = time.monotonic() + TIMEOUT_S
    while not condition():
        assert time.monotonic() < end
        time.sleep(0.05)


def connect(directory, port):
    secure, access = directory / "secure", {}
    if secure.exists():
        password = (secure / "password").read_text("utf-8").strip()
        access = {"ssl": True, "ssl_ca_certs": str(secure / "authority.pem"), "password": password}
    return closing(Endpoint(port=port, access=access).connect())


@contextmanager
def started(directory, port, *options, kill_at=None):
    """Yield the process of a node once it has exited or answers a read."""

    def is_settled():
        with suppress(redis.RedisError, OSError), connect(directory, port) as client:
            return client.dbsize() >= 0
        return not process.is_running

    with closing(NodeProcess(directory)) as process:
        words = ("start", str(directory), "--address", f"127.0.0.1:{port}", *options)
        process.spawn((*program(kill_at), *words), os.environ, ROOT)
        wait_for(is_settled)
        yield process


def files_in(directory):
    return {each: each.is_file() and each.read_bytes() for each in directory.rglob("*")}


def refusal_of(directory, port, *options, ancestor):
    """Start a node. Return its output if it refuses and writes nothing, or "" if it serves all data."""
    before = files_in(directory)
    with started(directory, port, *options) as process:
        if not process.is_running:
            assert (process.exit_code, files_in(directory)) == (2, before), process.output
            return process.output
        with connect(directory, port) as client:
            assert (client.dbsize(), client.mget(list(DATA))) == (len(DATA), [*DATA.values()])
            assert client.set("new", "1")
            assert ancestor is None or client.info("raft")["ancestors"].startswith(ancestor)
    return ""


@pytest.fixture(scope="module")
def old(tmp_path_factory):
    """The backup, the archive and the stopped nodes of a cluster whose second member has joined."""
    top, ports = tmp_path_factory.mktemp("old"), free_ports(2)
    address = f"127.0.0.1:{ports[0]}"
    with started(top / "a", ports[0]) as first, connect(top / "a", ports[0]) as client:
        client.mset(DATA)
        assert run("backup", address, top / "backup").returncode == 0
        with closing(NodeProcess(top / "archiver")) as archiver:
            archiver.spawn((*program(None), "archive", address, str(top / "archive")), os.environ, ROOT)
            wait_for(lambda: "Wrote" in archiver.output)
            archiver.signal(signal.SIGTERM)
            archiver.wait()
        with started(top / "b", ports[1], "--join", address):
            wait_for(lambda: run("members", address).stdout.count("voter") == 2)
            first.kill()
    assert run("restore", top / "backup", top / "restored").returncode == 0
    sources = {"backup": [top / "backup"], "archive": [top / "archive"], "nodes": ["--from", top / "a", "--incomplete"]}
    return SimpleNamespace(top=top, port=ports[0], cluster=IdentityFile(top / "a").identity().cluster, sources=sources)


def interrupt_restore(old, directory, kind, step):
    words, (port,) = ("restore", *old.sources[kind], directory), free_ports(1)
    killed = run(*words, kill_at=step)
    if step and directory.exists() and any(directory.iterdir()):
        copy = shutil.copytree(directory, directory.with_suffix(".copy"))
        if refusal := refusal_of(directory, port, ancestor=old.cluster):
            assert "run the same 'typed-raft restore' again" in refusal
        else:
            directory, words = copy, (*words[:-1], copy)
    elif step:
        assert step <= 4, "the mark comes first"
    assert (again := run(*words)).returncode == 0, again.stderr
    assert not step or not refusal_of(directory, port, ancestor=old.cluster)
    return killed.stderr


def interrupt_recover(old, directory, _, step):
    shutil.copytree(old.top / "a", directory)
    killed, (port,) = run("recover", directory, "--yes", kill_at=step), free_ports(1)
    has_begun = (directory / RECOVERING).exists() or IdentityFile(directory).identity().cluster != old.cluster
    if not has_begun or (refusal := refusal_of(directory, port, ancestor=old.cluster)):
        assert not has_begun or f"typed-raft recover {directory} --yes" in refusal
        assert (again := run("recover", directory, "--yes")).returncode == 0, again.stderr
        assert not refusal_of(directory, port, ancestor=old.cluster)
    return killed.stderr


def interrupt_start(old, directory, kind, step):
    port, other = free_ports(2)
    home = directory.with_suffix(".leader") if kind == "join" else directory
    options = {"join": ("--join", f"127.0.0.1:{other}"), "secure": ("--secure",)}.get(kind, ())
    shutil.copytree(old.top / "restored", home)
    with ExitStack() as stack:
        if kind == "join":
            stack.enter_context(started(home, other))
        with started(directory, port, *options, kill_at=step) as killed:
            output = killed.output
        assert not step or not refusal_of(directory, port, *options, ancestor=old.cluster)
    return output


INTERRUPTIONS = {
    **dict.fromkeys(("backup", "archive", "nodes"), interrupt_restore),
    "recover": interrupt_recover,
    **dict.fromkeys(("start", "secure", "join"), interrupt_start),
}


@pytest.mark.parametrize("kind", INTERRUPTIONS)
def test_killed_command_leaves_all_data_or_advice_that_works(old, tmp_path, kind):
    interrupt = INTERRUPTIONS[kind]
    steps = interrupt(old, tmp_path / "0", kind, 0).count(STEP)
    count = min(sized(35, sample=2), steps)
    for step in sorted({steps - number * steps // count for number in range(count)}):
        interrupt(old, tmp_path / str(step), kind, step)
    print(f"{kind}: {count} kills in {steps} steps")


@pytest.mark.parametrize("kind", ["backup", "archive"])
def test_restore_without_space_leaves_a_directory_that_start_refuses(old, tmp_path, kind):
    require_linux("prlimit")
    words, (port,) = ("restore", *old.sources[kind], tmp_path / "new"), free_ports(1)
    failed = run(*words, prefix=("prlimit", "--fsize=100000"))
    assert (failed.returncode, "Traceback" in failed.stderr) == (2, False), failed.stderr
    assert "is incomplete" in refusal_of(tmp_path / "new", port, "--secure", ancestor=None)
    assert run(*words).returncode == 0


def test_recovery_without_space_keeps_the_data_and_can_be_repeated(old, tmp_path, monkeypatch, capsys):
    def fail(*_):
        raise DiskFullError

    directory, (port,) = shutil.copytree(old.top / "a", tmp_path / "a"), free_ports(1)
    monkeypatch.setattr(RepairableStorage, "advance_snapshot", fail)
    assert recover.main([str(directory), "--yes"]) == 2
    assert "Its data is intact. Free some space" in capsys.readouterr().err
    assert "is incomplete" in refusal_of(directory, port, ancestor=None)
    assert run("recover", directory, "--yes").returncode == 0
    assert not refusal_of(directory, port, ancestor=old.cluster)


def restored(*words):
    return restore.main([*map(str, words)])


def test_missing_source_leaves_the_directory_as_it_was(tmp_path):
    (tmp_path / "empty").mkdir()
    (tmp_path / "interrupted" / RESTORING).mkdir(parents=True)
    (tmp_path / "by 1.0.0" / "restored" / "0000").mkdir(parents=True)
    before = files_in(tmp_path)
    for source in ([tmp_path / "missing"], [tmp_path / "empty"], ["--from", tmp_path / "empty"]):
        for name in (Path("new", "data"), "interrupted", "by 1.0.0"):
            assert (restored(*source, tmp_path / name), files_in(tmp_path)) == (2, before)


def test_other_data_does_not_replace_a_complete_restore(old, tmp_path, capsys):
    assert restored(*old.sources["backup"], tmp_path) == 0
    database = tmp_path / "restored" / "0000" / DATABASE
    before = database.read_bytes()
    assert restored(*old.sources["nodes"], tmp_path) == 2
    assert "already contains a restored backup" in capsys.readouterr().err
    assert ([each.name for each in tmp_path.iterdir()], database.read_bytes()) == (["restored"], before)


def test_second_restore_leaves_the_files_of_a_running_one(old, tmp_path, capsys):
    (tmp_path / RESTORING / "0000").mkdir(parents=True)
    with locked(tmp_path):
        assert restored(*old.sources["backup"], tmp_path) == 2
    assert "in use by another process" in capsys.readouterr().err
    assert (tmp_path / RESTORING / "0000").exists()


def test_restore_that_an_earlier_release_has_begun_is_refused_and_can_be_repeated(old, tmp_path):
    (tmp_path / "new" / "restored" / "0000").mkdir(parents=True)
    assert "is incomplete" in refusal_of(tmp_path / "new", *free_ports(1), ancestor=None)
    assert restored(*old.sources["backup"], tmp_path / "new") == 0


def test_other_folder_named_restored_is_neither_deleted_nor_taken_for_a_restore(old, tmp_path, capsys):
    shutil.copytree(old.top / "a", tmp_path / "restored")
    before = files_in(tmp_path)
    assert (restored(*old.sources["backup"], tmp_path), files_in(tmp_path)) == (2, before)
    assert "is not empty" in capsys.readouterr().err
    assert restored_fingerprint(tmp_path) == ""


@pytest.mark.parametrize("name", ["restored", "restored/0000", "restored/0000/monday.backup", "restored/0000/LOCK/a"])
def test_file_of_a_user_is_neither_deleted_nor_marked(old, tmp_path, name):
    (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
    (tmp_path / name).write_bytes(b"precious")
    before = files_in(tmp_path)
    assert (restored(*old.sources["backup"], tmp_path), files_in(tmp_path)) == (2, before)


def test_failed_restore_has_the_mark_of_earlier_releases_too_and_names_both(old, tmp_path):
    (tmp_path / "cut").write_bytes((old.top / "backup").read_bytes()[:-20])
    new = tmp_path / "new"
    assert restored(tmp_path / "cut", new) == 2
    assert not any((new / "restored" / "0000").iterdir())
    with pytest.raises(StorageError, match=re.escape(f"delete {new / RESTORING} and {new / 'restored' / '0000'}.")):
        restored_fingerprint(new)


def test_restore_needs_no_right_to_list_the_parent(old, tmp_path, monkeypatch):
    def open_unless_parent(path, *arguments, real=os.open, **options):
        if path == tmp_path:
            raise PermissionError
        return real(path, *arguments, **options)

    (tmp_path / "data").mkdir()
    monkeypatch.setattr(os, "open", open_unless_parent)
    assert restored(*old.sources["backup"], tmp_path / "data") == 0
