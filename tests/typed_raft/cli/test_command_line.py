"""What all subcommands share: address lists, the default address, node names and suggestions."""

import json
import re
import threading

import hiredis
import pytest

from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from protocol.net.node_names import node_at, parse_node
from typed_raft.admin import failover, membership
from typed_raft.admin.failover import Failover, choose_node
from typed_raft.admin.node_client import Access, PasswordFile, UnconfirmedError
from typed_raft.cli.connecting import failover_hint
from typed_raft.command import main
from typed_raft.testing import LocalCluster

A, B, C = (HostPort(host=host, port=1) for host in "abc")
READING = [["status"], ["members"], ["archivers"], ["watch"], ["watch", "user"], ["backup", "x"], ["export", "x"]]
CHANGING = [
    ["remove", "3"],
    ["promote", "3"],
    ["transfer", "3"],
    ["upgrade"],
    ["invite"],
    ["archivers", "--forget=all"],
]


@pytest.fixture
def given(monkeypatch, tmp_path):
    """Run a command until it chooses a node, and return the addresses that it had, without connecting to any."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("TYPED_RAFT_ADDRESS", raising=False)
    monkeypatch.setattr("os.nice", lambda _: 0)
    found = []

    def choose(addresses, _access):
        found[:] = map(str, addresses)
        raise ClusterError("stop")

    monkeypatch.setattr("typed_raft.cli.connecting.choose_node", choose)
    monkeypatch.setattr("typed_raft.admin.status._choose", choose)

    def run(*arguments: str) -> list[str]:
        assert main(arguments) == 2
        return found

    return run


@pytest.mark.parametrize("command", READING + CHANGING, ids=" ".join)
def test_every_client_command_takes_an_address_list_as_argument_or_variable(command, given, monkeypatch) -> None:
    name, *rest = command
    assert given(name, "a:1, B:2,a:1,", *rest) == ["a:1", "b:2"]
    monkeypatch.setenv("TYPED_RAFT_ADDRESS", "c:3,d:4")
    assert given(name, *rest) == ["c:3", "d:4"]


def test_import_takes_an_address_list_after_its_source(given) -> None:
    assert given("import", "dump.rdb", "a:1,b:2") == ["a:1", "b:2"]


@pytest.mark.parametrize("command", READING, ids=" ".join)
def test_command_that_only_reads_defaults_to_the_address_of_start(command, given) -> None:
    assert given(*command) == ["127.0.0.1:7001"]


@pytest.mark.parametrize("command", [*CHANGING, ["import", "dump.rdb"], ["backup", "a:1"]], ids=" ".join)
def test_command_that_changes_the_cluster_or_lacks_its_file_gets_no_default_address(command, given) -> None:
    with pytest.raises(SystemExit, match="2"):
        given(*command)


def test_single_address_is_never_taken_for_the_node_to_remove(given, monkeypatch, capsys) -> None:
    monkeypatch.setenv("TYPED_RAFT_ADDRESS", "a:1")
    with pytest.raises(SystemExit):
        given("remove", "b:2")
    assert "required: NODE" in capsys.readouterr().err


@pytest.mark.parametrize("text", ["db1", "a:1,db1", ",", ""])
def test_invalid_address_is_refused_instead_of_replaced_by_the_default(text, given, capsys) -> None:
    assert given("status", text) == []
    assert "is not a valid address" in capsys.readouterr().err


@pytest.fixture
def choose(monkeypatch):
    """Choose among A, B and C, given for each the ID of its cluster or its fault."""
    thawed = threading.Event()

    def run(*states: str) -> HostPort:
        class Client:
            def __init__(self, address, _access) -> None:
                self.state = states[(A, B, C).index(address)]
                if self.state == "frozen":
                    thawed.wait()
                if self.state == "down":
                    raise ClusterError(f"Cannot connect to {address}.")
                if self.state == "unconfirmed":
                    raise UnconfirmedError(address, "")

            def ask(self, *_words):
                return hiredis.ReplyError("UNAVAILABLE no leader") if self.state == "cut off" else 0

            def cluster_id(self) -> str:
                return self.state

            def close(self) -> None:
                pass

        monkeypatch.setattr(failover, "NodeClient", Client)
        monkeypatch.setattr(failover, "PROBE_WAIT_S", 0.0 if "frozen" in states else 60.0)
        return choose_node((A, B, C), Access())

    yield run
    thawed.set()


@pytest.mark.parametrize(
    ("states", "chosen"),
    [
        (("x", "x", "x"), A),
        (("down", "x", "x"), B),
        (("cut off", "unconfirmed", "x"), C),
        (("frozen", "down", "x"), C),
        (("down", "cut off", "cut off"), B),
        (("down", "down", "unconfirmed"), C),
    ],
)
def test_first_available_node_is_chosen_or_else_the_first_that_replies(states, chosen, choose) -> None:
    assert choose(*states) == chosen


def test_error_names_every_address_if_no_node_replies(choose) -> None:
    with pytest.raises(ClusterError, match=r"a:1\.\n.*b:1\.\n.*c:1\.$"):
        choose("down", "down", "down")


def test_addresses_of_two_available_clusters_are_refused(choose) -> None:
    with pytest.raises(ClusterError, match="different clusters: a:1 to x, c:1 to y"):
        choose("x", "down", "y")


def test_failover_goes_round_the_given_and_the_learned_addresses_unless_one_is_preferred() -> None:
    nodes = Failover([A])
    attempts = nodes.attempts(0)
    assert [next(attempts), next(attempts)] == [A, A]
    nodes.learn([C, A, B])
    assert [next(attempts) for _ in range(4)] == [C, B, A, C]
    nodes.prefer(C)
    assert next(attempts) == C
    nodes.learn([B])
    assert [next(attempts) for _ in range(3)] == [A, B, A]


def test_change_reaches_the_new_leader_although_a_follower_keeps_naming_the_dead_one(monkeypatch) -> None:
    asked = []

    def raft_command(address, _access, verb, *_words):
        if verb == "MEMBERS":
            return {"members": [{"address": str(each)} for each in (A, B, C)]}
        asked.append(address)
        assert len(asked) < 20, asked
        if address == B:
            raise ClusterError("Cannot connect.")
        if address == A and len(asked) > 1:
            return {"ruling": "done"}
        return {"ruling": "", "leader": str(B), "reason": ""}

    monkeypatch.setattr(membership, "raft_command", raft_command)
    assert membership.request_change("remove", "0003", A, Access()) is None


def test_removal_is_confirmed_although_the_removed_node_resets_the_password_file(monkeypatch, tmp_path) -> None:
    (file := tmp_path / "password").write_text("secret")
    rulings = ["", "done"]

    def raft_command(_address, access, verb, *_):
        assert access.current_password() == "secret"
        if verb == "MEMBERS":
            return {"members": []}
        file.write_text("random")
        return {"ruling": rulings.pop(0), "leader": "", "reason": ""}

    monkeypatch.setattr(membership, "raft_command", raft_command)
    access = Access(password="secret", password_file=PasswordFile(file, "secret"))
    assert membership.request_change("remove", "0003", A, access) is None


@pytest.mark.parametrize(("text", "node"), [("0003", "0003"), ("3", "0003"), ("1a", "001A"), ("A:1", A)])
def test_node_is_named_by_its_id_with_or_without_zeros_or_by_its_address(text, node) -> None:
    assert parse_node(text) == node


@pytest.mark.parametrize("text", ["", "00003", "node3", "-3", "\N{LATIN SMALL LIGATURE FF}", "db3:"])
def test_other_node_names_are_refused(text) -> None:
    with pytest.raises(ClusterError):
        parse_node(text)


def test_address_names_a_node_only_if_exactly_one_member_has_it() -> None:
    members = {"0001": "a:1", "0002": "b:1", "0003": "b:1"}
    assert node_at(A, members) == "0001"
    with pytest.raises(ClusterError, match="Nodes 0002 and 0003 both have the address b:1"):
        node_at(B, members)
    with pytest.raises(ClusterError, match=r"No member has the address c:1\. The members are 0001 at a:1, "):
        node_at(C, members)


def test_proposed_proxy_command_is_valid_while_a_replacement_has_the_address_of_the_old_node() -> None:
    assert "'typed-raft proxy a:1,b:1'" in failover_hint([A, B, B])


@pytest.mark.parametrize(("wrong", "right"), [("stauts", "status"), ("Members", "members"), ("--verison", "--version")])
def test_mistyped_subcommand_gets_a_suggestion(wrong, right, capsys) -> None:
    assert main([wrong]) == 2
    assert capsys.readouterr().err.endswith(f" Did you mean {right}?\n")


@pytest.mark.parametrize(
    ("line", "end"),
    [
        ("status a:1 --jsn", "--jsn. Did you mean --json?"),
        ("status a:1 -json", "Did you mean --json?"),
        ("status a:1 --pasword-file=x", "Did you mean --password-file?"),
        ("status --usr app", "Did you mean --user?"),
        ("status a:1 --frobnicate", "arguments: --frobnicate"),
        ("start data --adress a:1", "Did you mean --address?"),
        ("archive a:1 backups --kepp 1d", "Did you mean --keep?"),
        ("restore a b --untill 5", "Did you mean --until?"),
        ("proxy a:1 --listn b:2", "Did you mean --listen?"),
        ("audit timeline --nodde 1", "Did you mean --node?"),
        ("audit --json summary x", "arguments: --json"),
        ("status a:1 b:2", "b:2. Separate several addresses with commas, without spaces."),
        ("proxy a:1, b:2, c:3", "Separate several addresses with commas, without spaces."),
        ("simulate --virtaul", "Did you mean --virtual?"),
        ("explore --sedes 1", "Did you mean --seeds?"),
    ],
)
def test_mistyped_option_gets_a_suggestion(line, end, capsys) -> None:
    with pytest.raises(SystemExit, match="2"):
        main(line.split())
    assert capsys.readouterr().err.endswith(f"{end}\n")


@pytest.mark.parametrize(("line", "choice"), [("start data --reads leese", "lease"), ("audit verfy", "verify")])
def test_mistyped_choice_gets_one_suggestion(line, choice, capsys) -> None:
    """Since Python 3.15, argparse makes it in its own words."""
    with pytest.raises(SystemExit, match="2"):
        main(line.split())
    assert re.findall(r"(?:Did you mean |maybe you meant ')(\w+)", capsys.readouterr().err) == [choice]


@pytest.mark.processes
def test_commands_work_through_an_address_list_whose_first_node_is_down(capfd) -> None:
    with LocalCluster(3) as cluster:
        first, second, _ = cluster.nodes
        addresses = ",".join(node.address for node in cluster.nodes)
        first.kill()
        cluster.leader()
        assert main(["status", addresses, "--json"]) == 0
        (node,) = (
            each["node"] for each in json.loads(capfd.readouterr().out)["nodes"] if each["address"] == second.address
        )
        assert main(["transfer", addresses, second.address]) == 0
        assert capfd.readouterr().out.endswith(f"Node {node} is the leader.\n")
        assert main(["remove", addresses, first.address]) == 0
        assert main(["members", addresses]) == 0
        assert first.address not in capfd.readouterr().out
