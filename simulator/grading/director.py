"""Steps that directed tests share: partitions, retried requests, and the election of a chosen replica."""

from collections import Counter
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import islice, pairwise
from typing import Final

from simulator.clients.requests import Kind
from simulator.grading.history import Request
from simulator.grading.messages import Message
from simulator.grading.outcomes import BUSY, FailureError, MessageLimitError, NotReachedError
from simulator.grading.proof import Proof
from simulator.grading.run import DirectedRun, Route
from simulator.grading.traffic import Counts, busiest_link
from simulator.network.cluster import LeaderTerm, State
from simulator.run.scheduling_delay import Usage
from simulator.scenarios.ids import NodeId

_START_S: Final = 60.0
"""Maximum seconds from the start of the processes to their hello messages."""
_FIRST_LEADER_S: Final = 5.0
"""Maximum seconds to wait for the sign of a leader before the first put."""
_LIVELOCK_MESSAGES: Final = 100_000
"""Number of messages within a majority, without an acknowledged request, beyond which it may be in a livelock."""
_LIVELOCK_WAITS: Final = 5
"""Maximum factor by which a wait for progress is extended to count those messages on a busy machine."""
_PROGRESS_S: Final = 30.0
_PROGRESS_TIMEOUTS: Final = 20
"""Maximum wait for a connected majority to serve a request, in seconds and election timeouts; the longer applies."""
BUSY_SHARE: Final = 0.1
"""Share of a wait that a process may spend waiting for a CPU; beyond it, a lack of progress proves nothing."""
_HEARTBEATS_MEASURED: Final = 4
_OVERDUE_HEARTBEATS: Final = 1.2
"""Heartbeat intervals after which a leader that sends only to other peers is taken to skip a follower."""
_OBSERVE_MAX_S: Final = 10.0
_OBSERVE_MIN_S: Final = 0.3
_HEARTBEAT_MIN_S: Final = 0.02
_TIMEOUT_MIN_S: Final = 0.1
_WAIT_MIN_S: Final = 3.0
"""Lower bounds, so that no wait is shorter than an ordinary scheduling delay."""
_QUICK_RETRIES: Final = 5
"""Number of refusals after which the pause between attempts grows by a heartbeat interval."""
_ROUNDS: Final = 6
"""Rounds of heartbeats for a leader without a majority: more than one for each follower that it could miscount."""
_LONG_LOG: Final = 70
_MESSAGE_BYTES_MAX: Final = 8_000
_ELECTION_TRIES: Final = 8
_STEP_DOWN_TRIES: Final = 4
_SHORT_TRIES: Final = 2
"""Number of campaigns with a short wait for votes. Later ones wait longer, because a voter that measures time in ticks
still considers its old leader alive after a pause.
"""
_REPLACED: Final = "a new leader was replaced before it could be read from"
_UNSTABLE: Final = "the leader changed although no fault was injected"


def listed(names: Collection[NodeId]) -> str:
    """Join replica IDs for a sentence."""
    *first, last = sorted(names)
    return f"{', '.join(first)} and {last}" if first else last


@dataclass(frozen=True, slots=True)
class _Wait:
    """A wait for a connected majority to acknowledge a request, with the run's counters at its beginning."""

    group: Collection[NodeId]
    kind: Kind
    began: float
    usage: Usage
    counts: Counts
    attempts: list[Request] = field(default_factory=list)


class Director:
    """Injects faults and sends requests. All waits scale with the replica's timing, which is measured first."""

    def __init__(self, run: DirectedRun) -> None:
        self.run: Final = run
        self._heartbeat_s = 0.5
        self.timeout_s = 3.0
        """Estimate of the shortest election timeout; generous until it is measured."""
        self.election_kinds: tuple[str, ...] = ()
        """The message type of each round of an election, once known: one, or two with pre-vote."""
        self.is_sticky = False
        """True if voters may refuse a candidate while they hear a leader (thesis §4.2.3)."""
        self.has_seen_sticky_voters = False
        """True once voters that heard a leader have been asked by a candidate, and have not elected it."""
        self.acknowledges_heartbeats = True
        self.avoids_deposed_leader = False
        """True to give a follower the part of a deposed leader, whose campaign has spoiled the last attempt."""
        self._replayed: Final[dict[NodeId, Message]] = {}
        self._replay_at = 0.0

    @property
    def heartbeat_s(self) -> float:
        """Estimate of the interval between heartbeats."""
        return min(self._heartbeat_s, self.timeout_s / 2)

    @property
    def commit_s(self) -> float:
        """Seconds to wait for a leader with a majority to commit a put."""
        return max(6 * self.timeout_s, _WAIT_MIN_S)

    @property
    def rounds_s(self) -> float:
        """Seconds to wait for a reply that a leader must not give. Some mistakes add up over rounds of messages."""
        return _ROUNDS * self.heartbeat_s

    @property
    def campaign_s(self) -> float:
        """Seconds to wait for a replica without a leader to campaign."""
        return max(10 * self.timeout_s, _WAIT_MIN_S)

    @property
    def reply_s(self) -> float:
        """Seconds to wait for a peer's reply: as long as possible without provoking an election."""
        return self.timeout_s / 2

    @property
    def long_log(self) -> int:
        """The number of puts that overfills a typical AppendEntries, or 1 if the log must stay short.

        A replica that sends its whole log in one message could otherwise exceed the size of a datagram.
        """
        is_short = len(self.run.history) < 2 * _LONG_LOG and self.run.bytes_max < _MESSAGE_BYTES_MAX
        return _LONG_LOG if is_short else 1

    def others(self, *names: NodeId) -> list[NodeId]:
        """Return the living replicas other than `names`, in random order."""
        found = [name for name in self.run.cluster.living() if name not in names]
        self.run.rng.shuffle(found)
        return found

    def is_from_leader(self, message: Message) -> bool:
        """Return True if the sender acts as leader."""
        return self.run.traffic.is_from_leader(message)

    def leads(self, name: NodeId, since: float) -> bool:
        """Return True if a replica has acted as leader after `since`, and still names itself."""
        sent = [each for each in self.run.latest_of_kind.values() if each.src == name and each.at > since]
        return any(map(self.is_from_leader, sent)) and max(sent, key=lambda each: each.at).leader == name

    def last_sent(self, senders: Collection[NodeId], receivers: Collection[NodeId]) -> float:
        """Return the time of the last message from a sender to a receiver, whether or not it was delivered."""
        sent = (each for (src, dst), each in self.run.latest.items() if src in senders and dst in receivers)
        return max((each.at for each in sent), default=0.0)

    def leaderships(self, since: float) -> list[LeaderTerm]:
        """Return the leaderships that have begun since a time."""
        return [each for each in self.run.cluster.leader_terms if each.at >= since]

    def skips(self, leader: NodeId, follower: NodeId) -> bool:
        """Return True if a leader sends to other peers, but a heartbeat to a follower that has replied is overdue.

        The Raft of Maelstrom's tutorial sends no heartbeats while it resends entries to a lagging peer. Its other
        followers then campaign, unless requests keep arriving.
        """
        sent, reply = self.run.latest.get((leader, follower)), self.run.latest.get((follower, leader))
        if sent is None or reply is None or reply.at < sent.at or not self.is_from_leader(sent):
            return False
        return self.run.latest_of_kind[leader, sent.kind].at > sent.at + _OVERDUE_HEARTBEATS * self.heartbeat_s

    # The network.

    def connect(self, *groups: Collection[NodeId], route: Route = "deliver") -> None:
        """Route messages within each group, and drop all others. The groups' members are thawed."""
        self.run.policy = lambda message: (
            route if any(message.src in group and message.dst in group for group in groups) else "drop"
        )
        self.run.thaw(name for group in groups for name in group)

    def override(self, applies: Callable[[Message], bool], route: Route) -> None:
        """Change the route of some messages that the current policy does not drop."""
        before = self.run.policy
        self.run.policy = lambda message: (
            usual if (usual := before(message)) == "drop" or not applies(message) else route
        )

    async def await_held(self, senders: Collection[NodeId], receivers: Collection[NodeId], timeout_s: float) -> bool:
        """Wait until a message is held from each sender to each receiver."""
        links = {(src, dst) for src in senders for dst in receivers}
        what = f"messages from {listed(senders)} to {listed(receivers)}"
        return await self.run.until(lambda: links <= {(each.src, each.dst) for each in self.run.held}, timeout_s, what)

    async def heartbeats(self, count: float) -> None:
        """Wait for about `count` heartbeat intervals."""
        await self.run.sleep(count * self.heartbeat_s)

    async def keep_leading(self, leader: NodeId, follower: NodeId, count: float) -> None:
        """Wait for `count` heartbeat intervals. If the leader skips a connected follower, a put makes it send again."""
        run = self.run
        deadline = run.now + count * self.heartbeat_s
        while run.now < deadline and await run.until(lambda: self.skips(leader, follower), deadline - run.now):
            await self.acknowledged(self.put(leader), self.heartbeat_s / 2)
            await self.heartbeats(0.1)

    async def copy_heartbeats(self, leader: NodeId, followers: Collection[NodeId]) -> list[Message]:
        """Return a copy of an idle leader's next heartbeat to each follower."""
        run, before = self.run, self.run.policy
        run.held.clear()
        self.override(lambda message: message.src == leader and self.is_from_leader(message), "copy")
        has_arrived = await self.await_held([leader], followers, self.timeout_s + self.heartbeat_s)
        run.policy = before
        if not has_arrived:
            raise NotReachedError(_UNSTABLE)
        copies = run.take([leader], followers)
        run.held.clear()
        return copies

    def replay(self, messages: Collection[Message]) -> None:
        """Deliver a leader's messages now and once per heartbeat, so that their receivers do not campaign."""
        self._replayed.update((each.dst, each) for each in messages)
        self._replay_at = self.run.now
        self._replay(self.run.now)

    def _replay(self, now: float) -> None:
        if self._replayed and now >= self._replay_at:
            self.run.release(self._replayed.values())
            self._replay_at = now + self.heartbeat_s
            self.run.scheduler.at(self._replay_at, self._replay)

    def stop_replay(self, receivers: Collection[NodeId]) -> None:
        """End the replay of messages to some replicas."""
        for name in receivers:
            self._replayed.pop(name, None)

    def inject(self, text: str) -> None:
        """Narrate the rule's own fault, which can make a leader acknowledge a put that only a minority has."""
        self.run.narrate(text)
        self.run.fault_at = self.run.now

    # Clients.

    def put(self, replica: NodeId, key: str = "") -> Request:
        """Send one put, by default of a new key."""
        return self.run.request(replica, "put", key or self.run.history.new_key())

    async def acknowledged(self, request: Request, timeout_s: float) -> bool:
        """Wait for the reply to a request; return True if it is `ok`."""
        await self.run.until(lambda: request.reply, timeout_s, f"{request.replica} to reply to a {request.kind}")
        return request.is_ok

    async def write(self, replica: NodeId, key: str = "") -> Request:
        """Send one put to a leader, which must acknowledge it for the test to go on."""
        request = self.put(replica, key)
        if not await self.acknowledged(request, self.commit_s):
            raise NotReachedError("a leader lost its leadership or did not acknowledge a put in time")
        return request

    async def write_many(self, leader: NodeId, count: int) -> list[str]:
        """Commit `count` puts, or as many as a slow leader commits in two election timeouts; return their keys."""
        deadline = self.run.now + 2 * self.timeout_s
        return [(await self.write(leader)).key for _ in range(count) if self.run.now < deadline]

    async def require_leader(self, leader: NodeId, put: Request) -> None:
        """Check that a replica acted as leader after it was sent a put, and so has appended it."""
        led_at = self.run.traffic.led_at
        if not await self.run.until(lambda: put.is_ok or led_at.get(leader, 0.0) > put.sent_at, self.heartbeat_s):
            raise NotReachedError("the replica that was sent a put was no longer the leader")

    async def await_leading(self, leader: NodeId, since: float) -> Message:
        """Return a message in which a replica acts as leader after a fault. A deposed leader would not be tested."""
        led_at = self.run.traffic.led_at
        await self.run.until(lambda: led_at.get(leader, 0.0) > since, 2 * self.heartbeat_s)
        sent = (each for each in reversed(self.run.transcript.recent) if each.src == leader and each.at > since)
        if (found := next(filter(self.is_from_leader, sent), None)) is None:
            raise NotReachedError("the leader stepped down before the fault could show")
        return found

    async def await_sent(self, put: Request, followers: Collection[NodeId], timeout_s: float) -> None:
        """Wait until a leader has sent a put to the followers. If values cannot be recognized, wait for `timeout_s`."""
        run, leader = self.run, put.replica
        waiting = set(followers)

        def is_sent() -> bool:
            waiting.difference_update([each for each in waiting if run.latest[leader, each].carries(put.value)])
            return not waiting

        if not await run.until(is_sent, timeout_s) and run.traffic.shows_values:
            raise NotReachedError("a leader did not send an entry to a follower that it could reach")
        await self.require_leader(leader, put)

    async def commit(self, group: Collection[NodeId]) -> NodeId:
        """Put new keys until a connected majority acknowledges one; return its leader."""
        request = await self.retry(group, "put")
        named = NodeId(request.reply.leader) if request.reply else request.replica
        return named if named in group else request.replica

    async def read(self, group: Collection[NodeId], keys: Sequence[str]) -> NodeId:
        """Read keys from a connected majority, and return its leader.

        A put comes first, so that a bug in a new leader's first reads fails only the rule `new-leader-reads`.
        """
        leader = await self.commit(group)
        await self._get(group, keys)
        return leader

    async def read_back(self, group: Collection[NodeId], keys: Sequence[str]) -> Proof:
        """Read as `read` does, as the last step of a situation. The run has checked each reply."""
        await self.commit(group)
        return Proof(f"{listed(group)} returned the right values", await self._get(group, keys))

    async def _get(self, group: Collection[NodeId], keys: Sequence[str]) -> list[Request]:
        return [await self.retry(group, "get", key) for key in keys]

    async def retry(self, group: Collection[NodeId], kind: Kind, key: str = "") -> Request:
        """Repeat a request until a connected majority acknowledges it. Without `key`, each attempt has a new one."""
        run, usual_limit = self.run, self.run.message_limit
        wait = _Wait(group, kind, run.now, run.scheduling_delay.usage(), run.traffic.counts.copy())
        # Allow enough messages to recognize a livelock, even if the test is close to its limit.
        run.message_limit = max(usual_limit, run.router.traffic.total + 2 * _LIVELOCK_MESSAGES)
        try:
            request = await self._retry(wait, key)
        except MessageLimitError:
            if not self._is_flooded(wait):
                raise
            raise self._livelock(wait) from None
        run.message_limit = usual_limit
        return request

    async def _retry(self, wait: _Wait, key: str) -> Request:
        run, group, attempts = self.run, wait.group, wait.attempts
        # A leader may need a heartbeat to step back over each entry, and another to send it.
        repair_s = 2 * self.heartbeat_s * len(run.history)
        limit_s = max(_PROGRESS_S, _PROGRESS_TIMEOUTS * self.timeout_s) + repair_s
        timeout_s = 2 * self.timeout_s
        while not any(each.is_ok for each in attempts):
            if run.now - wait.began > min(self.campaign_s + repair_s, limit_s) and self._is_flooded(wait):
                raise self._livelock(wait)
            if run.now - wait.began > limit_s and not self._may_be_slow_livelock(wait, limit_s):
                raise self._stalled(wait)
            leader = self.likely_leader(group)
            attempts.append(run.request(self._target(group, leader, attempts), wait.kind, key or run.history.new_key()))
            if not await self._await_change(group, leader, attempts, timeout_s):
                timeout_s = min(1.5 * timeout_s, limit_s / 6)
        return next(each for each in attempts if each.is_ok)

    async def _await_change(
        self, group: Collection[NodeId], leader: NodeId | None, attempts: Sequence[Request], timeout_s: float
    ) -> bool:
        """Wait for an `ok`, a new leader, a refusal or a skipped follower; return False after `timeout_s`."""
        last = attempts[-1]

        def has_changed() -> bool:
            is_elsewhere = self.likely_leader(group) not in {leader, last.replica, None}
            return is_elsewhere or any(each.is_ok for each in attempts)

        def needs_request() -> bool:
            is_due = self.run.now > last.sent_at + self.heartbeat_s
            return is_due and leader is not None and self._skips_any(leader, group)

        what = f"{listed(group)} to acknowledge a {last.kind}"
        if not await self.run.until(lambda: last.reply or has_changed() or needs_request(), timeout_s, what):
            return False
        pause_s = self.heartbeat_s * (1 + len(attempts) // _QUICK_RETRIES)
        await self.run.until(lambda: has_changed() or needs_request(), pause_s, what)
        return True

    def _skips_any(self, leader: NodeId, group: Collection[NodeId]) -> bool:
        return any(self.skips(leader, each) for each in group)

    def likely_leader(self, group: Collection[NodeId]) -> NodeId | None:
        """Return the member of a group that acts as leader, or else the one that the traffic suggests."""
        return self._presumed_leader(group) or (guess if (guess := self.run.guess_leader()) in group else None)

    def _presumed_leader(self, group: Collection[NodeId]) -> NodeId | None:
        since = self.run.now - 2 * self.timeout_s
        claims = (each for each in self.run.latest_of_kind.values() if each.src in group and each.at > since)
        last = max(filter(self.is_from_leader, claims), key=lambda each: each.at, default=None)
        return None if last is None else last.src

    def _target(self, group: Collection[NodeId], leader: NodeId | None, attempts: Sequence[Request]) -> NodeId:
        """Choose the presumed leader, unless it was just tried; else follow a redirect; else try another replica."""
        last = attempts[-1] if attempts else None
        if leader is not None and (last is None or last.replica != leader or self._skips_any(leader, group)):
            return leader
        if last is not None and last.reply is not None and last.reply.leader in group:
            return NodeId(last.reply.leader)
        tries = Counter(each.replica for each in attempts)
        fewest = min(tries[name] for name in group)
        return self.run.rng.choice(sorted(name for name in group if leader is not None or tries[name] == fewest))

    def _messages_of(self, wait: _Wait) -> Counts:
        """Count the messages within the majority since the wait began."""
        sent = self.run.traffic.counts - wait.counts
        return Counter({link: count for link, count in sent.items() if set(link[:2]) <= set(wait.group)})

    def _is_flooded(self, wait: _Wait) -> bool:
        return self._messages_of(wait).total() > _LIVELOCK_MESSAGES

    def _may_be_slow_livelock(self, wait: _Wait, limit_s: float) -> bool:
        """Return True if the machine is busy, and the wait will count as a livelock if it goes on at this rate."""
        rate = self._messages_of(wait).total() / (self.run.now - wait.began)
        return self._is_delayed(wait.usage, wait.began) and rate * _LIVELOCK_WAITS * limit_s > _LIVELOCK_MESSAGES

    def _is_delayed(
        self, usage: Usage, began: float, among: Collection[NodeId] = (), share: float = BUSY_SHARE
    ) -> bool:
        return self.run.scheduling_delay.longest_since(usage, among) >= share * (self.run.now - began)

    def excuse(
        self, usage: Usage, began: float, aim: str, among: Collection[NodeId] = (), share: float = BUSY_SHARE
    ) -> bool:
        """Raise `NotReachedError` if other programs have caused a delay. Return True if a replica is the load."""
        delay, waited_s = self.run.scheduling_delay, self.run.now - began
        if spinning := delay.spinning_since(usage, waited_s):
            self.run.narrate(f"{spinning} has kept a CPU busy for {waited_s:.0f} s")
        elif self._is_delayed(usage, began, among, share):
            delayed = f"a process waited {delay.longest_since(usage, among):.0f} s of {waited_s:.0f} s for a CPU"
            raise NotReachedError(f"{BUSY} to {aim}: {delayed}")
        return bool(spinning)

    def _livelock(self, wait: _Wait) -> FailureError:
        """Return the failure for a flood of messages. A busy machine is no excuse, as the flood itself is the load."""
        sent = self._messages_of(wait)
        self.run.message_limit += _LIVELOCK_MESSAGES  # for the observations that the hint needs
        self.run.narrate(f"in {self.run.now - wait.began:.0f} s, {busiest_link(sent)}")
        return self._no_progress(wait, f"exchanged {sent.total():,} messages")

    def _stalled(self, wait: _Wait) -> FailureError:
        is_spinning = self.excuse(wait.usage, wait.began, "judge")
        failure = self._no_progress(wait, f"were connected for {self.run.now - wait.began:.0f} s")
        failure.is_spinning = is_spinning
        return failure

    def _no_progress(self, wait: _Wait, predicate: str) -> FailureError:
        replies = [each.reply.type if each.reply else "" for each in wait.attempts]
        self.run.narrate(
            f"of {len(replies)} attempts, {replies.count('redirect')} got 'redirect', {replies.count('fail')} 'fail' "
            f"and {replies.count('')} no reply"
        )
        text = f"{listed(wait.group)} {predicate} and acknowledged no {wait.kind}"
        return FailureError("no progress", text, since=wait.began, group=wait.group)

    # Phases of a test.

    async def await_service(self) -> None:
        """Wait until the cluster acknowledges a put, whether or not a leader can be recognized."""
        run = self.run
        await run.until(lambda: self.likely_leader(run.names), _FIRST_LEADER_S, "a leader")
        await run.await_put(lambda: self.commit(run.names))

    async def start(self) -> NodeId:
        """Wait for the first leader and measure its heartbeat interval; return the leader."""
        run = self.run
        await run.until(lambda: self.likely_leader(run.names), _FIRST_LEADER_S, "a leader")
        leader = await run.identify_leader(lambda: self.commit(run.names))
        await self.observe(leader)
        return leader

    async def await_hello(self, names: Collection[NodeId]) -> None:
        """Wait until replicas have started."""
        run, usage, began = self.run, self.run.scheduling_delay.usage(), self.run.now
        if not await run.until(lambda: all(map(run.cluster.is_living, names)), _START_S, f"each replica's {run.HELLO}"):
            silent = [name for name in names if not run.cluster.is_living(name)]
            self.excuse(usage, began, "start the replicas", silent)
            raise FailureError(
                "no hello", f"{listed(silent)} sent no {run.HELLO} within {_START_S:.0f} s", replica=silent[0]
            )

    async def restart(self, names: Sequence[NodeId]) -> None:
        """Kill replicas, and wait until they have started again with their data."""
        for name in names:
            self.run.kill(name)
        self.run.narrate(f"{listed(names)} {'is' if len(names) == 1 else 'are'} killed and restarted")
        for name in names:
            self.run.restart(name)
        await self.await_hello(names)

    async def observe(self, leader: NodeId) -> None:
        """Learn the types of a leader's messages during a put, and the interval between its heartbeats afterwards."""
        run, follower = self.run, self.others(leader)[0]
        self.override(lambda message: message.src == leader, "copy")
        put = await self.retry(run.names, "put")
        began = run.now

        def beats() -> Iterator[float]:
            return (each.at for each in run.held if each.dst == follower and each.at > began)

        def has_enough_beats() -> bool:
            return len(list(islice(beats(), _HEARTBEATS_MEASURED))) == _HEARTBEATS_MEASURED

        await run.sleep(_OBSERVE_MIN_S)
        has_heartbeats = await run.until(has_enough_beats, _OBSERVE_MAX_S - _OBSERVE_MIN_S, f"heartbeats of {leader}")
        gaps = [later - each for each, later in pairwise([began, *beats()])]
        self._heartbeat_s = max(_HEARTBEAT_MIN_S, *gaps) if gaps else self._heartbeat_s
        run.traffic.leader_kinds = frozenset(each.kind for each in run.held if each.leader == leader)
        reply = run.latest.get((follower, leader))
        self.acknowledges_heartbeats = reply is not None and reply.at > began + self.heartbeat_s
        if run.held:
            run.traffic.inspect(run.held, put.key)
        run.held.clear()
        self.connect(run.names)
        if not has_heartbeats and run.traffic.is_only_prompted(run.now):
            text = f"the leader sent fewer than {_HEARTBEATS_MEASURED} heartbeats in {run.now - began:.0f} s"
            raise FailureError("no progress", text, since=began)
        if not run.cluster.leader_terms:
            raise NotReachedError(
                "a put was acknowledged, but no replica names itself in the field 'leader' of its messages to peers"
            )

    async def measure_timeout(self, leader: NodeId) -> None:
        """Isolate all replicas and measure the time until a follower campaigns."""
        run = self.run
        await self.await_replication(leader, self.others(leader))
        heard_at = min((each.at for each in run.latest.values() if each.src == leader), default=run.now)
        await self._await_campaigns(leader, 1, [])
        self.timeout_s = max(run.held[0].at - heard_at, _TIMEOUT_MIN_S)

    async def await_candidates(self, leader: NodeId, count: int, preferred: Collection[NodeId] = ()) -> list[NodeId]:
        """Cut off the leader and return the first `count` followers to campaign. Messages between followers are held.

        Unless voters are sticky, the other followers hear the leader until then, so that they do not campaign too.
        """
        connected = (
            [] if self.is_sticky else sorted(self.others(leader), key=lambda name: name not in preferred)[count:]
        )
        isolated = set(self.run.cluster.living()) - {leader, *connected}
        self.run.narrate(f"{leader}, the leader, is cut off from {listed(isolated)}")
        candidates = await self._await_campaigns(leader, count, connected)
        if connected:
            self.run.narrate(f"{leader} is cut off from {listed(connected)} too")
        return candidates

    async def _await_campaigns(self, leader: NodeId, count: int, connected: Sequence[NodeId]) -> list[NodeId]:
        """Wait until `count` followers campaign. Any message from one follower to another counts as a campaign."""
        run, followers = self.run, self.others(leader)
        self.connect([leader, *connected])
        await self.heartbeats(0.25)  # lets the replies to the leader's last messages pass
        run.held.clear()
        self.connect([leader, *connected], followers)
        self.override(lambda message: leader not in {message.src, message.dst}, "hold")
        has_begun = await run.until(
            lambda: len({each.src for each in run.held}) >= count, self.campaign_s, "a campaign"
        )
        self.connect(followers, route="hold")
        if not has_begun:
            raise NotReachedError(
                "the followers did not campaign when the leader was cut off; perhaps they check their timers only "
                "after a blocking read, such as recvfrom"
            )
        if self.is_from_leader(run.held[0]):
            raise NotReachedError(_UNSTABLE)
        return list(dict.fromkeys(each.src for each in run.held))[:count]

    async def heal(self) -> NodeId:
        """End all faults and require progress; return the leader."""
        self._end_faults()
        self.connect(self.run.names)
        self.run.narrate("all replicas are connected")
        if starting := [name for name, each in self.run.cluster.replicas.items() if each.state is State.STARTING]:
            await self.await_hello(starting)
        return await self.commit(self.run.cluster.living())

    async def require_progress_of_busiest_link(self) -> None:
        """Require a put of a bare majority that includes the busiest link. Larger ones can serve despite a livelock."""
        run = self.run
        link, _ = run.traffic.counts.most_common(1)[0]
        group = sorted(run.cluster.living(), key=lambda name: name not in link[:2])[: len(run.names) // 2 + 1]
        if len(group) > len(run.names) // 2:
            self._end_faults()
            self.connect(group)
            run.narrate(f"after a flood of messages, {listed(group)} are connected to each other alone")
            await self.commit(group)

    def _end_faults(self) -> None:
        self.run.held.clear()
        self.run.is_delayed = lambda _: False
        self._replayed.clear()

    async def await_replication(self, leader: NodeId, followers: Collection[NodeId]) -> None:
        """Wait until the leader sends no more values to the followers and they have replied, or until a timeout."""
        run, began = self.run, self.run.now
        leading_since = began

        def is_idle(follower: NodeId) -> bool:
            nonlocal leading_since
            if run.now > began and self.skips(leader, follower):
                return True
            sent = run.latest.get((leader, follower))
            if sent is not None and not self.is_from_leader(sent):
                leading_since = max(leading_since, sent.at)  # after a re-election, replication starts again
            reply = run.latest.get((follower, leader)) if self.acknowledges_heartbeats else sent
            if sent is None or reply is None or min(sent.at, reply.at) < leading_since + self.heartbeat_s:
                return False
            return not sent.carries(run.history.marker)

        await run.until(lambda: all(map(is_idle, followers)), 2 * self.timeout_s + 2 * self.heartbeat_s, "replication")
        if not self.leads(leader, began):
            raise NotReachedError(_UNSTABLE)

    async def commit_unannounced(self, leader: NodeId, followers: Collection[NodeId], key: str = "") -> Request:
        """Commit a put on the leader and `followers`, and cut off the leader before it can announce the commit."""
        run = self.run
        self.connect(*([leader, follower] for follower in followers), route="hold")
        request, deadline = self.put(leader, key), run.now + self.commit_s
        while request.reply is None and await run.until(lambda: run.held or request.reply, deadline - run.now):
            run.release(run.take(followers, [leader]))
            if not await run.until(lambda: request.reply, self.heartbeat_s / 4):
                run.release(run.take([leader], followers))
            if run.now >= deadline:
                break
        self.connect()
        run.held.clear()
        if not request.is_ok:
            raise NotReachedError("a leader did not acknowledge a put with a bare majority")
        return request

    # Elections.

    async def elect(self, candidate: NodeId, voters: Collection[NodeId], awake: Collection[NodeId] = ()) -> None:
        """Make `candidate` the leader and hold its first messages. All but the voters and `awake` stay frozen."""
        if not await self.campaign(candidate, voters, _ELECTION_TRIES, awake):
            raise NotReachedError("a replica with an up-to-date log was not elected by a majority")

    async def campaign(
        self, candidate: NodeId, voters: Collection[NodeId], tries: int, awake: Collection[NodeId] = ()
    ) -> bool:
        """Deliver up to `tries` campaigns of `candidate` to the voters; return True if it wins.

        The voters reach only the candidate, and are frozen between its campaigns. A voter may campaign as soon as it is
        thawed, so from the second try on, campaigns are skipped to let the candidate's term get ahead.
        """
        run = self.run
        links = [[candidate, voter] for voter in voters]
        attempt = 0
        for _ in range(tries + _STEP_DOWN_TRIES):
            self.connect(*links, route="hold")
            run.freeze(self.others(candidate, *awake))
            for skipped in range(1 + (attempt + 1) // 2):
                await run.sleep(self.reply_s if skipped else 0.0)
                run.held.clear()
                if not await self.await_held([candidate], voters, self.campaign_s):
                    raise NotReachedError("a replica without a leader did not campaign")
            requests = run.take([candidate], voters)
            run.held.clear()
            run.release(requests)
            self.connect(*links)
            if any(map(self.is_from_leader, requests)):
                # A leader of an earlier term first has to step down. It may campaign at once, and that is dropped.
                self.override(lambda message: message.src == candidate, "drop")
                await run.sleep(self.reply_s)
                continue
            self.override(self.is_from_leader, "hold")
            await run.until(lambda: run.held, self.reply_s * (1 if attempt < _SHORT_TRIES else 5))
            if any(each.src == candidate for each in run.held):
                run.narrate(f"{candidate} asks {listed(voters)} for votes, and acts as leader")
                return True
            attempt += 1
            if attempt == tries:
                return False
        raise NotReachedError("a leader of an earlier term did not step down")

    def forget_elections(self) -> None:
        """Discard what was learned about elections, so that the next attempt learns it again."""
        self.election_kinds, self.is_sticky, self.has_seen_sticky_voters = (), False, False

    def admit(self, *groups: Collection[NodeId]) -> None:
        """Connect the groups, and deliver what was held within them, such as a new leader's first messages."""
        self.connect(*groups)
        for group in groups:
            self.run.release(self.run.take(group, group))
        self.run.held.clear()

    async def hand_over(self, replica: NodeId, voters: Collection[NodeId]) -> None:
        """Elect a replica, and let it commit a put with its voters."""
        await self.elect(replica, voters)
        self.admit([replica, *voters])
        if await self.commit([replica, *voters]) != replica:
            raise NotReachedError(_REPLACED)

    async def read_at(self, replica: NodeId, voters: Collection[NodeId], keys: Sequence[str]) -> Proof:
        """Elect a replica and read keys from it, which is the only way to see its state machine."""
        await self.hand_over(replica, voters)
        began = self.run.now
        gets = await self._get([replica, *voters], keys)
        if any(self.run.traffic.led_at.get(each, 0.0) > began for each in voters):
            raise NotReachedError(_REPLACED)
        return Proof(f"{replica} returned the right values as leader", gets)

    async def catch_up(self, leader: NodeId, replica: NodeId, helper: NodeId) -> None:
        """Commit a put with a majority that needs `replica`, which proves that it has accepted the leader's log."""
        group = [leader, replica, helper]
        self.connect(group)
        self.run.freeze(self.others(*group))
        self.run.narrate(f"{replica} is connected to {leader} and {helper}, to catch up")
        await self.await_replication(await self.commit(group), [replica, helper])
