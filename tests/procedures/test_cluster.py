"""The procedures of docs/cluster.md."""

import shutil

from tests.harness.manual import block, line
from tests.harness.nodes import until
from tests.procedures.machine import TIMEOUT_S, Machine
from tests.procedures.site import Site, own_ca, procedure, secure, systemd

PAGE = "cluster.md"


def change(site: Site, verb: str, node: Machine) -> None:
    command = line(PAGE, f"typed-raft {verb} ADDRESS")
    site.app.run(command.replace("ADDRESS", "db1:7001,db2:7001").replace("NODE", node.address))


def recover(node: Machine, directory: str) -> None:
    preview, command = block(PAGE, "recover data").replace(" data", f" {directory}").splitlines()
    node.run("systemctl stop typed-raft")
    assert "Nothing was changed" in node.run(preview, code=1)
    node.run(command)


@procedure(own_ca)
def test_adding_promoting_removing_replacing_and_preferring_a_node(site: Site) -> None:
    new = site.db4
    site.install_credentials(new)
    new.run(block(PAGE, "--join db1:7001\n").replace("--join", "--learner --join"))
    change(site, "promote", new)
    new.run(line(PAGE, "--wait db4"))
    change(site, "transfer", new)
    change(site, "remove", new)
    until(lambda: not new.is_running(), "the removed node runs", TIMEOUT_S)
    site.wait()

    site.db3.run("systemctl kill typed-raft")
    new.run("rm -r data")
    new.run(block(PAGE, "--replace db3").replace("--join", f"{line(PAGE, '--leader-priority')} --join"))
    assert site.db3.address not in site.app.run(line(PAGE, "members ADDRESS").replace("ADDRESS", new.address))
    site.nodes[2] = new
    site.db3.run("systemctl start typed-raft")
    until(lambda: not site.db3.is_running(), "the replaced node runs", TIMEOUT_S)
    until(lambda: site.leader() is new, "the preferred node does not lead", TIMEOUT_S)


@procedure(secure)
def test_restarting_replacing_and_recovering_with_invitations(site: Site) -> None:
    assert "OK\n" in site.db1.run(block(PAGE, "set greeting hello"))
    site.db1.run("systemctl stop typed-raft; typed-raft start data")
    site.wait()
    site.db3.run("systemctl kill typed-raft; rm -r data")
    site.invite(site.db3, "--replace 0003")
    with site.new_cluster():
        for node in site.nodes[1:]:
            node.run("systemctl kill typed-raft; rm -r data")
        recover(site.db1, "data")
        site.db1.run("typed-raft start data; typed-raft status --wait")
        for node in site.nodes[1:]:
            site.invite(node)


@procedure(systemd)
def test_recovering_and_moving_a_node_of_the_shipped_unit(site: Site) -> None:
    data = "/var/lib/typed-raft"
    with site.new_cluster():
        for node in site.nodes[1:]:
            node.run(f"systemctl kill typed-raft; rm -r {data}")
        recover(site.db1, data)
        for node in site.nodes:
            node.run(f"systemctl start typed-raft; typed-raft status --wait {node.address} --tls /etc/typed-raft")

    site.db3.run("systemctl stop typed-raft")
    shutil.move(site.db3.path(data), site.db4.path(data))
    site.install_node(site.db4)
    site.nodes[2] = site.db4


@procedure(secure)
def test_moving_all_nodes_at_once(site: Site) -> None:
    with site.client.paused():
        site.wait_for_archive()
        site.app.run("systemctl stop typed-raft-proxy; systemctl stop typed-raft-archive")
        for node in site.nodes:
            node.run("systemctl stop typed-raft")
            node.address = f"{node.name}:7002"
        for number, node in enumerate(site.nodes):
            node.run(f"typed-raft start data --address {node.address} --join {site.nodes[number - 1].address}")
        logged = len(site.app.log("typed-raft-proxy"))
        site.app.run("sed -i s/:7001/:7002/g /etc/typed-raft/proxy.toml /etc/typed-raft/archive.toml")
        site.app.run("systemctl enable --now typed-raft-proxy; systemctl enable --now typed-raft-archive")
        site.app.run("typed-raft status --wait db1:7002")
        site.app.wait_for_log("serves clients", "typed-raft-proxy", after=logged)
