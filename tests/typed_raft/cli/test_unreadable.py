"""A command that cannot read a part of its input names the permission, changes nothing, and works once it can."""

import argparse
import shlex
import shutil
import signal
import time
from contextlib import closing, contextmanager
from pathlib import Path

import pytest

from server.backup.restore import restored_fingerprint
from storage import StorageError
from tests.harness.archiver import ArchiverProcess
from tests.harness.nodes import Endpoint, Node, Nodes, until
from tests.permissions import unreadable
from typed_raft.cli.restore import add_until, check_until
from typed_raft.command import main

pytestmark = pytest.mark.processes

CLOSED, UNLISTABLE, ONLY_LISTABLE = 0o000, 0o300, 0o600


@pytest.fixture(scope="module")
def originals(tmp_path_factory):
    """A folder with a killed node's directory, its archive, its backup, and a restore of that; and the node's port."""
    folder = tmp_path_factory.mktemp("originals")
    with Nodes(tmp_path_factory.mktemp("source"), size=1, options=("--trail", "full")) as nodes:
        (node,) = nodes.all
        with node.endpoint.connect() as client, closing(ArchiverProcess(folder / "archive", node.name)) as archiver:
            archiver.start()
            archiver.wait_until_complete(0)
            client.set("order", "paid")
            archiver.wait_until_complete(int(time.time() * 1000))
        (folder / "backups").mkdir()
        assert main(["backup", node.name, str(folder / "backups/monday")]) == 0
        assert main(["restore", str(folder / "backups/monday"), str(folder / "restored")]) == 0
        node.stop()
        shutil.copytree(node.directory / "trail", folder / "trail")
        node.restart()
        node.signal(signal.SIGKILL)
        node.wait()
        shutil.copytree(node.directory, folder / "data")
    (folder / "password").write_text("secret")
    return folder, node.endpoint.port


@pytest.fixture
def port(originals, tmp_path, monkeypatch) -> int:
    """The port of the node in `data`. The working directory is a copy of the originals."""
    shutil.copytree(originals[0], tmp_path / "copy")
    monkeypatch.chdir(tmp_path / "copy")
    return originals[1]


def contents(beside: str) -> dict[Path, bytes]:
    """Return the files that hold data, outside the folder `beside`."""
    kept = (each for each in Path().rglob("*") if not each.name.endswith(("LOCK", "-shm", ".log")))
    return {each: each.read_bytes() for each in kept if each.is_file() and each.parts[0] != beside}


@contextmanager
def without_changes(part: str, mode: int, beside: str = ""):
    before = contents(beside)
    with unreadable(next(Path().glob(part)), mode):
        yield
    assert contents(beside) == before


def check_refusal(command: str, part: str, mode: int, capfd, code: int = 2) -> None:
    capfd.readouterr()
    with without_changes(part, mode):
        assert main(shlex.split(command)) == code
    assert "permission denied" in "".join(capfd.readouterr()).lower()


@pytest.mark.parametrize(
    ("part", "mode"),
    [
        ("restored/restored", CLOSED),
        ("restored/restored/0000", UNLISTABLE),
        ("restored/restored/0000/raft.sqlite", CLOSED),
        ("data", UNLISTABLE),
        ("data/node.json", CLOSED),
        ("data/0001", ONLY_LISTABLE),
        ("data/0001/raft.sqlite-wal", CLOSED),
        ("data/0001/archivers.json", CLOSED),
        ("data/0001/CLOCK", CLOSED),
    ],
)
def test_start(port, part, mode):
    with closing(Node(Path(part.partition("/")[0]).absolute(), Endpoint(port=port))) as node:
        with without_changes(part, mode):
            node.start()
            until(lambda: not node.is_running, "the node runs")
        assert node.exit_code == 2
        assert "permission denied" in node.output.lower()
        node.restart()
        with node.endpoint.connect() as client:
            assert client.get("order") == "paid"


@pytest.mark.usefixtures("port")
@pytest.mark.parametrize(
    ("command", "part", "mode"),
    [
        ("recover data --yes", "data", CLOSED),
        ("recover data --yes", "data/0001", UNLISTABLE),
        ("restore --from data new", "data/0001", UNLISTABLE),
        ("restore --from data new", "data/node.json", CLOSED),
        ("restore --from data new", "data/0001/raft.sqlite-wal", CLOSED),
        ("restore backups/monday new", "backups", CLOSED),
        ("restore backups/monday restored", "restored/restored", CLOSED),
        ("restore backups/monday restored", "restored/restored/0000/raft.sqlite", CLOSED),
        ("restore archive new", "archive", ONLY_LISTABLE),
        ("restore archive new", "archive/base-*", CLOSED),
        ("verify archive", "archive", UNLISTABLE),
        ("verify backups/monday", "backups", CLOSED),
        ("catalog archive", "archive", ONLY_LISTABLE),
        ("export archive keys.rdb", "archive/base-*", CLOSED),
        ("export backups/monday keys.rdb", "backups", CLOSED),
        ("audit log data", "data/0001", CLOSED),
        ("audit check data", "data/0001/raft.sqlite-wal", CLOSED),
        ("audit summary trail", "trail", ONLY_LISTABLE),
        ("audit timeline trail", "trail", UNLISTABLE),
        ("audit verify trail", "trail/0001.jsonl", CLOSED),
        ("audit state trail --at 100", "trail", CLOSED),
        ("audit diff trail --at 50 --to 100", "trail", CLOSED),
        ("audit extract trail --node 0001 --actor consensus", "trail", CLOSED),
        ("audit page trail", "trail", CLOSED),
    ],
)
def test_command_without_a_node(command, part, mode, capfd):
    check_refusal(command, part, mode, capfd)
    assert main(shlex.split(command)) == 0


@pytest.mark.usefixtures("port")
def test_restore_from_an_unreadable_source_keeps_a_node_from_starting_empty(capfd):
    check_refusal("restore backups/monday new", "backups", CLOSED, capfd)
    with pytest.raises(StorageError, match="is incomplete"):
        restored_fingerprint(Path("new"))


def test_archive_in_a_bucket_needs_no_access_to_the_working_directory(tmp_path, monkeypatch):
    """`runuser` and `sudo -u` stay in root's home."""
    add_until(parser := argparse.ArgumentParser())
    monkeypatch.chdir(tmp_path)
    with unreadable(tmp_path):
        check_until(parser, "s3://bucket/archive", parser.parse_args(["--until", "5"]).until)
        with pytest.raises(PermissionError):
            check_until(parser, "archive", parser.parse_args(["--until", "5"]).until)


@pytest.mark.usefixtures("port")
def test_unreadable_segment_is_named_and_never_gives_an_older_state(capfd):
    for segment in Path("archive").glob("log-*"):
        for command in ("verify archive", "catalog archive"):
            check_refusal(command, str(segment), CLOSED, capfd, code=1)
        with unreadable(segment):
            code = main(["export", "archive", "-", "--format", "jsonl"])
        exported, errors = capfd.readouterr()
        assert f"{segment}: permission denied" in errors
        assert (code, "paid" in exported) in {(2, False), (0, True)}


@pytest.mark.usefixtures("port")
def test_audit_does_not_take_an_older_run_for_an_unreadable_one(capfd):
    for name in ("first", "second"):
        shutil.copytree("trail", f"runs/{name}")
    check_refusal("audit summary", "runs/second", CLOSED, capfd)
    assert main(["audit", "summary"]) == 0


@pytest.mark.usefixtures("port")
@pytest.mark.parametrize(
    "command",
    ["simulate scenarios --virtual", "shrink scenarios/none.json", "grade --submissions scenarios --out marks"],
)
def test_course_command_does_not_take_a_closed_folder_for_an_empty_one(command, capfd):
    Path("scenarios").mkdir()
    check_refusal(command, "scenarios", CLOSED, capfd)


def test_commands_with_a_running_node(port, capfd):
    with closing(Node(Path("data").absolute(), Endpoint(port=port), ("--trail", "off"))) as node:
        node.restart()
        for command, part in (
            (f"import archive {node.name} --replace", "archive"),
            (f"import backups/monday {node.name} --replace", "backups"),
            (f"backup {node.name} backups/tuesday", "backups"),
            (f"archive {node.name} archive", "archive"),
            ("reset-password data password", "password"),
        ):
            with without_changes(part, CLOSED, beside="data"):
                assert main(shlex.split(command)) == 2, command
            assert "permission denied" in "".join(capfd.readouterr()).lower(), command
            if command.startswith("archive"):
                with closing(ArchiverProcess(Path("archive").absolute(), node.name)) as archiver:
                    archiver.start()
                    archiver.wait_until_complete(int(time.time() * 1000))
            else:
                assert main(shlex.split(command)) == 0, command


def test_archiver_names_an_unreadable_file_keeps_it_and_takes_a_new_base_backup(port):
    """To stop would leave the new writes without a backup."""
    (base,) = Path("archive").glob("base-*")
    with (
        closing(Node(Path("data").absolute(), Endpoint(port=port))) as node,
        closing(ArchiverProcess(Path("archive").absolute(), node.name)) as archiver,
    ):
        node.restart()
        with unreadable(base):
            archiver.start()
            archiver.wait_until_complete(int(time.time() * 1000))
        assert f"{base}: permission denied" in archiver.output
    assert main(["verify", "archive"]) == 0
