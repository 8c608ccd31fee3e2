"""A run whose network and clients are controlled by a coroutine instead of a configuration file."""

import math
import types
from collections.abc import Awaitable, Callable, Collection, Coroutine, Generator, Iterable
from typing import ClassVar, Final, Literal, TypeAlias

from simulator.clients.requests import Kind
from simulator.grading.history import History, Request
from simulator.grading.messages import Message
from simulator.grading.outcomes import FailureError, MessageLimitError, NotReachedError, Outcome
from simulator.grading.traffic import Traffic, busiest_link
from simulator.grading.transcript import Transcript
from simulator.network.actions import Action, Exit, Pause, Resume, Terminate
from simulator.network.cluster import Replica, State
from simulator.network.observer import NULL_OBSERVER, RunObserver
from simulator.network.wire import Answer, Header, read_answer
from simulator.run.notable_events import Entry
from simulator.run.run import Run
from simulator.scenarios.config import Config
from simulator.scenarios.ids import BROADCAST, NodeId, client_ids, replica_ids

CONFIG: Final = Config(lifetime=3600, replicas=5, requests=1, start_wait=0, max_packets=500_000)
"""With five replicas, a voter that reaches only the candidate cannot win an election itself."""

_STABLE_S: Final = 1.0

Route: TypeAlias = Literal["deliver", "drop", "hold", "copy"]
"""The network's action on a message. `copy` delivers it and also holds it, for a second delivery."""
Policy: TypeAlias = Callable[[Message], Route]
Condition: TypeAlias = Callable[[], object]
Test: TypeAlias = Callable[["DirectedRun"], Coroutine[Condition, None, Outcome]]


class DirectedRun(Run):
    """Runs one test, which is resumed when the condition that it awaits holds. Like `Run`, it does no I/O.

    A wrong reply, a crash or a malformed datagram is raised in the test as `FailureError`, and too many messages as
    `MessageLimitError`.
    """

    HELLO: ClassVar = "hello"
    """The type of the message with which a replica reports that it is ready."""
    NAMES: ClassVar[tuple[NodeId, ...]] = replica_ids(CONFIG.replicas)
    CLIENTS: ClassVar[tuple[NodeId, ...]] = client_ids(CONFIG.replicas)
    HISTORY: ClassVar[type[History]] = History
    HAS_CAS: ClassVar[bool] = False
    """True if the protocol has a compare-and-set request."""

    def __init__(self, test: Test, seed: int, observer: RunObserver = NULL_OBSERVER) -> None:
        super().__init__(CONFIG, seed, observer=observer)
        self.rng: Final = self._rng("test")
        self.names: Final = tuple(self.cluster.replicas)
        self.history: Final = self.HISTORY(self.CLIENTS, self._rng("history"))
        self.now = 0.0
        self.started: Final[set[NodeId]] = set()
        """The replicas that have ever sent a hello."""
        self.policy: Policy = lambda _: "deliver"
        self.is_delayed: Callable[[Message], bool] = lambda _: False
        """Selects dropped messages that the trail records as delayed, because the test may release them later."""
        self.traffic: Final = Traffic(self.history.marker)
        self.transcript: Final = Transcript()
        self.outdated_leader: Entry | None = None
        """The first replica that was elected although it lacked an acknowledged put."""
        self.early_acks: Final[dict[Request, Entry]] = {}
        """The puts that were acknowledged before a majority could have them."""
        self.set_up_at = 0.0
        """The time at which the set-up of the current situation ended."""
        self.fault_at = math.inf
        """The time at which the current situation has tempted a leader to acknowledge a put too early."""
        self.waiting_for = ""
        """The condition that the test waits for, if it has reported one."""
        self._heard_at: Final[dict[NodeId, float]] = {}
        """The last time that each replica was given a peer's message."""
        self._requested_at: Final[dict[Request, float]] = {}
        """The true times of the requests. Those in the history are made distinct, and so may be later."""
        self.held: list[Message] = []
        self.latest: Final[dict[tuple[NodeId, NodeId], Message]] = {}
        """The last message that was sent on each link, whether or not it was delivered."""
        self.latest_of_kind: Final[dict[tuple[NodeId, str], Message]] = {}
        """The last message of each type that each replica sent."""
        self.bytes_max = 0
        """Size of the largest message so far."""
        self.message_limit = CONFIG.max_packets
        """Maximum number of messages between replicas. A wait for progress may raise it."""
        self.story: Final[list[Entry]] = []
        """The steps of the current attempt, for the report."""
        self.story_keys: Final[list[str]] = []
        """Keys of the current attempt whose requests are reported even if another key got the wrong reply."""
        self.outcome: Outcome | None = None
        self._failure: FailureError | MessageLimitError | NotReachedError | None = None
        self._test: Final = test(self)
        self._awaited: Condition = lambda: True

    # The test's interface.

    async def until(self, condition: Condition, timeout_s: float, what: str = "") -> bool:
        """Wait until `condition` holds, or for `timeout_s`; return whether it holds. The user is shown `what`."""
        deadline, self.waiting_for = self.now + timeout_s, what
        self.scheduler.at(deadline, lambda _: None)
        await _suspend(lambda: self.now >= deadline or condition())
        return bool(condition())

    async def sleep(self, seconds: float, what: str = "") -> None:
        """Wait while messages are routed by the current policy."""
        await self.until(lambda: False, seconds, what)

    def narrate(self, text: str, at: float | None = None) -> None:
        """Record a step for the report and the page: what the test does, or what it has seen, by default just now."""
        self.story.append(Entry(at=self.now if at is None else at, text=text))
        self.journal.add(self.now, text)

    def end_set_up(self) -> None:
        """Begin a situation. What happened until now is left out of its report, and explains none of its stalls."""
        self.story.clear()
        self.set_up_at = self.now

    def request(
        self, replica: NodeId, kind: Kind, key: str, expected: str | None = None, client: NodeId | None = None
    ) -> Request:
        """Send a client request. `expected` makes a put a compare-and-set, which only Maelstrom's protocol has."""
        request = self.history.add(self.now, replica, kind, key, expected, client)
        self._requested_at[request] = self.now
        self.observer.request_sent(replica, request.payload, request.mid)
        self._send_request(request)
        return request

    def _send_request(self, request: Request) -> None:
        self._deliver(request.replica, request.payload)

    async def await_idle_leader(self, timeout_s: float) -> NodeId | None:
        """Wait, without sending a request, until one replica has led for a second; return it."""
        deadline, terms = self.now + timeout_s, self.cluster.leader_terms
        while self.now < deadline and await self.until(lambda: terms, deadline - self.now, "a leader"):
            last = terms[-1]
            await self.sleep(_STABLE_S, "a leader that keeps its term")
            if terms[-1] is last and self.cluster.leader == last.leader and self.cluster.is_living(last.leader):
                return last.leader
        return None

    def guess_leader(self) -> NodeId | None:
        """Return the replica that seems to lead, while the messages of a leader cannot be recognized."""
        return None

    async def await_put(self, commit: Callable[[], Awaitable[NodeId]]) -> None:
        """Get a put acknowledged by calling `commit`, at a time when the leader may not have been identified."""
        await commit()

    async def identify_leader(self, commit: Callable[[], Awaitable[NodeId]]) -> NodeId:
        """Return the first leader. `commit` gets a put acknowledged, and returns the leader that the reply names."""
        return await commit()

    @property
    def has_had_leader(self) -> bool:
        """True if a replica has been seen to act as leader."""
        return bool(self.cluster.leader_terms)

    def take(self, senders: Collection[NodeId], receivers: Collection[NodeId]) -> list[Message]:
        """Remove and return the held messages from `senders` to `receivers`, oldest first."""
        taken = [each for each in self.held if each.src in senders and each.dst in receivers]
        self.held = [each for each in self.held if each.src not in senders or each.dst not in receivers]
        return taken

    def release(self, messages: Iterable[Message]) -> None:
        """Deliver messages that were held. A message may be released more than once."""
        for each in messages:
            if self.HAS_CAS and each.is_delivered and not self.traffic.is_from_leader(each):
                self.history.note_duplicate(each.carries)
            each.delivered_at = min(each.delivered_at, self.now)
            self._heard_at[each.dst] = self.now
            self.observer.arrived(each.number, is_received=self.cluster.is_living(each.dst))
            self._deliver(each.dst, each.payload)

    def freeze(self, names: Iterable[NodeId]) -> None:
        """Stop processes, so that their terms do not grow. Messages to them wait in their sockets."""
        for name in self._move(names, State.UP, State.PAUSED, "paused"):
            self._act(Pause(replica=name))

    def thaw(self, names: Iterable[NodeId]) -> None:
        """Let frozen processes continue."""
        for name in self._move(names, State.PAUSED, State.UP, "resumed"):
            self._act(Resume(replica=name))

    def _move(self, names: Iterable[NodeId], old: State, new: State, verb: str) -> list[NodeId]:
        """Give the state `new` to those replicas that have `old`, and return them."""
        moved = sorted({name for name in names if self.cluster.replicas[name].state is old})
        for name in moved:
            self.cluster.replicas[name].state = new
        if moved:
            self.journal.add(self.now, f"{verb} {', '.join(moved)}")
        return moved

    def kill(self, name: NodeId) -> None:
        """Kill a replica with SIGKILL."""
        self.cluster.replicas[name].state = State.KILLED
        self._act(Terminate(replica=name, by_force=True))

    def restart(self, name: NodeId) -> None:
        """Start a killed replica again, as soon as its process has exited."""
        self._restart_at(self.now, name)

    # The driver's interface.

    def final_outcome(self) -> Outcome:
        """Return the outcome, once the replicas have exited."""
        assert self.outcome is not None
        return self.outcome

    def advance(self, now: float) -> list[Action]:
        """Run the tasks that are due, then the test."""
        self.now = now
        return super().advance(now) + self._resume(now)

    def receive(self, now: float, sender: NodeId, payload: bytes) -> list[Action]:
        """Handle a datagram from a replica, then run the test."""
        self.now = now
        return super().receive(now, sender, payload) + self._resume(now)

    def exited(self, now: float, name: NodeId, how: Exit) -> list[Action]:
        """Handle the exit of a replica's process, then run the test."""
        return super().exited(now, name, how) + self._resume(now)

    def _resume(self, now: float) -> list[Action]:
        self.now = now
        try:
            while not self.over and (self._failure or self._awaited()):
                failure, self._failure = self._failure, None
                self._awaited = self._test.throw(failure) if failure else self._test.send(None)
        except StopIteration as stop:
            self.outcome = stop.value
            self._finish(now)
        return self._taken()

    # The parts of `Run` that the test replaces.

    def _enter(self) -> None:
        self.cluster.replicas = {name: Replica(name=name) for name in self.NAMES}
        self.scheduler.at(0.0, lambda _: self.observer.requests_begin())
        for name in self.cluster.replicas:
            self._start_at(0.0, name)

    def _between_replicas(self, now: float, sender: NodeId, header: Header, payload: bytes) -> None:
        if (leader_term := self.cluster.observe(now, sender, header, payload)) is not None:
            self.observer.leader_changed(leader_term)
        self.bytes_max = max(self.bytes_max, len(payload))
        others = [name for name in self.names if name != sender]
        for dst in others if header.dst == BROADCAST else [NodeId(header.dst)]:
            self._route(Message(src=sender, dst=dst, kind=header.type, leader=header.leader, payload=payload, at=now))
        if self.router.traffic.total > self.message_limit:
            reason = f"the replicas sent more than {CONFIG.max_packets:,} messages; {busiest_link(self.traffic.counts)}"
            self._failure = MessageLimitError(reason) if self.has_had_leader else FailureError("no progress", reason)

    def _route(self, message: Message) -> None:
        self.router.traffic.total += 1
        sent = message.src, message.dst, message.kind, message.payload
        self.traffic.counts[message.src, message.dst, message.kind] += 1
        if message.src == message.dst:  # a replica may use the network to send a message to itself
            self.observer.sent(*sent, "delivered")
            self._deliver(message.dst, message.payload)
            return
        self.latest[message.src, message.dst] = self.latest_of_kind[message.src, message.kind] = message
        self.traffic.note_sent(message)
        self.transcript.note(message, self.cluster.replicas[message.src].term)
        route = self.policy(message)
        if not self.cluster.is_living(message.dst):
            self.observer.sent(*sent, "to nobody")
        elif route == "drop":
            message.number = self.observer.sent(*sent, "under way" if self.is_delayed(message) else "cut off")
        elif route == "deliver":
            message.delivered_at = self._heard_at[message.dst] = message.at
            self.observer.sent(*sent, "delivered")
            self._deliver(message.dst, message.payload)
        else:
            message.number = self.observer.sent(*sent, "under way")
            self.held.append(message)
            if route == "copy":
                self.release([message])

    def _hello(self, now: float, sender: NodeId) -> None:
        super()._hello(now, sender)
        self.started.add(sender)
        self.traffic.note_started(now, sender)

    def _deliver(self, to: NodeId, payload: bytes) -> None:
        self.traffic.note_received(self.now, to)
        super()._deliver(to, payload)

    def _answer(self, now: float, sender: NodeId, to: NodeId, payload: bytes) -> None:
        reply = read_answer(payload)
        self.observer.reply_sent(sender, payload)
        try:
            self._record(now, to, reply, payload)
            self._note_early_ack(self.history.by_mid(reply.mid), sender)
        except FailureError as failure:
            self.observer.reply_flagged(str(failure))
            self._failure = failure
        except NotReachedError as error:
            self._failure = error

    def _note_early_ack(self, request: Request, sender: NodeId) -> None:
        """Note an acknowledged put that a majority cannot have, because too few have heard any peer since."""
        if request.kind != "put" or not request.is_ok or request in self.early_acks:
            return
        since = self._requested_at[request]
        possible = {request.replica, sender, *(name for name, at in self._heard_at.items() if at >= since)}
        if len(possible) < self.cluster.majority:
            text = f"{sender} acknowledged {self.history.label(request.value)} before a majority could have it"
            self.early_acks[request] = Entry(at=self.now, text=text)

    def _record(self, now: float, client: NodeId, reply: Answer, payload: bytes) -> None:  # noqa: ARG002 (for subclasses)
        self.history.answer(now, client, reply)

    def _incorrect(self, now: float, text: str) -> None:
        super()._incorrect(now, text)
        self._failure = FailureError("protocol error", text)

    def _end_by_itself(self, now: float, name: NodeId, how: Exit) -> None:
        super()._end_by_itself(now, name, how)
        self._failure = FailureError("crash", self.violations.deaths[-1].text, replica=name)


@types.coroutine
def _suspend(condition: Condition) -> Generator[Condition]:
    yield condition
