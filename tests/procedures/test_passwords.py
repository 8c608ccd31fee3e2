"""The procedures for users and passwords in docs/cluster.md."""

import time
from contextlib import closing

import pytest
import redis

from kvstore.commands.admin.acl_users import password_hash
from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from tests.harness.counter import Counter
from tests.harness.manual import block, line
from tests.harness.nodes import Endpoint, until
from tests.procedures.machine import ARCHIVER, PROXY, TIMEOUT_S, Machine
from tests.procedures.site import Site, procedure, secure, systemd
from typed_raft.admin.backup_request import request_backup
from typed_raft.admin.node_client import Access, AccessError, NodeClient

PAGE, SHIPPED = "cluster.md", "/etc/typed-raft"
HELPERS = "typed-raft proxy 127.0.0.1:7001 {0}; typed-raft archive 127.0.0.1:7001 archive {0}"


def administer(site: Site, command: str) -> None:
    """Run a `redis-cli` command of the page, with the connection options from its first section."""
    command = command.replace("redis-cli", "redis-cli -h db1 --tls --cacert authority.pem")
    assert site.app.run(f"REDISCLI_AUTH={site.password} {command}").strip() == "OK"


def distribute(site: Site, password: str, folder: str) -> None:
    site.app.path("password").write_text(password)
    for machine, place in (*((each, folder) for each in site.nodes), (site.app, SHIPPED)):
        machine.run(f"cd {place}; echo {password} > new; {line(PAGE, 'cp new password')}")
    site.password = password


def wait_for_differing_files(site: Site, count: int) -> None:
    def is_reached() -> bool:
        time.sleep(0.5)
        return [each.kind for each in site.wait().health.problems].count("password_differs") == count

    until(is_reached, f"status does not name {count} differing files", TIMEOUT_S)


def check_refused(site: Site, password: str) -> None:
    access = Access(password=password, authority=site.authority)
    for node in site.nodes:
        address = HostPort.parse(node.address)
        with pytest.raises(AccessError, match="rejected the login"), closing(NodeClient(address, access)):
            pass
        with pytest.raises(ClusterError, match="invalid user name or password"), request_backup(address, access):
            pass
    with pytest.raises(redis.AuthenticationError):
        Endpoint(port=6379, access={"password": password}).connect()
    shown = site.app.run("typed-raft status db1:7001 --json") + "".join(each.log() for each in site.nodes)
    assert not any(each in shown or password_hash(each) in shown for each in (password, site.password))


def rotate(site: Site, folder: str) -> None:
    old, logged = site.password, len(site.app.log(ARCHIVER))
    create, add, _, remove = block(PAGE, "cp new password").splitlines()
    site.app.run(create)
    administer(site, add)
    site.client.check()
    distribute(site, site.app.path("new").read_text().strip(), folder)
    site.client.check()
    administer(site, remove)
    check_refused(site, old)
    wait_for_differing_files(site, 0)
    site.wait_for_archive()
    assert "password" not in site.app.log(ARCHIVER)[logged:]


@procedure(systemd, checks_itself=True)
def test_creating_users_and_rotating_the_password(site: Site) -> None:
    with site.client.paused():
        site.app.run(f"systemctl stop {PROXY}")
        logged = len(site.app.log(PROXY))
        site.app.run("typed-raft proxy db1:7001,db2:7001,db3:7001")  # with the password file, unlike the unit
        site.app.wait_for_log("serves clients", PROXY, after=logged)
    for user in ("reader", "app"):
        administer(site, line(PAGE, f"ACL SETUSER {user}"))
    old = site.password
    rotate(site, SHIPPED)
    site.check_afterwards()
    check_refused(site, old)
    assert "own login" not in site.app.log(PROXY)


@procedure(secure)
def test_replacing_the_files_rotating_and_resetting_a_lost_password(site: Site) -> None:
    first, folder = site.password, "data/secure"
    site.db3.run(f"echo second-secret > {folder}/password")
    wait_for_differing_files(site, 1)
    with site.client.paused():
        distribute(site, "second-secret", folder)
        site.db1.wait_for_log("Most voters now have another password")
    check_refused(site, first)
    site.wait_for_archive()
    rotate(site, folder)
    with site.client.paused():
        follower = site.db2 if site.leader() is site.db1 else site.db1
        administer(site, "redis-cli -p 7001 ACL SETUSER default resetpass '>lost-secret' off -@all")
        follower.run(f"echo fresh-secret > new; {line(PAGE, 'reset-password')}")
        distribute(site, "fresh-secret", folder)
    check_refused(site, "lost-secret")


def on_loopback(site: Site) -> None:
    """Start the tutorial's three nodes, which have no password, with a proxy and an archiver."""
    site.nodes = [Machine(site.app.root.with_name(f"terminal{number}")) for number in (1, 2, 3)]
    for number, node in enumerate(site.nodes, 1):
        node.run(line("tutorial-store.md", f"typed-raft start data{number}"))
        node.run(f"typed-raft status --wait 127.0.0.1:700{number}")
    site.app.run(HELPERS.format(""))
    site.app.wait_for_log("serves clients", PROXY)


@procedure(on_loopback, checks_itself=True)
def test_giving_a_running_cluster_its_first_password(site: Site) -> None:
    app = site.app
    app.run(block(PAGE, "umask"))
    password = app.path("password").read_text().strip()
    with pytest.raises(redis.RedisError, match="without any password"):
        redis.Redis(password=password, protocol=2).ping()
    url = line(PAGE, "redis://default").replace("PASSWORD", password)
    kept = [redis.Redis.from_url(url, protocol=protocol, socket_timeout=TIMEOUT_S) for protocol in (2, 3)]
    app.run(f"systemctl stop {PROXY}; systemctl stop {ARCHIVER}")
    logged = {each: len(app.log(each)) for each in (PROXY, ARCHIVER)}
    app.run(HELPERS.format("--password-file password"))
    app.wait_for_log("serves clients", PROXY, after=logged[PROXY])
    app.wait_for_log("Archiving cluster", ARCHIVER, after=logged[ARCHIVER])
    assert all(each.ping() for each in kept)
    client = Counter(lambda: Endpoint(port=6379, access={"username": "default", "password": password}))
    client.check()

    app.run(block(PAGE, 'default ">$(cat password)"'))
    for node in site.nodes:
        node.run("systemctl kill typed-raft")
        client.check()
        node.run("systemctl start typed-raft")
        app.run(line(PAGE, "status --wait 127.0.0.1"))
    assert all(each.get("counter") for each in kept)
    for port in (6379, 7001, 7002, 7003):
        with pytest.raises(redis.AuthenticationError):
            redis.Redis(port=port, protocol=2).get("counter")
    with client.paused():
        app.run(f"systemctl stop {ARCHIVER}")
        assert f'"{client.value}"' in app.run("typed-raft export archive - --format jsonl --match counter")
    assert "own login" not in app.log(PROXY)
