"""With a password, a node that lacks it gets no data, whatever the cluster has been through."""

import shlex
import shutil
from contextlib import ExitStack, closing, suppress
from dataclasses import replace

import pytest
import redis

from messages.versions import NEWEST
from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from protocol.net.hello import BackupRequest, BootstrapRequest, JoinRequest
from protocol.net.tls import tls_from
from server.peers.dialer import RefusedError, ask
from server.peers.identity import identity_in
from server.peers.identity_file import IdentityFile
from tests.harness.archiver import ArchiverProcess
from tests.harness.nodes import Endpoint, Node, Nodes, free_ports, run_command, until
from tests.server.certificates import Authority
from tests.sizes import SOAK
from typed_raft.admin.node_client import Access, AccessError, NodeClient

pytestmark = pytest.mark.processes

CARD = "4111-1111-1111-1111"


def holds(directory, text) -> bool:
    return any(text.encode() in each.read_bytes() for each in directory.rglob("*") if each.is_file())


class Site:
    """Three nodes with one password file, and strangers that have everything else, such as a certificate of the CA."""

    def __init__(self, directory, *, has_tls, has_password=True) -> None:
        self.directory, self.file, self.access, self.tls, self.common = directory, directory / "password", {}, None, ()
        if has_tls:
            folder = Authority().directory(directory / "tls", names=("localhost",))
            self.tls, self.common = tls_from(folder), ("--tls", str(folder))
            self.access.update(ssl=True, ssl_ca_certs=str(folder / "authority.pem"))
        self.login = ("--password-file", str(self.file))
        if has_password:
            self.use("first ünd best")
        endpoints = [self.endpoint(port) for port in free_ports(3)]
        self.nodes = Nodes(directory, endpoints, (*self.common, *(self.login if has_password else ())))
        self.secrets = set()

    def endpoint(self, port) -> Endpoint:
        return Endpoint(port=port, host="localhost" if self.tls else "127.0.0.1", access=self.access)

    def use(self, password) -> None:
        self.file.write_text(password, encoding="utf-8")
        self.access["password"] = password

    def run(self, *arguments) -> str:
        return run_command(*arguments, *self.common, *self.login)

    def call(self, node, *command):
        def attempt():
            try:
                with node.endpoint.connect() as client:
                    return client.execute_command(*command)
            except redis.RedisError:
                return None

        return until(attempt, f"{node.name} does not execute {command[0]}")

    def stranger(self, endpoint) -> closing:
        shutil.rmtree(self.directory / "stranger", ignore_errors=True)
        return closing(Node(self.directory / "stranger", endpoint, self.common))

    def check_closed(self, member, down=None, old="wrong") -> None:
        """Try a join, a backup and an archive with an `old` password or none, and links in place of the node `down`."""
        assert self.call(member, "GET", "card") == CARD
        address = HostPort.parse(member.name)
        self.secrets.add(IdentityFile(member.directory).identity().secret)
        (self.directory / "old").write_text(old, encoding="utf-8")
        options = ("--password-file", str(self.directory / "old")) if old else ()
        with self.stranger(self.endpoint(*free_ports(1))) as joiner:
            joiner.start("--join", member.name, *options)
            assert (joiner.wait(), "a join needs a password" in joiner.output) == (2, True), joiner.output
            assert not holds(joiner.directory, CARD)
        with pytest.raises(ClusterError, match="invalid user name or password"):
            ask(address, BackupRequest(password=old, log=bool(old)), self.tls)
        public = ask(address, BootstrapRequest(disk="d", address="a:1", cluster=()), self.tls)
        again = JoinRequest(disk=public.members[0].disk, address="a:1", knows=NEWEST)
        assert public.secret == ""
        with suppress(RefusedError):
            assert getattr(ask(address, again, self.tls), "secret", "") == ""
        if down is not None:
            self._check_links(member, down, public)

    def _check_links(self, member, down, public) -> None:
        disk = next(each.disk for each in public.members if each.address == down.name)
        with self.stranger(down.endpoint) as impostor:
            IdentityFile(impostor.directory, disk).save(
                replace(identity_in(public, disk), secret="0" * 64), has_begun=False
            )
            impostor.start()
            for peer in (member, impostor):
                refusal = f"{peer.name} has not proved that it is a member"
                until(lambda refusal=refusal: refusal in impostor.output + member.output, "no link was refused")
            self.call(member, "SET", "copy", CARD)
            assert "Connected to node" not in impostor.output
            assert not holds(impostor.directory, CARD)

    def check_secrets_are_only_in_identity_files(self) -> None:
        assert "" not in self.secrets
        for path in (each for each in self.directory.rglob("*") if each.is_file()):
            if any(each.encode() in path.read_bytes() for each in self.secrets):
                assert path.name in ("node.json", "node.new"), path  # a kill can leave the file's next version
                assert path.stat().st_mode & 0o077 == 0, path


@pytest.mark.parametrize("has_tls", [True, False] if SOAK else [True], ids=lambda has: "own CA" if has else "loopback")
def test_cluster_stays_closed_through_password_changes_and_a_replacement_with_a_node_down(tmp_path, has_tls) -> None:
    site = Site(tmp_path, has_tls=has_tls)
    with site.nodes as nodes:
        first, second, third = nodes.all
        site.call(first, "SET", "card", CARD)
        third.kill()
        old = site.access["password"]
        site.call(first, "ACL", "SETUSER", "default", "resetpass", ">second")
        site.use("second")
        site.check_closed(second, third, old)

        (tmp_path / "new").write_text("third")
        run_command("reset-password", first.directory, tmp_path / "new")
        site.use("third")
        third.start()  # it has missed both changes
        assert site.call(third, "GET", "card") == CARD

        second.kill()
        shutil.rmtree(second.directory)
        new = nodes.add("--join", first.name, endpoint=second.endpoint)
        new.start("--trail", "full")
        assert new.wait() == 2
        new.start("--trail", "full", *new.output.rpartition("start with ")[2].strip(".\n").split())
        until(lambda: sorted(nodes.members(first))[2:] == ["0004"], "the lost node was not replaced")
        site.run("status", new.name, "--wait")  # the leader lists a removal before it is committed
        first.kill()
        site.check_closed(new, first, "second")
    site.check_secrets_are_only_in_identity_files()


@pytest.mark.parametrize("has_tls", [False, True] if SOAK else [False], ids=lambda has: "own CA" if has else "loopback")
def test_first_password_closes_a_running_cluster_and_recovered_and_restored_ones(tmp_path, has_tls) -> None:
    site = Site(tmp_path, has_tls=has_tls, has_password=False)
    with site.nodes as nodes:
        first, second, third = nodes.all
        site.call(first, "SET", "card", CARD)
        third.kill()
        site.use("first")
        second.stop()
        second.start(*site.login)
        site.check_closed(first, third, "")

        site.run("backup", first.name, tmp_path / "backup")
        with closing(ArchiverProcess(tmp_path / "archive", first.name, (*site.common, *site.login))) as archiver:
            archiver.start()
            archiver.wait_until_complete(0)
        first.kill()
        second.kill()

        run_command("recover", first.directory, "--yes")
        first.run(*site.common)
        site.check_closed(first, old="")
        joined = nodes.add("--join", first.name, *site.login, endpoint=site.endpoint(*free_ports(1)))
        joined.start()
        assert site.call(joined, "GET", "card") == CARD
        first.kill()
        joined.kill()

        for node in (first, second, third):
            shutil.rmtree(node.directory)
            advice = run_command("restore", tmp_path / ("backup" if node is first else "archive"), node.directory)
            assert "no password" not in advice
            command = advice.rpartition("typed-raft start ")[2].replace(
                "ADDRESS1,ADDRESS2,ADDRESS3", ",".join(nodes.addresses[:3])
            )
            directory, *options = shlex.split(command.replace("ADDRESS", node.name))
            assert directory == str(node.directory)
            assert options[-2:] == ["--password-file", "FILE"]
            if node is first:  # any process could take part in the bootstrap, and keep the secret
                node.run(*options[:-2], *site.common)
                assert (node.wait(), "data has a password" in node.output) == (2, True), node.output
            node.run(*options[:-2], *site.common, *site.login)
        assert site.call(third, "GET", "card") == CARD
        third.kill()
        site.check_closed(first, third, "")
        with pytest.raises(redis.AuthenticationError):
            replace(second.endpoint, access={**site.access, "password": None}).connect().get("card")
    assert len(site.secrets) == 3
    site.check_secrets_are_only_in_identity_files()


def test_node_needs_a_password_once_default_is_restricted_and_the_refusals_advice_works(tmp_path) -> None:
    site = Site(tmp_path, has_tls=False, has_password=False)
    with Nodes(tmp_path, [site.endpoint(*free_ports(1))], ()) as nodes:
        (first,) = nodes.all
        site.call(first, "SET", "card", CARD)
        site.call(first, "ACL", "SETUSER", "default", "resetkeys", "~public:*")

        def refusal() -> str:
            with site.stranger(site.endpoint(*free_ports(1))) as joiner:
                joiner.start("--join", first.name)
                assert (joiner.wait(), holds(joiner.directory, CARD)) == (2, False), joiner.output
                return joiner.output

        assert "set one with ACL SETUSER" in refusal()
        site.call(first, "ACL", "SETUSER", "ann", "on", ">secret", "~*", "&*", "+@all")
        text = refusal()
        assert "--password-file, and in that file the password of a user with all permissions" in text
        assert ("'default'" in text, "ann" in text.split()) == (False, False)
        with pytest.raises(ClusterError, match="give --user and --password-file of a user with all permissions"):
            ask(HostPort.parse(first.name), BackupRequest(password=""), None)

        site.use("secret")
        site.access["username"] = "ann"
        site.run("backup", first.name, tmp_path / "backup", "--user", "ann")
        assert "--password-file FILE" in run_command("restore", tmp_path / "backup", tmp_path / "restored")
        joined = nodes.add("--join", first.name, *site.login, endpoint=site.endpoint(*free_ports(1)))
        joined.start()
        assert site.call(joined, "GET", "card") == CARD


@pytest.mark.parametrize("rules", [(), ("nopass",)], ids=["as it was", "nopass"])
def test_nodes_restored_with_a_restricted_default_form_a_cluster_with_a_chosen_password(tmp_path, rules) -> None:
    site = Site(tmp_path, has_tls=False, has_password=False)
    with Nodes(tmp_path / "old", [site.endpoint(*free_ports(1))], ()) as old:
        (node,) = old.all
        site.call(node, "MSET", "card", CARD, "public:news", "none")
        site.call(node, "ACL", "SETUSER", "ann", "on", ">secret", "~*", "&*", "+@all")
        site.call(node, "ACL", "SETUSER", "default", "resetkeys", "~public:*", *rules)
        site.use("secret")
        site.run("backup", node.name, tmp_path / "backup", "--user", "ann")

    site.use("chosen")
    endpoints = [site.endpoint(port) for port in free_ports(2)]
    cluster = ("--cluster", ",".join(f"{each.host}:{each.port}" for each in endpoints))
    with ExitStack() as stack:
        first, second = (stack.enter_context(closing(Node(tmp_path / str(each.port), each, ()))) for each in endpoints)
        for node in (first, second):
            run_command("restore", tmp_path / "backup", node.directory)
        first.run("--address", first.name, *cluster)
        assert (first.wait(), "choose one, which 'default' then needs unless" in first.output) == (2, True)
        for node in (first, second):
            node.run("--address", node.name, *cluster, *site.login)

        assert site.call(second, "GET", "public:news") == "none"
        with closing(NodeClient(HostPort.parse(first.name), Access())) as anonymous:
            if rules:
                replies = [str(anonymous.ask("GET", key)).split()[0] for key in ("card", "public:news")]
                assert replies == ["NOPERM", "none"]
            else:
                with pytest.raises(AccessError, match="requires a password"):
                    anonymous.ask("GET", "public:news")
        site.access.update(username="ann", password="secret")
        assert site.call(first, "GET", "card") == CARD
