"""Nodes, commands, the proxy and the clients judge a certificate alike."""

import asyncio
import re
import shutil
import socket
import socketserver
import ssl
import subprocess
import threading
from contextlib import closing, suppress
from pathlib import Path

import pytest

import typed_raft
import typed_raft.asyncio
from protocol.net.tls import tls_from
from tests.harness.manual import block
from tests.harness.nodes import Endpoint, Nodes, free_ports, until
from tests.harness.proxy import Proxy
from tests.server.certificates import DAY, Authority
from typed_raft.command import main
from typed_raft.launcher.process import NodeProcess
from util.installation import child_environment

pytestmark = pytest.mark.processes

PLAIN_OPENSSL = """
new="openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
$new -x509 -subj /CN=ca -keyout ca.key -out authority.pem
$new -subj /CN=db1 -keyout node.key -out node.csr
echo subjectAltName=IP:127.0.0.1 > names
openssl x509 -req -in node.csr -CA authority.pem -CAkey ca.key -CAcreateserial -extfile names -out node.pem
"""

WITH_INTERMEDIATE = """
new="openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
sign="openssl x509 -req -CAcreateserial -extfile extensions"
$new -x509 -subj /CN=root -addext keyUsage=keyCertSign -keyout root.key -out authority.pem
printf 'basicConstraints=critical,CA:true\\nkeyUsage=keyCertSign\\n' > extensions
$new -subj /CN=issuer -keyout issuer.key | $sign -CA authority.pem -CAkey root.key -out issuer.pem
echo subjectAltName=IP:127.0.0.1 > extensions
$new -subj /CN=db1 -keyout node.key | $sign -CA issuer.pem -CAkey issuer.key | cat - issuer.pem > node.pem
"""


def run(commands: str, folder: Path) -> None:
    if shutil.which("openssl") is None:
        pytest.skip("needs openssl")
    subprocess.run(("sh", "-ec", commands), cwd=folder, check=True, capture_output=True)


def node_with(recipe: str, folder: Path, trusted: str) -> Nodes:
    run(recipe, folder)
    unchecked = {"ssl_cert_reqs": "none", "ssl_check_hostname": False}  # for the plain redis-py of the harness
    access = {"ssl": True, "ssl_ca_certs": str(folder / trusted), **unchecked}
    return Nodes(folder / "nodes", [Endpoint(port=free_ports(1)[0], options=("--tls", str(folder)), access=access)])


@pytest.fixture(scope="module")
def nodes(tmp_path_factory):
    """A node whose CA has no key usage, which Python's default context refuses."""
    with node_with(PLAIN_OPENSSL, tmp_path_factory.mktemp("plain"), "authority.pem") as up:
        yield up


def ping_with_threads(address: str, authority: str) -> object:
    with typed_raft.connect(address, ssl=True, ssl_ca_certs=authority) as store:
        return store.ping()


def ping_with_asyncio(address: str, authority: str) -> object:
    async def ping() -> object:
        async with typed_raft.asyncio.connect(address, ssl=True, ssl_ca_certs=authority) as store:
            return await store.ping()

    return asyncio.run(ping())


def commands(address: str, authority: str, nodes: Nodes, folder: Path) -> list[list[str]]:
    target = nodes.all[0].name, "--tls", nodes.all[0].endpoint.access["ssl_ca_certs"]
    return [
        ["status", address, "--tls", authority],
        ["backup", address, str(folder / "backup"), "--tls", authority],
        ["import", f"rediss://{address}", *target, "--source-tls", authority, "--dry-run"],
    ]


def test_every_part_accepts_the_ca_of_a_plain_openssl_req(nodes, tmp_path):
    check_accepted(nodes, tmp_path)


def test_clients_may_trust_only_an_intermediate_ca(tmp_path):
    with node_with(WITH_INTERMEDIATE, tmp_path, "issuer.pem") as nodes:
        check_accepted(nodes, tmp_path)


def check_accepted(nodes: Nodes, tmp_path: Path) -> None:
    address, authority = nodes.all[0].name, nodes.all[0].endpoint.access["ssl_ca_certs"]
    assert [main(each) for each in commands(address, authority, nodes, tmp_path)] == [0, 0, 0]
    assert ping_with_threads(address, authority)
    assert ping_with_asyncio(address, authority)
    with Proxy(nodes) as proxy, Endpoint(port=proxy.port).connect() as client:
        assert client.set("through", "proxy")


class Impostor(socketserver.ThreadingTCPServer):
    """A server that presents any certificate, and keeps what clients send after the handshake."""

    def __init__(self, files: Path) -> None:
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self.received = b""
        self._context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self._context.load_cert_chain(files / "node.pem", files / "node.key")

    def finish_request(self, request, client_address) -> None:
        with suppress(OSError), self._context.wrap_socket(request, server_side=True) as stream:
            self.received += stream.recv(100)


@pytest.fixture(params=["expired", "other CA", "other name"])
def impostor(request, tmp_path, monkeypatch):
    """A server with a bad certificate, a node's files from the right CA, and the words for the fault."""
    ours, other, names = Authority("ours"), Authority("other"), ("localhost",)
    files, reason = {
        "expired": lambda: (ours.directory(tmp_path / "bad", 2 * DAY, -DAY, names), "expired"),
        "other CA": lambda: (other.directory(tmp_path / "bad", names=names), "not issued by|local issuer"),
        "other name": lambda: (ours.directory(tmp_path / "bad", names=("db9",)), "not match|mismatch"),
    }[request.param]()
    monkeypatch.setenv("SSL_CERT_FILE", str(files / "authority.pem"))  # that the system trusts a CA does not count
    with Impostor(files) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        yield server.server_address[1], ours.directory(tmp_path / "good", names=names), reason
        server.shutdown()
    assert server.received == b""


def test_every_part_refuses_a_bad_certificate(impostor, nodes, tmp_path, capfd):
    port, good, reason = impostor
    address, authority = f"localhost:{port}", str(good / "authority.pem")
    for command in commands(address, authority, nodes, tmp_path):
        assert main(command) == 2
        assert re.search(reason, capfd.readouterr().err), command
    for ping in (ping_with_threads, ping_with_asyncio):
        with pytest.raises(typed_raft.UnavailableError, match=reason):
            ping(address, authority)
    with closing(NodeProcess(tmp_path / "proxy")) as proxy:
        listen = f"127.0.0.1:{free_ports(1)[0]}"
        proxy.spawn((*proxy.program, "proxy", address, "--tls", authority, "--listen", listen), child_environment())
        until(lambda: re.search(reason, proxy.output), "the proxy has not refused it")
    if "match" not in reason:  # a peer is known by its data directory, at any address
        with socket.create_connection(("127.0.0.1", port)) as stream, pytest.raises(ssl.SSLCertVerificationError):
            tls_from(good).dial(stream)


@pytest.mark.parametrize(
    ("page", "part", "files"),
    [
        ("cluster.md", "openssl req -x509", "authority.pem db1/node.pem"),
        ("../deploy/README.md", 'new="openssl', "ca.crt tls.crt"),
    ],
)
def test_certificates_of_the_manual_pass_the_strict_check_of_other_clients(tmp_path, page, part, files):
    """OpenSSL 1.1.1 adds the authority key identifier only if it is asked to."""
    run(
        f"{block(page, part)}\ngrep -q authorityKeyIdentifier names\nopenssl verify -x509_strict -CAfile {files}",
        tmp_path,
    )
