"""One conversation: each step is played on a healthy node, then on a failing cluster, and the replies are compared."""

import math
import re
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from itertools import zip_longest
from operator import attrgetter
from random import Random
from typing import Final
from unittest import mock

from client_failover.commands import kind_of
from client_failover.link import MESSAGES
from client_failover.nodes import NodeList
from client_failover.sharing.shared import SharedConnection
from client_failover.tracking import PUSH
from kvstore.keyspace.session_table import SessionRecord
from tests.conversations import busy, progress
from tests.conversations.exceptions import ENDING, EXCEPTIONS, Difference, masked
from tests.conversations.faults import Faults
from tests.conversations.programs import CURSOR, JOB_BYTES, USERS, Neighbor, Program, Turn
from tests.conversations.proxy import ProxyClient, StageProxy
from tests.conversations.stage import TIMEOUT_S, AsyncClient, ConversationStage, PlainClient, PoolClient

STEPS: Final = 12
RECOVERY_S: Final = 12.0
"""Maximum seconds from the end of all faults to the last reply of a step."""
STALE_MAX_S: Final = 1.0

_SESSIONS_MAX: Final = 40
_FEED_BYTES: Final = 500_000
SCALED_LIMITS: Final = {
    "client_failover.session.SESSION_USE_S": 3.0,
    "client_failover.sharing.hub.IDLE_S": 2.0,
    "client_failover.sharing.proxied.ALONE_AFTER_ERRORS": 2,
    "client_failover.sharing.proxied.ALONE_S": 0.1,
    "client_failover.sharing.proxied.SOCKET_IDLE_S": 0.1,
    "kvstore.commands.sessions.lifecycle.EVICTABLE_AFTER_MS": 9000,
    "kvstore.commands.sessions.lifecycle.SESSIONS_MAX": _SESSIONS_MAX,
    "kvstore.commands.sessions.lifecycle.REPLIES_BYTES_MAX": JOB_BYTES - 1000,
    "kvstore.store.change_buffer.CHANGED_CHARACTERS_MAX": _FEED_BYTES,
}
"""The limits that a conversation reaches with a short wait, one user's sessions, one job, and one flood of writes."""

_POSITION_AGE_S: Final = 2.5
_CURSOR: Final = re.compile(rb"\r\n(\d+-\d+-[0-9a-f]{8})\r\n")


class FindingError(Exception):
    """A difference from the healthy node that is not documented."""


class _EndError(Exception):
    """A documented difference after which the data cannot be compared any more."""


@dataclass(slots=True)
class Result:
    """The outcome of a conversation. `counts` has its faults, exceptions and commands."""

    finding: str = ""
    story: list[str] = field(default_factory=list)
    counts: Counter[str] = field(default_factory=Counter)


@dataclass(slots=True)
class _Speaker:
    """A client in both clusters."""

    name: str
    reference: PlainClient
    tested: ProxyClient | AsyncClient
    cursors: dict[bool, str] = field(default_factory=dict)
    """The last cursors, by `is_tested`."""
    watched_at: tuple[object, int] = (0, 0)
    """The tested client's `_place` when it sent WATCH."""
    requests: Sequence[list[str]] = ()
    is_blocked: bool = False

    def send(self, *, is_tested: bool) -> None:
        cursor = self.cursors.get(is_tested, "")
        requests = [[cursor if word == CURSOR else word for word in request] for request in self.requests]
        if requests:
            (self.tested if is_tested else self.reference).submit(*requests)


def play(seed: int) -> Result:
    """Play the conversation of this seed."""
    result = Result()
    with _scaled_limits(), _counting_shares(result.counts):
        try:
            _Conversation(seed, result).play()
        except FindingError as error:
            result.finding = str(error)
        except _EndError:
            result.counts["ended early"] += 1
    return result


@contextmanager
def _scaled_limits() -> Iterator[None]:
    with ExitStack() as stack:
        for name, value in SCALED_LIMITS.items():
            stack.enter_context(mock.patch(name, value))
        yield


@contextmanager
def _counting_shares(counts: Counter[str]) -> Iterator[None]:
    """Count the events of the proxy's shared connections."""
    interleave, recover, hand_back = SharedConnection.interleave, SharedConnection._recover, SharedConnection._hand_back

    def counted_interleave(self, shares):
        counts["shared: runs of several clients"] += len(shares) > 1
        return interleave(self, shares)

    def counted_recover(self):
        counts["shared: writes of several clients in doubt"] += len(set(self._owners)) > 1
        return recover(self)

    def counted_hand_back(self, share, handback):
        counts["shared: requests handed back"] += 1
        hand_back(self, share, handback)

    methods = {"interleave": counted_interleave, "_recover": counted_recover, "_hand_back": counted_hand_back}
    with mock.patch.multiple(SharedConnection, **methods):
        yield


def _short(requests: Sequence[Sequence[str]]) -> str:
    return "; ".join(" ".join(f"{word:.24}" for word in request) for request in requests)


class _Conversation:
    def __init__(self, seed: int, result: Result) -> None:
        self._rng: Final = Random(f"{seed}/conversation")
        self._result: Final = result
        self._healthy: Final = ConversationStage(seed, size=1)
        self._stage: Final = ConversationStage(seed, size=3)
        self._cluster: Final = self._stage.cluster
        self._faults: Final = Faults(self._stage, Random(f"{seed}/faults"), result.story, result.counts)
        self._proxy_nodes, self._pool_nodes = (
            NodeList((name, 7001) for name in self._rng.sample(sorted(self._cluster.nodes), 3)) for _ in range(2)
        )
        self._spare_sessions: Final[list] = []
        self._programs: Final = [Program(Random(f"{seed}/{db}"), db) for db in range(1, self._rng.randint(3, 5))]
        self._proxy: Final = StageProxy(
            self._stage, self._proxy_nodes, TIMEOUT_S, nodes_multiplex=self._rng.random() < 0.9
        )
        self._proxy.follows_leader = self._rng.random() < 0.5
        if self._rng.random() < 0.6:
            user = self._rng.choice(("ann", "bob"))
            self._programs.extend(Neighbor(Random(f"{seed}/{name}"), name, user) for name in "xyz")
        self._speakers: Final = {each: self._connect_for(each) for each in self._programs}
        self._peer: Final = self._connect("peer")
        self._has_crowd = False
        self._progress: Final = progress.Progress(self._stage)
        self._awaited: list[_Speaker] = []
        """The speakers of this step whose requests do not block."""
        self._sent_at = 0.0

    def _connect_for(self, program: Program) -> _Speaker:
        return self._connect(f"client {program.name}", is_proxied=isinstance(program, Neighbor))

    def _connect(self, name: str, *, is_proxied: bool = False) -> _Speaker:
        if (chance := self._rng.random()) < 0.55 or is_proxied:
            tested, name = ProxyClient(self._proxy), f"{name} (proxy)"
        elif chance < 0.65:
            tested, name = AsyncClient(self._stage, self._pool_nodes), f"{name} (asyncio)"
        else:
            tested, name = PoolClient(self._stage, self._pool_nodes, self._spare_sessions), f"{name} (connect)"
        return _Speaker(name, PlainClient(self._healthy, self._healthy.leader().name), tested)

    def _note(self, text: str) -> None:
        self._result.story.append(f"{self._cluster.now:7.3f} {text}")

    def play(self) -> None:
        for nodes in (self._proxy_nodes, self._pool_nodes):  # both have seen the cluster before its first fault
            first = AsyncClient(self._stage, nodes)
            first.submit(["PING"])
            self._wait(lambda: first.frames, lambda: "the first PING")  # noqa: B023 - called at once
            first.leave()
        self._peer.requests = [line.split() for line in USERS]
        self._exchange([self._peer], fault_after_s=None)
        for _ in range(STEPS):
            self._step({program: next(program.turns) for program in self._programs})
        self._check_sessions()
        if self._rng.random() < 0.3:
            self._play_busy_clients()
        self._result.counts["replies recovered by the proxy"] += self._proxy.hub.counts["recovered"]
        if self._rng.random() < 0.5:
            self._play_stalled_node()

    # --- a step ------------------------------------------------------------------------------------------------

    def _step(self, turns: dict[Program, Turn]) -> None:
        rng, speakers = self._rng, self._speakers
        fault_after_s = rng.choice((0.0, rng.random() ** 2 / 100)) if rng.random() < 0.35 else None
        if (chance := rng.random()) < 0.025:
            self._flood()
            fault_after_s = _POSITION_AGE_S + rng.random() / 3
        elif chance < 0.035 and not self._has_crowd:
            self._open_many_sessions()
        self._peer.requests = [
            request
            for program, turn in turns.items()
            if turn.sender == "peer"
            for request in (["SELECT", str(program.db)], *turn.requests)
        ]
        for program, turn in turns.items():
            speaker = speakers[program]
            speaker.requests, speaker.is_blocked = turn.requests if turn.sender == "client" else (), turn.blocks
            speaker.tested.cache.expect_read(turn.caches)
            if turn.sender == "operator":
                self._operate(speaker, turn.requests[0])
        self._exchange([*speakers.values(), self._peer], fault_after_s)
        for program, turn in turns.items():
            speaker = speakers[program]
            self._wait_for_invalidation(speaker, turn.invalidates)
            if turn.reconnects:
                speaker.reference.leave()
                speaker.tested.leave()
                speakers[program] = self._connect_for(program)
            elif turn.blocks and any("$" in request for request in turn.requests):
                self._wait_until_blocked(speaker)  # `$` is the time of its arrival, which must precede the write
        for speaker in (*speakers.values(), self._peer):
            if speaker.tested.close_reason is not None:
                raise FindingError(f"{speaker.name} was disconnected: {speaker.tested.close_reason}")

    def _wait_for_invalidation(self, speaker: _Speaker, key: str | None) -> None:
        """Check that a cached key, if any, is dropped soon after the reply to its write, even during a fault."""
        if key is None:
            return
        due = self._cluster.now + STALE_MAX_S
        while speaker.tested.use_cache() or not speaker.tested.cache.has_dropped(key):
            if self._cluster.now > due:
                raise FindingError(f"{speaker.name} still caches {key}, {STALE_MAX_S:g} s after its change")
            self._cluster.run(0.02)
        self._result.counts["invalidation"] += 1

    def _exchange(self, speakers: list[_Speaker], fault_after_s: float | None) -> None:
        """Send the speakers' requests to both clusters, and compare what they receive."""
        for speaker in speakers:
            speaker.send(is_tested=False)
        self._run_healthy(speakers)
        for speaker in speakers:
            speaker.reference.frames = [frame for frame in speaker.reference.frames if not frame.startswith(PUSH)]
        tested = [speaker.tested for speaker in speakers]
        for speaker in speakers:
            speaker.tested.interruptions = 0
        if fault_after_s == 0:
            self._faults.inject(tested)
        elif fault_after_s is not None:
            self._cluster.at(self._cluster.now + fault_after_s, self._faults.inject, tested)
        fault_at = self._cluster.now + (fault_after_s or 0.0)
        for speaker in speakers:
            self._begin(speaker)
        self._sent_at = self._cluster.now
        self._awaited = [each for each in speakers if "blocking" not in map(kind_of, each.tested.core.requests)]
        self._cluster.run(fault_at - self._cluster.now + 1e-6)
        for speaker in speakers:
            self._compare(speaker)

    def _begin(self, speaker: _Speaker) -> None:
        if speaker.requests:
            self._note(f"{speaker.name}: {_short(speaker.requests)}")
            self._result.counts.update(f"command: {request[0].lower()}" for request in speaker.requests)
        if speaker.requests and speaker.requests[0][0] == "WATCH":
            speaker.watched_at = self._place(speaker)
        speaker.send(is_tested=True)

    def _place(self, speaker: _Speaker) -> tuple[object, int]:
        """Return a client's connection, and the latest term that a leader has won."""
        return speaker.tested.connections, self._stage.leading_term

    def _run_healthy(self, speakers: list[_Speaker]) -> None:
        def is_done(speaker: _Speaker) -> bool:
            session = self._healthy.session_of(speaker.reference)
            return session is None or not session.is_waiting or (speaker.is_blocked and session.is_blocked)

        self._healthy.cluster.run(0.002)
        self._healthy.run_until(lambda: all(map(is_done, speakers)))
        self._healthy.cluster.run(0.01)

    def _wait(self, condition: Callable[[], object], awaited: Callable[[], str]) -> None:
        since, step_s = self._cluster.now, 0.001
        while not condition():
            if self._cluster.now > max(since, self._faults.until) + RECOVERY_S:
                raise FindingError(f"no fault for {RECOVERY_S:g} s, and still waiting for {awaited()}")
            if step_s > 0.01 and self._progress.is_overdue(max(self._sent_at, self._faults.latest_at)):
                for speaker in (each for each in self._awaited if each.tested.core.requests):
                    raise FindingError(f"no progress for {speaker.name}: {_short(speaker.tested.core.requests)}")
            self._cluster.run(step_s)
            step_s = min(step_s * 1.2, 0.05)

    def _compare(self, speaker: _Speaker) -> None:
        tested, reference = speaker.tested, speaker.reference

        def is_complete() -> bool:
            is_idle = speaker.is_blocked or not tested.core.requests
            return (is_idle and len(tested.frames) >= len(reference.frames)) or tested.close_reason is not None

        def awaited() -> str:
            missing = [frame[:40] for frame in reference.frames[len(tested.frames) :][:3]]
            return f"{speaker.name} to get {missing}; its next request is {_short(list(tested.core.requests)[:1])!r}"

        self._wait(is_complete, awaited)
        replies = []
        for is_tested, client in ((False, reference), (True, tested)):
            frames, client.frames = client.frames, []
            if cursors := _CURSOR.findall(b"".join(frames)):
                speaker.cursors[is_tested] = cursors[-1].decode()
            replies.append(sorted(frames, key=lambda frame: frame.startswith(MESSAGES)))
        requests = speaker.requests if len(speaker.requests) == len(replies[0]) else ()
        for expected, actual, request in zip_longest(*replies, requests, fillvalue=b""):
            if expected != actual and masked(expected) != masked(actual):
                self._excuse(speaker, request or [], expected, actual)

    def _excuse(self, speaker: _Speaker, request: list[str], expected: bytes, actual: bytes) -> None:
        difference = Difference(
            request=request,
            expected=expected,
            actual=actual,
            has_faults=self._faults.has_any,
            has_failover_since_watch=self._place(speaker) != speaker.watched_at,
            interruptions=speaker.tested.interruptions,
        )
        name = next((name for name, applies in EXCEPTIONS.items() if applies(difference)), None)
        if name is None:
            closed = f", and was disconnected: {reason}" if (reason := speaker.tested.close_reason) else ""
            raise FindingError(
                f"{speaker.name} got {actual!r:.200} instead of {expected!r:.200} for {_short([request])!r}{closed}"
            )
        self._result.counts[f"exception: {name}"] += 1
        if name in ENDING:
            raise _EndError

    # --- other clients -----------------------------------------------------------------------------------------

    def _calm(self, name: str | None = None) -> PlainClient:
        """Wait until the faults are over and a node, by default the leader, serves. Return a connection to it."""
        self._cluster.run(max(self._faults.until - self._cluster.now, 0.0) + 1e-6)
        while True:
            client = PlainClient(self._stage, name or self._stage.leader().name)
            client.submit(["DBSIZE"])
            self._wait(lambda: client.frames, lambda: "a healthy node")  # noqa: B023 - called at once
            if client.frames and client.frames[0][:1] == b":":
                return client
            client.leave()

    def _wait_until_blocked(self, speaker: _Speaker) -> None:
        """Wait until the client's command has been blocked on one connection for several round trips to the leader."""
        tested, rounds, connection = speaker.tested, 0, None

        def is_settled() -> bool:
            nonlocal rounds, connection
            self._calm(tested.node and tested.node.name).leave()
            session = self._stage.session_of(tested) if tested.connection is not None else None
            is_blocked = session is not None and session.is_blocked and tested.connection == connection
            if (attempts := tested.core.queue.attempts) is None or attempts.blocks_until is None:
                is_blocked = False  # CHANGES has asked for its position, which a follower delays until it has caught up
            rounds, connection = rounds + 1 if is_blocked else 0, tested.connection
            return rounds >= 3 or tested.frames or tested.close_reason is not None

        self._wait(is_settled, lambda: f"{speaker.name} to block")

    def _operate(self, speaker: _Speaker, request: list[str]) -> None:
        """Send a `CLIENT` command about a client to its node, in both clusters."""
        if request[1] == "UNBLOCK":
            self._wait_until_blocked(speaker)
            if speaker.tested.frames or speaker.tested.close_reason is not None:
                self._compare(speaker)
                raise FindingError(f"{speaker.name} was disconnected: {speaker.tested.close_reason}")
        elif speaker.tested.connection is None:
            return
        self._note(f"operator, about {speaker.name}: {_short([request])}")
        self._result.counts[f"operator: {request[1]}"] += 1
        replies = []
        healthy = PlainClient(self._healthy, self._healthy.leader().name)
        for operator, client in ((healthy, speaker.reference), (self._calm(speaker.tested.node.name), speaker.tested)):
            words = [str(client.connection or 10**9) if word == "<id>" else word for word in request]
            replies += operator.call(words)
            if replies[-1] == b":0\r\n":  # between two parts of a long wait
                self._cluster.run(0.05)
                replies[-1:] = operator.call(words)
            operator.leave()
        if request[1] == "UNBLOCK" and replies[0] != replies[1]:
            raise FindingError(f"the operator got {replies[1]!r} instead of {replies[0]!r} for {_short([request])}")
        self._cluster.run(0.005)  # the client learns of it before the next fault

    def _play_busy_clients(self) -> None:
        """Let clients write without a pause through another proxy, which is restarted. Some of them time out."""
        rng, cluster = self._rng, self._cluster
        self._calm().leave()
        episode, has_faults = busy.Episode(self._stage, rng, 2.5, self._result.counts), rng.random() < 0.7
        for _ in range(rng.randint(1, 2)):
            episode.add_client(rng.choice((0.7, 1.2, math.inf)), uses_multi=rng.random() < 0.25)
        for _ in range(rng.choice((0, 1, 1, 2))):
            cluster.at(cluster.now + rng.random() * 1.5, episode.restart_proxy)
        for _ in range(rng.randint(1, 2) if has_faults else 0):
            cluster.at(cluster.now + rng.random(), self._faults.inject, episode.clients)
        if has_faults and rng.random() < 0.5:
            cluster.at(cluster.now + rng.random(), self._faults.inject_outage)
        self._note("busy clients")
        self._wait(lambda: episode.is_over, lambda: "the busy clients' replies, and the end of their former proxies")
        reader = self._calm()
        cluster.run(0.3)
        if finding := next(
            episode.findings(reader.call(["LRANGE", busy.KEY, "0", "-1"])[0], has_faults=has_faults), ""
        ):
            raise FindingError(finding)

    def _play_stalled_node(self) -> None:
        """Let new clients use a node that cannot serve."""
        for speaker in (*self._speakers.values(), self._peer):
            speaker.tested.leave()
        for name in self._cluster.nodes:
            self._calm(name).leave()
        stall, roles = self._rng.choice(progress.STALLS), self._rng.sample(progress.ROLES, self._rng.randint(1, 3))
        self._result.counts[f"stalled node: {stall}"] += 1
        if finding := progress.Episode(self._stage, self._rng, self._note).play(stall, roles):
            raise FindingError(finding)

    def _flood(self) -> None:
        """Write more than the nodes keep for subscribers and the change feed."""
        self._calm().leave()
        self._cluster.run(0.5)  # the subscribers have a node again
        self._note("a flood of writes")
        self._result.counts["flood"] += 1
        for writer in (PlainClient(self._healthy, self._healthy.leader().name), self._calm()):
            for letter in "abcdef":
                writer.call(["SET", "flood", letter * (_FEED_BYTES // 5)])
            writer.leave()

    def _open_many_sessions(self) -> None:
        """Let a user without any permission open sessions until it is refused."""
        self._has_crowd, client = True, self._calm()
        self._note("a user opens sessions up to the limit")
        self._result.counts["sessions at their limit"] += 1
        client.call(["AUTH", "nobody", "secret"])
        for _ in range(_SESSIONS_MAX):
            if client.call(*[["SESSION", "OPEN"]] * 5)[-1][:1] == b"-":
                break
        client.leave()

    def _check_sessions(self) -> None:
        """Check that no session belongs to a deleted user."""
        keyspace = max(
            (node.store for node in self._cluster.nodes.values()), key=attrgetter("last_applied")
        ).records.keyspace
        owners = {SessionRecord.decode(content).user for content in keyspace.sessions.records.values()}
        if deleted := owners - {"default", *keyspace.users}:
            raise FindingError(f"sessions remain of the deleted users {sorted(deleted)}")
