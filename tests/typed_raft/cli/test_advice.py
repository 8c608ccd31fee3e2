"""The commands that messages name work when they are followed word for word.

A test lists its messages with `follows`. It takes a command from real output with `printed`, or, if that message needs
a rare state, from the message's source with `filled`. Words in capitals are the user's to replace.
"""

import json
import re
import shlex
import shutil
import signal
import sys
from contextlib import ExitStack, closing

import pytest
import redis

import typed_raft
from server.bootstrap.recovery_mark import mark_recovery
from server.peers.identity_file import IdentityFile
from tests.harness.nodes import until
from tests.layout import ROOT
from tests.typed_raft.cli.advice import mentions
from tools.cli_reference import parser_of
from typed_raft.cli import backup, export
from typed_raft.cli.configuration import options_of
from typed_raft.command import main
from typed_raft.launcher.ports import free_ports
from typed_raft.launcher.process import NodeProcess
from util.installation import child_environment

FOLLOWED = {"node"}  # it is only named as the reader of the RAFT_* variables


def follows(*keys):
    FOLLOWED.update(keys)
    return pytest.mark.processes


def filled(key: str, *values) -> str:
    assert key in FOLLOWED
    return key.partition(": ")[2].format(*values)


def printed(key: str, output: str) -> str:
    """Return the first command in `output` that the message `key` may have printed."""
    pattern = re.escape(filled(key, *["\0"] * 9)).replace("\0", r"[^\s']*") + r"[^'\n]*"
    found = re.search(rf"typed[-_]raft ({pattern})", output)
    assert found, output
    return found[1]


def stop(process: NodeProcess) -> None:
    process.signal(signal.SIGTERM)
    assert process.wait() in {0, -signal.SIGTERM}, process.output


class Operator:
    """Types commands in a shell whose variables name one node."""

    def __init__(self, folder, stack, monkeypatch, capfd) -> None:
        self._folder, self._stack, self._capfd, self._count = folder, stack, capfd, 0
        self.addresses = [f"127.0.0.1:{port}" for port in free_ports(4)]
        self.address = self.addresses[0]
        monkeypatch.setenv("TYPED_RAFT_ADDRESS", self.address)
        monkeypatch.chdir(folder)
        for module in backup, export:
            monkeypatch.setattr(module, "NICENESS", 0)

    def run(self, line: str, code: int = 0) -> str:
        self._capfd.readouterr()
        ended, output = main(shlex.split(line)), "".join(self._capfd.readouterr())
        assert ended == code, output
        return output

    def spawn(self, line: str, awaited: str = " serves ", address: str = "") -> NodeProcess:
        self._count += 1
        process = self._stack.enter_context(closing(NodeProcess(self._folder / f"process{self._count}")))
        variables = child_environment() | {"PYTHONPATH": str(ROOT), "TYPED_RAFT_ADDRESS": address or self.address}
        process.spawn([sys.executable, "-m", "typed_raft", *shlex.split(line)], variables, self._folder)
        until(lambda: not process.is_running or awaited in process.output)
        assert awaited in process.output, process.output
        return process

    def ask(self, *command, address: str = ""):
        self.run(f"status --wait {self.address}")
        with redis.Redis.from_url(f"redis://{address or self.address}", decode_responses=True) as client:
            return client.execute_command(*command)


@pytest.fixture
def operator(tmp_path, monkeypatch, capfd):
    with ExitStack() as stack:
        yield Operator(tmp_path, stack, monkeypatch, capfd)


def test_every_message_that_names_a_command_is_followed_here() -> None:
    assert {each.key for each in mentions() if not each.is_help} == FOLLOWED


def test_every_option_in_a_named_command_exists() -> None:
    for each in mentions():
        if options := re.findall(r" --([\w-]+)", each.command):
            assert set(options) <= options_of(parser_of(each.command.split()[0])).keys(), each


UNDO = "undo.py: import {} {} --until {}"
FORGET = "archiver_file.py: archivers ADDRESS --forget {}"
PROXY = "connecting.py: proxy {}"
DEMO = "demo.py: status 127.0.0.1:{}"


@follows(UNDO, FORGET, DEMO, "start", "status", "members", "scrub", "upgrade", "archive", "verify", "export")
def test_advice_for_a_running_node(operator) -> None:
    operator.spawn("start data")
    operator.ask("SET", "k", "old")
    for line in "members", "scrub", "upgrade", "export keys.jsonl", filled(DEMO, operator.address.partition(":")[2]):
        operator.run(line)
    archiver = operator.spawn(f"archive {operator.address} archive", "Wrote ")
    index = json.loads(operator.run("catalog archive --json"))["ranges"][0]["last_index"]
    operator.ask("SET", "k", "new")
    undo = f"import archive --until {index}"
    assert "--replace overwrites" in operator.run(undo, 1)
    revert = printed(UNDO, operator.run(f"{undo} --replace"))
    assert operator.ask("GET", "k") == "old"
    operator.run(revert)
    assert operator.ask("GET", "k") == "new"
    stop(archiver)
    operator.run("verify archive")
    (known,) = json.loads(operator.run("archivers --json"))["archivers"]
    assert "Forgot" in operator.run(filled(FORGET, known["id"][:8]).replace("ADDRESS", operator.address))

    cluster = operator.ask("SESSION", "CLUSTER")[:8]
    operator.spawn(f"watch --since {index}-0-{cluster}", '"k" string "new"')
    assert "belongs to cluster 00000000" in operator.run(f"watch --since {index}-0-00000000", 1)


START_ONE = "restore.py: start {}"
START_SEVERAL = "restore.py: start {} --address ADDRESS --cluster ADDRESS1,ADDRESS2,ADDRESS3{}"
RECOVER, RECOVER_AGAIN = "recover.py: recover {} --yes", "recovery_mark.py: recover {} --yes"
START_RECOVERED = "recover.py: start {}"
RESCUE = "recover.py: restore --from {} --incomplete NEW_DIR"


@follows(START_ONE, START_SEVERAL, RECOVER, RECOVER_AGAIN, START_RECOVERED, RESCUE)
@follows(PROXY, "backup", "restore", "restore --from", "recover", "transfer")
def test_advice_after_a_loss(operator, tmp_path) -> None:
    node = operator.spawn("start data")
    operator.ask("SET", "k", "v")
    operator.run("backup file")
    stop(node)
    nodes, addresses = [], operator.addresses[:3]
    for number, address in enumerate(addresses):
        line = printed(START_SEVERAL, operator.run(f"restore file data{number}"))
        line = line.replace("ADDRESS1,ADDRESS2,ADDRESS3", ",".join(addresses)).replace("ADDRESS", address)
        nodes.append(operator.spawn(line, "Starting"))
    assert len({operator.ask("SESSION", "CLUSTER", address=each) for each in addresses}) == 1
    operator.spawn(f"{printed(PROXY, nodes[0].output)} --listen {operator.addresses[3]}", "serves clients")
    assert operator.ask("GET", "k", address=operator.addresses[3]) == "v"
    operator.run(f"transfer {operator.address} {addresses[1]}")
    for each in nodes:
        each.kill()
    operator.run("restore --from data0 --from data1 merged")
    rescued = operator.run(filled(RESCUE, "data2").replace("NEW_DIR", "rescued"))

    operator.run(printed(RECOVER, operator.run("recover data1", 1)))
    mark_recovery(tmp_path / "data0", IdentityFile(tmp_path / "data0").identity().cluster)
    recovered = operator.run(printed(RECOVER_AGAIN, operator.spawn("start data0", "--yes").output))
    for line in printed(START_RECOVERED, recovered), printed(START_ONE, rescued):
        node = operator.spawn(line)
        assert operator.ask("GET", "k") == "v"
        node.kill()


REMOVE = "start.py: remove {} {}{}"
RESCUE_REMOVED = "markers.py: restore --from {} --incomplete NEW_DIR"


@follows(REMOVE, RESCUE_REMOVED, "start --join")
def test_advice_for_a_removal(operator) -> None:
    first = operator.spawn("start data")
    join, address = f"start other --join {operator.address}", operator.addresses[1]
    second = operator.spawn(join, address=address)
    operator.ask("SET", "k", "v")
    stop(second)
    second = operator.spawn(f"{join} --replace 0001", "Ignoring --replace", address)
    operator.run(f"status --wait {address}")
    operator.run(printed(REMOVE, second.output))
    until(lambda: not first.is_running)
    second.kill()
    refusal = operator.spawn("start data", "NEW_DIR").output
    assert "Restored 1 key" in operator.run(printed(RESCUE_REMOVED, refusal).replace("NEW_DIR", "rescued"))


@follows(RESCUE_REMOVED, "export", "import")
def test_advice_after_a_start_from_older_copies(operator, tmp_path) -> None:
    *addresses, spare = operator.addresses
    lines = [f"start data{n} --address {each} --cluster {','.join(addresses)}" for n, each in enumerate(addresses)]
    lines[2] += " --auto-replace"

    def start(*numbers):
        started = [operator.spawn(lines[n], "Starting") for n in numbers]
        until(lambda: all(" serves " in each.output for each in started))
        return started

    nodes = start(0, 1, 2)
    operator.ask("SET", "before", "0")
    for n in 0, 1:
        stop(nodes[n])
        shutil.copytree(f"data{n}", f"copy{n}")
        (nodes[n],) = start(n)
        operator.ask("PING")
    operator.ask("MSET", "lost", "1", "before", "1")
    operator.ask("SET", "last", "2")
    until(lambda: '"last"' in operator.run(f"export {addresses[2]} - --format jsonl"))
    for node in nodes:
        node.kill()
    for n in 0, 1:
        shutil.rmtree(f"data{n}")
        shutil.move(f"copy{n}", f"data{n}")
    reverted = start(0, 1)
    with typed_raft.connect(addresses[:2]) as client:
        assert client.get("lost") is None
        client.set("since", "3")

    stopped = operator.spawn(lines[2], "NEW_DIR")
    assert (stopped.wait(), len([*tmp_path.glob("data2/*/DIVERGED")])) == (3, 1)
    refused = operator.spawn(lines[2], "NEW_DIR")
    assert (refused.wait(), " serves " in refused.output) == (3, False)
    assert "NEW_DIR" in operator.run("recover data2 --yes", 2)

    for node in reverted:
        node.kill()
    shutil.copytree("data0", "survivor")
    for option, code in ("", 1), ("--yes", 0):
        assert "Warning: keep the data of" in operator.run(f"recover survivor {option}", code)
    alone = operator.spawn(lines[0], " serves ")
    until(lambda: "keep the data of" in operator.run("status", 1))
    alone.kill()
    start(0, 1)
    with typed_raft.connect(addresses[:1]) as client:
        assert client.get("since") is not None
        assert sorted(client.info("metrics")["cluster_member_diverged"].values()) == [0, 0, 1]
    status = operator.run("status", 1)
    assert ", available" in status
    assert f" at {addresses[2]} has stopped as diverged. The cluster has lost committed writes" in status

    operator.run(printed(RESCUE_REMOVED, stopped.output).replace("NEW_DIR", "rescued"))
    rescued = operator.spawn("start rescued", address=spare)
    operator.run(f"status --wait {spare}")
    operator.run(f"export {spare} rescued.rdb")
    assert "--replace overwrites" in operator.run("import rescued.rdb", 1)
    operator.run("import rescued.rdb --replace")
    stop(rescued)
    operator.spawn(lines[2].replace("data2", "new"))
    assert operator.ask("MGET", "before", "lost", "last", "since") == ["1", "1", "2", "3"]
    assert "lost committed writes" not in operator.run("status")


INVITE, JOIN = "start.py: invite {}{}", "invite.py: start data --invitation {}"
INVITES = "join.py: invite {}", "admission.py: invite {}"


@follows(INVITE, JOIN, *INVITES, "invite")
def test_advice_for_a_secure_cluster(operator, monkeypatch) -> None:
    operator.spawn("start first --secure")
    monkeypatch.setenv("TYPED_RAFT_TLS", "first/secure")  # as in the shell of a member
    operator.run("status --wait")
    for line in "invite", *(filled(each, operator.address) for each in INVITES):
        assert "--invitation" in operator.run(line)
    monkeypatch.delenv("TYPED_RAFT_TLS")
    invitation = operator.run(filled(INVITE, operator.address, " --tls first/secure"))  # not printed on loopback
    operator.spawn(printed(JOIN, invitation), "of a cluster of 2 serves", operator.addresses[1])
