"""The project's design, with one test for each of its clauses. No optimization may break one.

    Typed actor-model implementation using threads and queues. Election timer, per-follower replicator, log store and
    state machine are separate pykka actors sending typed dataclass messages, linked by a socket-reader actor that
    decodes simulator JSON into message types and a structlog audit trail. Simulator replica entrypoint
    `python node.py`, strict `mypy` in CI, actor-level unit tests with mocked peers, log-replay debugging from
    structured logs.

Three real replicas serve a few puts, each inside `tests/end_to_end/observed_node.py`.
"""

import json
import re
import subprocess
import sys
import time
from collections import Counter, defaultdict
from configparser import ConfigParser
from dataclasses import dataclass
from pathlib import Path
from random import Random

import pykka
import pytest
import structlog

from tests.end_to_end.launch import GENEROUS_S, NODE, ROOT, Launched, said
from tests.end_to_end.small_hub import CLIENT, SmallHub
from tests.harness.nodes import Nodes
from typed_raft.actors import ElectionTimer, Settings
from typed_raft.messages import ElectionTimeout, Reset
from typed_raft.testing import AuditProbe, ManualTimer, Probe

pytestmark = pytest.mark.processes

IDS = ("0000", "0001", "0002")
ACTORS = {"Consensus": 1, "ElectionTimer": 1, "LogStore": 1, "Replicator": 2, "SocketReader": 1, "StateMachine": 1}
"""The number of actors of each class in a replica with two peers."""

JOBS = {
    "decoding": {"socket_reader"},
    "timing out": {"election_timer"},
    "sending AppendEntries": {"replicator"},
    "storing": {"log_store"},
    "applying": {"state_machine"},
}


class ObservedHub(SmallHub):
    def _start(self, name):
        port, others = self._sockets[name].getsockname()[1], [other for other in IDS if other != name]
        program = [sys.executable, NODE.parent / "tests" / "end_to_end" / "observed_node.py"]
        return subprocess.Popen([*program, str(port), name, *others], cwd=self._directory, env=self._environment)

    def ask(self, replica):
        """Make the replica's observer ask each actor, and route messages for a moment."""
        get = {"src": CLIENT, "dst": replica, "leader": "FFFF", "type": "get", "MID": "ask", "key": "ask"}
        self._deliver(json.dumps(get).encode(), replica)
        self._answer_to("nothing", time.monotonic() + 0.1)


def json_lines(file):
    return [json.loads(line) for line in file.read_bytes().split(b"\n")[:-1]]


@dataclass(frozen=True)
class Run:
    """A run of three replicas, and the ID of the leader that committed the last put."""

    directory: Path
    leader: str

    def observed(self, kind):
        return [each for each in json_lines(self.directory / f"{self.leader}.observed") if each["kind"] == kind]

    def urns(self, kind):
        return {each["urn"] for each in self.observed(kind)}

    def trail(self):
        return json_lines(self.directory / "trail" / f"{self.leader}.jsonl")

    def is_complete(self):
        """Return True once every actor has answered, and the trail's file has all that preceded the question."""
        return self.urns("answered") == self.urns("received") and "'ask'" in str(self.trail())

    def messages_to(self, actor):
        return [each["message"] for each in self.observed("received") if each["actor"] == actor]


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    directory = tmp_path_factory.mktemp("design")
    with ObservedHub(directory, IDS, {"RAFT_TRAIL": str(directory / "trail")}) as hub:
        for number in range(5):  # the first may arrive before any follower is up to date
            put = hub.insist("put", f"p{number}", key="k", value="v", within_s=GENEROUS_S)
        run = Run(directory, str(put["src"]))
        leader, deadline = hub.processes[run.leader], time.monotonic() + GENEROUS_S
        while not run.is_complete() and leader.poll() is None and time.monotonic() < deadline:
            hub.ask(run.leader)
        leader.terminate()
        leader.wait(GENEROUS_S)
    return run


def test_each_actor_has_a_thread_of_its_own_and_a_queue(run):
    pairs = {(each["urn"], each["thread"]) for each in run.observed("received")}
    assert len(pairs) == len({urn for urn, _ in pairs}) == len({thread for _, thread in pairs}) == sum(ACTORS.values())
    assert run.urns("answered") == run.urns("received")


@pytest.mark.parametrize("actor", ACTORS)
def test_part_is_a_separate_pykka_actor(run, actor):
    received = [each for each in run.observed("received") if each["actor"] == actor]
    assert len({each["urn"] for each in received}) == ACTORS[actor]
    assert all(each["is_registered"] and each["is_called_by_pykka"] for each in received)


def test_messages_are_frozen_dataclasses_of_the_type_that_their_receiver_declares(run):
    received = run.observed("received")
    assert {each["actor"] for each in received} == set(ACTORS)
    assert [each for each in received if not (each["is_frozen_dataclass"] and each["is_declared"])] == []


def test_socket_reader_decodes_the_simulators_json_into_message_types(run):
    assert any('"type": "put"' in message for message in run.messages_to("SocketReader"))
    assert any(re.search(r"\bPut\(.*key='k', value='v'", message) for message in run.messages_to("Consensus"))
    assert not any('"type"' in message for message in run.messages_to("Consensus"))


def actors_by_job(files):
    """Return the actors that did each job, according to these trails."""
    actors = defaultdict(set)
    for record in (record for file in files for record in json_lines(file)):
        match record:
            case {"record": "took", "type": "Inbound", "by": [actor, _]}:
                job = "decoding"
            case {"record": "took", "type": "ElectionTimeout", "by": [actor, _]}:
                job = "timing out"
            case {"record": "did", "port": "datagrams", "value": {"type": "append"}, "actor": actor}:
                job = "sending AppendEntries"
                actor = actor.removesuffix(f"/{record['value']['dst']}")
            case {"record": "did", "port": "storage", "actor": actor}:
                job = "storing"
            case {"record": "took", "type": "Apply", "actor": actor}:
                job = "applying"
            case _:
                continue
        actors[job].add(actor)
    return actors


def test_each_job_of_a_replica_is_done_only_by_the_actor_that_is_named_for_it(run):
    assert actors_by_job(run.directory.glob("trail/*.jsonl")) == JOBS


def test_each_job_of_the_store_is_done_only_by_the_actor_that_is_named_for_it(tmp_path):
    with Nodes(tmp_path, options=("--trail", "full")) as nodes:
        nodes.elections.end()
        leader = nodes.leader()
        with leader.endpoint.connect() as client:
            for command in ("SET k v", "GET k") * 5:
                client.execute_command(*command.split())
        leader.stop()
    assert actors_by_job(tmp_path.glob("*/trail/*.jsonl")) == JOBS | {"applying": {"store"}}


def test_every_record_of_the_audit_trail_passes_through_structlog(run):
    def count(records):
        return Counter((each["record"], each["actor"], each.get("n") or each.get("event")) for each in records)

    _header, *written = run.trail()
    logged = run.observed("logged")
    assert {(each["record"], each["method"]) for each in logged} >= {
        *(("event", "info"), ("took", "debug"), ("did", "debug"))
    }
    last = {each["actor"]: each for each in written}.values()  # the process may exit while it logs these
    assert not count(written) - count(logged) - count(last)


def test_actors_and_their_mock_have_structlogs_own_logger(run):
    own = structlog.make_filtering_bound_logger("debug")
    assert {each["type"] for each in run.observed("logger")} == {repr(own)}
    assert type(AuditProbe().log.bind()) is own


def test_python_node_py_is_a_replica_for_the_simulator(tmp_path):
    with Launched(tmp_path, {}, script=NODE) as replica:
        assert said(replica.receive()) == {"src": "0000", "dst": "FFFF", "leader": "FFFF", "type": "hello"}


def test_mypy_is_strict_on_the_replica():
    config = ConfigParser()
    config.read(ROOT / "mypy.ini")
    assert config.getboolean("mypy", "strict")
    for_modules = {option for section in config.sections()[1:] for option in config[section]}
    assert for_modules <= {"enable_error_code"}, "no module has weaker rules"
    assert {"node.py", "actors", "messages", "trail"} <= set(config["mypy"]["files"].split(", "))


def test_actor_can_be_tested_alone_with_mocked_peers():
    consensus, timer = Probe(), ManualTimer()
    actor = ElectionTimer(settings=Settings(), consensus=consensus, timer=timer, random=Random(1))
    actor.on_receive(Reset(epoch=4, since=0.0))
    actor.on_receive(timer.expiry())
    assert consensus.told == [ElectionTimeout(epoch=4, at=timer.due)]
    assert pykka.ActorRegistry.get_by_urn(actor.actor_urn) is None


def test_replay_of_the_structured_log_shows_an_actors_state(run):
    trail = run.trail()
    elected = next(at for at, each in enumerate(trail) if each.get("role") == "leader")
    n = max(each["n"] for each in trail[:elected] if (each["record"], each.get("actor")) == ("took", "consensus"))

    def state_after(delivery):
        place = ["--at", f"{run.leader}/consensus/{delivery}", "--node", run.leader, "--actor", "consensus"]
        command = [sys.executable, "-m", "typed_raft", "audit", "state", run.directory / "trail", *place]
        return subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True).stdout

    assert 'role: "candidate"' in state_after(n - 1)
    assert 'role: "leader"' in state_after(n)
