"""Well-formed forged peer messages may cost a replica its log or its leader, but never crash it.

Assertions stop the node, so the network must not be able to trigger one. The forger knows the victim's terms, indexes
and clock, and so passes every plausibility check.
"""

from collections.abc import Callable
from itertools import count
from random import Random
from typing import Final

import pytest

from actors.settings import Settings
from messages.codec import Rejection, decode, encode, records_checksum, stamp_of, stamped
from messages.entry import Entry, Write
from messages.ids import NOBODY, ClientId, DiskId, Instant, LogIndex, NodeId, RequestId, Term
from messages.wire import (
    AppendAccepted,
    AppendEntries,
    AppendRejected,
    InstallSnapshot,
    LeaderCheck,
    PeerMessage,
    PreVote,
    PreVoteReply,
    RegisterDisk,
    RegisterDiskReply,
    RequestVote,
    SnapshotReply,
    VoteReply,
)
from tests.actors.cluster import Cluster, Node
from tests.actors.consensus.builders import get, put
from tests.actors.consensus.clients import encode_request
from tests.sizes import sized

FORGERIES: Final = 1500
SETTINGS: Final = Settings(start_wait_ms=0, start_wait_per_peer_ms=0, requests_open_max=50)


class Forger:
    """Generates any message that a peer could send to `victim`."""

    def __init__(self, random: Random, victim: Node) -> None:
        self._random: Final = random
        self._victim: Final = victim
        self._stamps: Final = count(1)
        self._patience = 0
        self._plays_leader = False

    def forge(self) -> bytes:
        """Return the datagram of one message that the codec accepts."""
        while True:
            datagram = stamped(encode(self._message()), next(self._stamps))
            assert stamp_of(datagram), "a datagram without a stamp would be dropped unread"
            if not isinstance(decode(datagram), Rejection):
                return datagram

    def _message(self) -> PeerMessage:
        """Alternate between acting as the leader and letting the victim win and lead."""
        self._patience -= 1
        if self._patience <= 0:
            self._patience = self._random.randrange(20, 200)
            self._plays_leader = self._random.random() < 0.5
        says: list[Callable[[], PeerMessage]] = [self._pre_vote_reply, self._vote_reply, self._accepted, self._rejected]
        says += [self._part_taken]
        if self._plays_leader:
            says += [self._append, self._append, self._append, self._request_vote, self._pre_vote, self._leader_check]
            says += [self._introduce, self._introduced, self._install]
        return self._random.choice(says)()

    def _peer(self) -> NodeId:
        return self._random.choice([name for name in self._victim.cluster.nodes if name != self._victim.name])

    def _term(self) -> Term:
        term = self._victim.consensus._state.term
        if self._plays_leader and self._random.random() < 0.1:
            term = Term(term + self._random.choice([-9, -1, 1, 1, 1, 10**7]))
        return Term(max(0, term))

    def _index(self) -> LogIndex:
        log = self._victim.consensus._state.log
        near = self._random.choice([0, log.commit_index, log.last_index, log.durable_index])
        return LogIndex(max(0, near + self._random.randrange(-2, 3)))

    def _term_at(self, index: LogIndex) -> Term:
        terms = self._victim.consensus._state.log.terms
        if index <= terms.last_index and self._random.random() < 0.8:
            return terms.term_at(index)
        return self._term()

    def _at(self) -> Instant:
        now = self._victim.now()
        return Instant(self._random.choice([0.0, now, now - 0.001, now - self._random.random(), now + 5]))

    def _pre_vote(self) -> PreVote:
        return self._candidacy(PreVote)

    def _request_vote(self) -> RequestVote:
        return self._candidacy(RequestVote)

    def _candidacy(self, kind):
        last = self._index()
        header = {"src": self._peer(), "dst": self._victim.name, "leader": self._peer(), "term": self._term()}
        return kind(**header, last_log_index=last, last_log_term=self._term_at(last))

    def _pre_vote_reply(self) -> PreVoteReply:
        return PreVoteReply(
            src=self._peer(),
            dst=self._victim.name,
            leader=self._peer(),
            term=self._term(),
            proposed=Term(self._victim.consensus._state.term + 1),
            granted=self._random.random() < 0.8,
        )

    def _vote_reply(self) -> VoteReply:
        return VoteReply(
            src=self._peer(),
            dst=self._victim.name,
            leader=self._peer(),
            term=self._term(),
            granted=self._random.random() < 0.8,
        )

    def _append(self) -> AppendEntries:
        prev = self._index()
        prev_term = self._term_at(prev)
        entries = self._entries(prev_term)
        return AppendEntries(
            src=self._peer(),
            dst=self._victim.name,
            leader=self._peer(),
            term=Term(max(self._term(), prev_term)),
            prev_log_index=prev,
            prev_log_term=prev_term,
            entries=entries,
            commit_index=self._index(),
            at=self._at(),
            quiet=False,
        )

    def _entries(self, least: Term) -> tuple[Entry, ...]:
        term, entries = max(least, 1), list[Entry]()
        for _ in range(self._random.randrange(4)):
            term += self._random.choice([0, 0, 0, 1])
            mid = RequestId(str(self._random.randrange(200)))
            write = Write(client=ClientId("0100"), MID=mid, key="key", value="a lie")
            entries.append(Entry(term=Term(term), write=self._random.choice([None, write])))
        return tuple(entries)

    def _install(self) -> InstallSnapshot:
        """Return a one-chunk snapshot from the victim's leader, with invented terms and writes."""
        state = self._victim.consensus._state
        leader = self._peer() if state.leader in {None, state.me} else state.leader_or_nobody
        term = Term(max(self._term(), 1))
        terms = sorted({self._random.choice([-1, 0, 1, term]) for _ in range(3)} | {self._random.choice([1, term])})
        runs = ((f"t/{index:016d}", str(each)) for index, each in enumerate(terms, start=1) if each <= term)
        mid = str(self._random.randrange(200))
        write = (f"w/{self._random.randrange(3):016d}", f'[[{self._random.randrange(-1, 5)},"0100","{mid}"]]')
        records = (*runs, ("v/key", "a lie"), *self._random.choice([(), (write,)]))
        return InstallSnapshot(
            src=leader,
            dst=self._victim.name,
            leader=leader,
            term=term,
            last_included_index=LogIndex(state.log.commit_index + self._random.randrange(1, 6)),
            last_included_term=Term(terms[-1]),
            offset=LogIndex(0),
            records=records,
            checksum=records_checksum(records, 0),
            done=self._random.random() < 0.8,
            at=self._at(),
        )

    def _part_taken(self) -> SnapshotReply:
        return SnapshotReply(
            src=self._peer(),
            dst=self._victim.name,
            leader=self._victim.name,
            term=self._term(),
            last_included_index=self._index(),
            offset=LogIndex(self._random.choice([0, 1, 10**6])),
            at=self._at(),
        )

    def _accepted(self) -> AppendAccepted:
        return AppendAccepted(
            src=self._peer(),
            dst=self._victim.name,
            leader=self._victim.name,
            term=self._term(),
            match_index=self._index(),
            commit_index=self._index(),
            at=self._at(),
        )

    def _rejected(self) -> AppendRejected:
        conflict = self._index()
        return AppendRejected(
            src=self._peer(),
            dst=self._victim.name,
            leader=self._victim.name,
            term=self._term(),
            prev_log_index=self._index(),
            conflict_index=LogIndex(conflict + 1),
            conflict_term=self._random.choice([Term(0), self._term_at(conflict)]),
            at=self._at(),
        )

    def _leader_check(self) -> LeaderCheck:
        return LeaderCheck(src=self._peer(), dst=self._victim.name, leader=self._victim.name, term=self._term())

    def _introduce(self) -> RegisterDisk:
        return RegisterDisk(src=self._peer(), dst=self._victim.name, leader=NOBODY, disk=self._disk())

    def _introduced(self) -> RegisterDiskReply:
        known = self._random.random() < 0.5
        return RegisterDiskReply(src=self._peer(), dst=self._victim.name, leader=NOBODY, disk=self._disk(), known=known)

    def _disk(self) -> DiskId:
        return DiskId(self._random.choice(("this", "that")))


@pytest.mark.parametrize("seed", range(sized(40)))
def test_forged_peer_messages_never_crash_a_replica(seed: int) -> None:
    """Scenario 39: no actor fails, terms and commit indexes only grow, and memory stays bounded."""
    random = Random(f"liar {seed}")
    cluster = Cluster(3, seed, SETTINGS)
    victim = random.choice(list(cluster.nodes.values()))
    forger = Forger(random, victim)
    for node in cluster.nodes.values():
        node.is_dead = node is not victim and random.random() < 0.7
    cluster.run(1.8)
    for number in range(FORGERIES):
        before = victim.consensus._state.term, victim.consensus._state.log.commit_index
        victim.receive(forger.forge())
        if random.random() < 0.3:
            mid = str(number % 200)
            is_read = random.random() < 0.5
            victim.receive(encode_request(get(mid, dst=victim.name) if is_read else put(mid, dst=victim.name)))
        if random.random() < 0.5:
            cluster.run(random.choice([0.0005, 0.002, 0.05, 0.2]))
        after = victim.consensus._state.term, victim.consensus._state.log.commit_index
        assert after[0] >= before[0]
        assert after[1] >= before[1]
    cluster.run(1.0)
    assert len(victim.consensus._requests._open) <= SETTINGS.requests_open_max
    assert len(cluster.ready) < 10
