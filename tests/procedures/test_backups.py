"""The procedures of docs/backups.md, and the runbook's rescue of deleted directories."""

import re
import shutil
from datetime import UTC, datetime

from tests.harness.manual import block, line
from tests.procedures.machine import ARCHIVER
from tests.procedures.site import Site, own_ca, procedure, systemd

PAGE = "backups.md"


def command(site: Site, *words: str):
    """Run a command in database 1, which the writing client does not use."""
    with site.proxy().connect(timeout_s=120) as client:
        client.select(1)
        return client.execute_command(*words)


def at(text: str, until: str) -> str:
    return re.sub(r"--until \S+", f"--until {until}", text)


@procedure(own_ca)
def test_archiving_undoing_mistakes_and_restoring_a_moment(site: Site) -> None:
    app, site.archive = site.app, "/backups/store"
    app.run(f"systemctl stop {ARCHIVER}\n{block(PAGE, '--base-every')}")
    command(site, "SET", "user:1", "Ada")
    app.run(block(PAGE, "typed-raft backup"))
    site.wait_for_archive()
    with site.client.paused():
        site.wait()
        moment, counted = datetime.now(UTC).isoformat(timespec="milliseconds"), site.client.value
        site.wait()
        command(site, "FLUSHALL")
        site.wait_for_archive()
        index = re.search(r"--until (\d+)", app.run(block(PAGE, "typed-raft verify")))[1]
        app.run(at(line(PAGE, "--until 90411"), index))
    assert command(site, "GETDEL", "user:1") == "Ada"
    app.run(line(PAGE, "import monday.backup"))
    assert command(site, "GETSET", "user:1", "wrong") == "Ada"
    assert "Ada" in app.run(at(line(PAGE, "typed-raft export"), moment))
    output = app.run(at(line(PAGE, "--until 90411"), moment) + " --match user:1")
    assert command(site, "GET", "user:1") == "Ada"
    site.wait_for_archive()
    app.run("typed-raft " + re.search(r"import /.* --revert .*", output)[0])
    assert command(site, "GET", "user:1") == "wrong"

    with site.new_cluster():
        app.run(f"systemctl stop {ARCHIVER}")
        for node in site.nodes:
            node.run("systemctl stop typed-raft; rm -r /var/lib/typed-raft")
            shutil.copytree(app.path(site.archive), node.path(site.archive))
            restore = line(PAGE, "restore /backups/store").replace("data1", "/var/lib/typed-raft")
            moment = re.search(r"entry (\d+)", node.run(at(restore, moment)))[1]
        for node in site.nodes:
            node.run("systemctl start typed-raft")
        site.wait()
        site.client.value = counted
    assert command(site, "GET", "user:1") == "Ada"


@procedure(systemd)
def test_rescuing_the_data_of_deleted_directories(site: Site) -> None:
    with site.new_cluster():
        for node in site.nodes:
            node.run("until rm -rf /var/lib/typed-raft/*; do :; done")  # the node may write a file meanwhile
        for node in site.nodes:
            node.wait_for_log("deleted")
        site.app.run(block(PAGE, "typed-raft backup"))
        for node in site.nodes:
            shutil.copy(site.app.path("monday.backup"), node.home)
            node.run("systemctl stop typed-raft; rm -rf /var/lib/typed-raft/*")
            node.run(line(PAGE, "restore monday.backup").replace("data1", "/var/lib/typed-raft"))
        for node in site.nodes:
            node.run("systemctl start typed-raft")
        site.wait()


@procedure(own_ca)
def test_restoring_three_nodes_from_a_backup(site: Site) -> None:
    command(site, "SET", "user:1", "Ada")
    with site.new_cluster():
        site.app.run(block(PAGE, "typed-raft backup"))
        command(site, "SET", "user:1", "later")
        for node in site.nodes:
            node.run("systemctl stop typed-raft; rm -r /var/lib/typed-raft")
            shutil.copy(site.app.path("monday.backup"), node.home)
            node.variables.clear()
        for node in site.nodes:
            node.run(block(PAGE, "--cluster db1").replace("--address db1", f"--address {node.name}"))
        assert "3 of 3 voters healthy" in site.db1.run(block(PAGE, "status --wait db1"))
    assert command(site, "GET", "user:1") == "Ada"
