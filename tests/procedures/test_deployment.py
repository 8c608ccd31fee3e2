"""The procedures for systemd in deploy/README.md, and the rolling upgrade of docs/upgrading.md."""

import re
import shutil

from tests.harness.manual import block, line
from tests.procedures.machine import ARCHIVER, NODE, PROXY, Machine
from tests.procedures.site import Site, procedure, systemd

PAGE = "../deploy/README.md"


@procedure(systemd)
def test_upgrade_and_two_replacements_in_a_row(site: Site) -> None:
    services = [*((node, NODE) for node in site.nodes), (site.app, PROXY), (site.app, ARCHIVER)]
    machines = [*site.nodes, site.app]
    nodes = [(node, block(PAGE, "systemctl restart typed-raft &&")) for node in site.nodes]
    clients = [(machine, block(PAGE, "try-restart")) for machine in machines]

    def restart(steps: list[tuple[Machine, str]]) -> set[str]:
        with site.client.paused():  # without systemd's socket, a restarting proxy refuses it
            for machine, commands in steps:
                logged = len(site.app.log(PROXY))
                machine.run(commands)
                if machine is site.app:
                    machine.wait_for_log("serves clients", PROXY, after=logged)
        return {machine.environment_of(service).name for machine, service in services}

    (old,) = restart([])
    install = re.sub(r"new=\S+", "new=/opt/typed-raft-next", block(PAGE, "$new/bin/pip install"))
    site.db1.run(install.replace("$new/bin/pip install .", "false"), code=1)
    targets = {machine: machine.run(install).strip() for machine in machines}
    assert all(old in each for each in targets.values()), "a failed installation moves no link"
    for node, commands in nodes:
        node.run(commands)
    assert restart(clients) == {"typed-raft-next"}
    for machine, target in targets.items():
        machine.run(line(PAGE, "ln -sf /opt/typed-raft/").replace("/opt/typed-raft/bin/typed-raft", target))
    restart(clients)
    for node, commands in nodes:
        node.run(commands)
    assert restart([]) == {old}
    assert not any(node.is_running(PROXY) for node in site.nodes)

    site.db3.run(line(PAGE, "typed-raft upgrade db1"))
    before = {each.node for each in site.wait().nodes}
    for node in (site.db2, site.db1):
        node.run("systemctl stop typed-raft")  # as after a quarantine
        node.run(line(PAGE, "cp -a /var/lib/typed-raft"))
        node.run(block(PAGE, "systemctl stop typed-raft && rm"))
        assert node.path("quarantined/node.json").exists()
    assert len(before & {each.node for each in site.wait().nodes}) == 1


@procedure(systemd)
def test_backup_and_restore(site: Site) -> None:
    steps = block(PAGE, "runuser -u typed-raft -- typed-raft restore").splitlines()
    with site.client.paused():
        site.db1.run(block(PAGE, "typed-raft backup db2"))
        saved = site.client.value
    site.client.check()
    with site.new_cluster():
        site.app.run(line(PAGE, f"systemctl stop {ARCHIVER}"))
        for node in site.nodes[1:]:
            shutil.copy(site.db1.path("monday.backup"), node.home)
        for step in steps:
            for node in site.nodes:
                node.run(step)
        site.client.value = saved
