"""The procedures for systemd in deploy/README.md, and the rolling upgrade of docs/upgrading.md."""

import shutil

from tests.harness.manual import block, line
from tests.procedures.site import Site, procedure, systemd

PAGE = "../deploy/README.md"


@procedure(systemd)
def test_upgrade_and_two_replacements_in_a_row(site: Site) -> None:
    upgrade = block(PAGE, "$new/bin/pip install")
    site.db1.run(upgrade.replace("$new/bin/pip install .", "false"), code=1)
    assert site.db1.is_running(), "a failed installation stops nothing"
    for node in site.nodes:
        node.run(upgrade)
        assert node.path("/opt/typed-raft").is_symlink()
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
    backup, *steps = filter(None, block(PAGE, "runuser -u typed-raft -- typed-raft restore").splitlines())
    with site.client.paused():
        site.db1.run(backup)
        saved = site.client.value
    site.client.check()
    with site.new_cluster():
        for node in site.nodes[1:]:
            shutil.copy(site.db1.path("monday.backup"), node.home)
        for step in steps:
            for node in site.nodes:
                node.run(step)
        site.client.value = saved
