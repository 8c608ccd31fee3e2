"""`--auto-replace` in virtual time: volumes are lost, damaged and return, during partitions and restarts."""

from contextlib import closing
from itertools import count

import pytest

from messages.ids import NOBODY
from messages.wire import Get, GetOk, Put, PutOk
from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from server.bootstrap import auto_replace
from tests.actors.consensus.clients import encode_request
from tests.server.bootstrap.virtual_hosts import CLIENT, Host, Hosts
from tests.sizes import sized

PATIENCE_S = 60
"""Virtual seconds within which a cluster without faults must settle."""


class Deployment(Hosts):
    """The hosts, a client that writes a new key now and then, and the operator's view."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.all = list(self.hosts.values())
        self.acknowledged, self._read, self._numbers = set(), {}, count()
        self.to_client = self._on_reply
        self._write()

    def __str__(self):
        lines = []
        for host in self.all:
            lines.append(f"{host.address}: {host.said[-3:]}")
            if who := host.volume.identity:
                members = [(each.node, each.address, each.standing) for each in host.volume.configuration.members]
                lines.append(f"  {who.node} knows {[*who.members]}; its log has {members}")
        return "\n".join(lines)

    def _send(self, kind, **fields):
        for node in (host.member.node for host in self.all if host.member):
            node.receive(encode_request(kind(src=CLIENT, dst=node.name, leader=NOBODY, **fields)))

    def _write(self):
        key = f"key{next(self._numbers)}"
        self._send(Put, MID=key, key=key, value=key)
        self.at(self.now + self.random.random(), self._write)

    def _on_reply(self, reply):
        if isinstance(reply, PutOk):
            self.acknowledged.add(reply.MID)
        elif isinstance(reply, GetOk):
            self._read[reply.MID.removeprefix("get ")] = reply.value

    def reaches(self, condition):
        """Keep all hosts running until the condition holds; return False if it does not in time."""
        for _ in range(2 * PATIENCE_S):
            for host in self.all:
                if not host.volume.is_refused:
                    host.start()
            self.run(0.5)
            if condition():
                return True
        return False

    def is_whole(self):
        """Return True if every host runs a voter, and they agree that there is no other."""
        running = {host.member.node.name for host in self.all if host.member}
        return len(running) == len(self.all) and all(voters(host.volume.configuration) == running for host in self.all)

    def heals(self):
        """Wait for a whole cluster that accepts writes. As the manual says, a refused volume is emptied."""
        before = len(self.acknowledged)

        def is_healed():
            for host in self.all:
                if host.volume.is_refused and self.has_volume_besides(host):
                    host.mount()
            return len(self.acknowledged) > before + 3 and self.is_whole()

        return self.reaches(is_healed)

    def check(self):
        """Assert that there has been only one cluster, and that it has every acknowledged write."""
        assert len(self.clusters) == 1
        keys = sorted(self.acknowledged)

        def has_read_all():
            for key in keys:
                if key not in self._read:
                    self._send(Get, MID=f"get {key}", key=key)
            return all(key in self._read for key in keys)

        self._read.clear()
        assert self.reaches(has_read_all)
        assert [key for key in keys if self._read[key] != key] == []

    def has_majority(self):
        """Return True if the mounted volumes are a majority of the voters, by each configuration among them."""
        volumes = [host.volume for host in self.all if host.volume.identity]
        mounted = {each.identity.node for each in volumes}
        return all(2 * len(mounted & (due := voters(each.configuration))) > len(due) for each in volumes)

    def has_volume_besides(self, host):
        """Some host must always keep a volume of the cluster, or nothing could tell its start from a first one."""
        return any(each.volume.identity for each in self.all if each is not host)

    def inject_fault(self):
        host, random = self.random.choice(self.all), self.random
        may_swap = self.has_volume_besides(host)
        match random.choice(("kill", "partition", "heal", "heal", "lose", "lose", "return", "return", "start")):
            case "kill":
                host.kill()
                return
            case "partition":
                for each in self.all:
                    each.side = random.randrange(2)
            case "heal":
                for each in self.all:
                    each.side = 0
            case "lose" if may_swap:
                host.mount()
            case "return" if may_swap:
                host.mount(random.choice(host.volumes[-3:]))
        for each in self.all:
            if each is host or random.random() < 0.7:
                each.start()

    def return_volumes(self):
        """Mount on each host the volume of its newest voter."""
        volumes = [each for host in self.all for each in host.volumes if each.identity]
        newest = max(volumes, key=lambda each: (each.storage.term_at(last := each.storage.last_index()), last))
        due = voters(newest.configuration)
        for host in self.all:
            own = [each for each in host.volumes if each.identity and each.identity.node in due]
            host.mount(max(own, key=lambda each: each.identity.node, default=host.volumes[0]))


def voters(configuration):
    return {each.node for each in configuration.members if each.standing == "voter"}


def has_said(host, words):
    return any(words in line for line in host.said)


@pytest.fixture
def three(tmp_path, monkeypatch):
    with closing(Deployment(3, 1, tmp_path, monkeypatch)) as deployment:
        assert deployment.heals()
        yield deployment


@pytest.mark.parametrize("seed", range(sized(200, sample=10)))
def test_lost_and_returning_volumes_never_make_two_clusters_or_lose_a_write(seed, tmp_path, monkeypatch):
    with closing(Deployment(5 if seed % 4 == 0 else 3, seed, tmp_path, monkeypatch)) as deployment:
        random, is_careful = deployment.random, seed % 3 > 0
        for host in deployment.all:
            host.start()
        for _ in range(30):
            deployment.run(8 * random.random() ** 2)
            deployment.inject_fault()
            if is_careful and not deployment.has_majority():
                deployment.run(3 * random.random())
                deployment.return_volumes()
        for host in deployment.all:
            host.side = 0
        if not deployment.heals():
            assert not deployment.has_majority(), f"A majority has its data, but:\n{deployment}"
            waiting = [host for host in deployment.all if host.bootstrap]
            if any(host.member for host in deployment.all):
                assert all(has_said(host, "typed-raft recover") for host in waiting), str(deployment)
            deployment.return_volumes()
            assert deployment.heals(), str(deployment)
        deployment.check()


@pytest.mark.parametrize("seed", range(sized(100, sample=10)))
def test_damaged_nodes_heal_during_partitions_and_restarts_without_losing_a_write(seed, tmp_path, monkeypatch):
    with closing(Deployment(5 if seed % 4 == 0 else 3, seed, tmp_path, monkeypatch)) as deployment:
        random = deployment.random
        assert deployment.heals()
        for _ in range(3):
            damaged = random.sample(deployment.all, len(deployment.all) // 2)
            for host in damaged:
                host.kill()
                host.volume.is_damaged = True
            for _ in range(8):
                for host in deployment.all:
                    host.side = random.random() < 0.15
                    if random.random() < 0.3:
                        host.kill()
                    host.start()
                deployment.run(4 * random.random() ** 2)
            for host in deployment.all:
                host.side = 0
            assert deployment.heals(), str(deployment)
            assert all(has_kept_identity(host) for host in damaged)
        deployment.check()


def has_kept_identity(host):
    return (host.volume.directory / "damaged" / "node.json").exists()


def test_damaged_majority_waits_with_its_files_unchanged(three):
    for host in three.all[:2]:
        host.kill()
        host.volume.is_damaged = True
    assert not three.heals()
    assert all(has_said(host, "no quorum") and not has_kept_identity(host) for host in three.all[:2])
    three.all[0].kill()
    three.all[0].volume.is_damaged = False  # the operator has put back a copy
    assert three.heals()
    three.check()


def test_damaged_volume_of_a_former_member_does_not_evict_its_successor(three):
    host = three.all[0]
    host.mount()
    assert three.heals()
    host.mount(host.volumes[0])
    host.volume.is_damaged = True
    assert not three.heals()
    assert has_said(host, "not those of the member at db1:7001")


def test_each_node_in_turn_is_replaced_under_a_new_id_and_its_old_volume_is_refused(three):
    for host in three.all:
        host.mount()
        assert three.heals()
    assert voters(three.all[0].volume.configuration) == {"0004", "0005", "0006"}
    for host in three.all[:2]:
        host.mount(host.volumes[0])
    assert three.reaches(lambda: all(host.volume.is_refused for host in three.all[:2]))
    three.return_volumes()
    three.check()


def test_replacement_that_loses_its_volume_too_leaves_no_member_behind(three):
    host = three.all[0]
    for _ in range(3):
        host.mount()
        host.start()
        assert any(three.run(0.01) or host.member for _ in range(100 * PATIENCE_S))
    assert three.heals()
    assert [each.standing for each in host.volume.configuration.members] == ["voter"] * 3


def test_empty_node_joins_as_a_new_member_if_the_old_one_was_removed(three):
    gone, *others = three.all
    words = ("remove", gone.member.node.name, "request")
    gone.kill()
    gone.volume.is_refused = True
    assert three.reaches(lambda: any('"done"' in each.member.admin.command(words) for each in others))
    three.run(1)
    assert three.heals()
    assert has_said(gone, "as a new member")


def test_two_empty_nodes_of_three_wait_for_the_operator_even_if_the_third_is_lost_later(three):
    *lost, survivor = three.all
    for host in lost:
        host.mount()
    assert not three.heals()
    assert all(has_said(host, "no quorum") and has_said(host, "typed-raft recover") for host in lost)
    for host in lost:
        host.kill()
    survivor.mount()
    assert not three.reaches(lambda: any(host.member for host in three.all))
    three.return_volumes()
    three.check()


def test_nodes_that_are_found_empty_one_after_the_other_form_no_cluster(three, monkeypatch):
    """At every moment, a listed node has the old cluster."""
    first, second, third = three.all
    first.mount()
    second.mount()
    second.start()
    third.side = 1
    three.run(5)
    reply = second.reply

    def reply_and_swap(hello):
        if hello.address == str(first.address):
            monkeypatch.setattr(second, "reply", reply)
            three.at(three.now, swap)
        return reply(hello)

    def swap():
        second.mount(second.volumes[0])
        second.start()
        third.mount()
        third.start()
        third.side = 0

    monkeypatch.setattr(second, "reply", reply_and_swap)
    first.start()
    assert not three.heals()
    assert len(three.clusters) == 1


def test_node_with_a_copied_address_does_not_evict_the_member_there(three):
    copy = Host(three, HostPort(host="db1", port=7001))
    copy.start()
    three.run(PATIENCE_S)
    assert has_said(copy, "Another node is running at db1:7001")
    copy.kill()
    assert len(three.all[0].volume.configuration.members) == 3
    assert three.is_whole()


def test_node_that_cannot_connect_to_the_members_logs_why(three, monkeypatch):
    """Otherwise a wrong certificate looks like the loss of all data."""

    def refuse(address, *_):
        raise ClusterError(f"{address}: its certificate has expired")

    host = three.all[0]
    host.mount()
    monkeypatch.setattr(auto_replace, "ask", refuse)
    assert three.reaches(lambda: has_said(host, "db2:7001: its certificate has expired"))
