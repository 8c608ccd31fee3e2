"""The rotation of the CA in docs/cluster-reference.md, with every kind of long-running client."""

import asyncio
import shutil
import socket
import ssl
from collections.abc import Callable
from pathlib import Path

import pytest

import typed_raft
import typed_raft.asyncio
from tests.harness.counter import Counter
from tests.harness.manual import block, line
from tests.harness.nodes import until
from tests.procedures.machine import ARCHIVER, PROXY, TIMEOUT_S, Machine
from tests.procedures.site import Site, procedure, secure, systemd

PAGE = "cluster-reference.md"
WATCH = "typed-raft-watch"


def rotate(site: Site, folder: str, second_step: Callable[[Machine], str]) -> None:
    site.app.run(f"mkdir new; cd new\n{block('cluster.md', 'openssl req -x509')}")
    for node in site.nodes:
        for suffix in ("pem", "key"):
            shutil.copy(site.app.path(f"new/authority.{suffix}"), node.path(f"{folder}/new.{suffix}"))
    for step in (lambda _: line(PAGE, "cat new.pem >>"), second_step, lambda _: line(PAGE, "cp new.pem authority")):
        logged = {node: len(node.log()) for node in site.nodes}
        for node in site.nodes:
            node.run(f"cd {folder}; {step(node)}")
        for trusted in (site.authority, site.app.path("/etc/ssl/typed-raft.pem")):
            shutil.copyfile(site.db1.path(f"{folder}/authority.pem"), trusted)
        for node in site.nodes:
            node.wait_for_log("Reloaded", after=logged[node])
        site.wait()


def ping(node: Machine, authority: Path, credentials: Path | None = None) -> bytes:
    context = ssl.create_default_context(cafile=authority)
    if credentials:
        context.load_cert_chain(credentials / "node.pem", credentials / "node.key")
    with context.wrap_socket(socket.create_connection((node.name, 7001), TIMEOUT_S), server_hostname=node.name) as tls:
        tls.sendall(b"PING\r\n")
        return tls.recv(100)


def check_rotation(site: Site, folder: str, second_step: Callable[[Machine], str]) -> None:
    old = shutil.copytree(site.db1.path(folder), site.app.path("old"))
    load = [Counter(site.proxy, f"load:{number}") for number in range(3)]
    site.app.run("typed-raft watch db1:7001 watched --initial")
    options = {"ssl": True, "ssl_ca_certs": str(site.authority), "password": site.password}
    loop = asyncio.new_event_loop()
    store, awaited = typed_raft.connect("db1:7001", **options), typed_raft.asyncio.connect("db1:7001", **options)
    assert (store.incr("watched"), loop.run_until_complete(awaited.incr("watched"))) == (1, 2)
    site.app.wait_for_log("watched", WATCH)

    rotate(site, folder, second_step)

    for node in site.nodes:
        assert ping(node, site.authority, node.path(folder)).startswith(b"-NOAUTH")
        with pytest.raises(ssl.SSLCertVerificationError):
            ping(node, old / "authority.pem")
        with pytest.raises((ssl.SSLError, ConnectionError)):
            ping(node, site.authority, old)
    site.check_afterwards()
    assert (store.incr("watched"), loop.run_until_complete(awaited.incr("watched"))) == (3, 4)
    store.set("watched", "rotated")
    site.app.wait_for_log("rotated", WATCH)
    for each in load:
        each.check()
    print(f"{sum(each.value for each in load)} writes of further clients, and no error.")
    store.close()
    check_clients_refuse(site, old)


def check_clients_refuse(site: Site, old: Path) -> None:
    """Put a server with an old certificate in place of the nodes. Each running client must reject it."""
    logged = {service: len(site.app.log(service)) for service in (PROXY, ARCHIVER)}
    for node in site.nodes:
        node.run("systemctl kill typed-raft")
        node.run(f"openssl s_server -www -accept 7001 -cert {old}/node.pem -key {old}/node.key > util.log 2>&1 &")
    for service, length in logged.items():
        site.app.wait_for_log("was rejected" if service == PROXY else "not issued by the CA", service, after=length)
        site.app.run(f"systemctl kill {service}")

    def rejections() -> int:
        return sum(node.path("util.log").read_text().count(" alert ") for node in site.nodes)

    before = rejections()  # `watch` logs only the first cause of a stall, and is the only client left
    until(lambda: rejections() > before + 3, "`watch` has not rejected the certificate", TIMEOUT_S)


@procedure(secure, checks_itself=True)
def test_rotating_the_ca_of_a_secure_cluster(site: Site) -> None:
    check_rotation(site, "data/secure", lambda _: line(PAGE, "cp new.key"))


@procedure(systemd, checks_itself=True)
def test_rotating_your_own_ca_and_renewing_the_certificates(site: Site) -> None:
    check_rotation(site, "/etc/typed-raft", lambda node: f"cp {site.app.home}/new/{node.name}/node.* .")
