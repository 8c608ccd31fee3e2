"""A simulator run that is driven by commands: what virtual time and real processes have in common."""

import math
from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Iterator
from typing import Final

from actors.machines.machine import Machine
from simulator.clients.requests import Attempt, Content, Outcome
from simulator.manual.any_reply import as_answer, reply_fields, reply_text, request_text
from simulator.manual.traffic import Traffic
from simulator.manual.transcript import Transcript
from simulator.network.cluster import State
from simulator.network.observer import RunObserver
from simulator.report.report import make_report
from simulator.report.verdict import Check
from simulator.run.run import Run
from simulator.scenarios.config import Config, Virtual
from simulator.scenarios.events import AnyEvent, Pause, Restart
from simulator.scenarios.ids import NOBODY, NodeId

WAIT_S: Final = 5.0
"""Maximum seconds for which a command waits for its result: two of the longest election timeouts of `node.py`."""

_CHECKS: Final = frozenset({"history linearizable"})
_CHECKS_IF_BROKEN: Final = frozenset(
    {
        "no incorrect response",
        "no duplicate answers",
        "no replica died by itself",
        "every replica said hello",
        "not too much traffic",
    }
)


class ManualRun(Run):
    """A run without a workload, a script or an end of its own."""

    def __init__(self, nodes: int, seed: int, observer: RunObserver, program: str) -> None:
        config = Config(
            lifetime=math.inf,
            replicas=nodes,
            requests=0,
            start_wait=0,
            max_packets=1_000_000,
            shared_keys=1,  # any client may read any key
            durable=True,
            virtual=Virtual(latency_ms=(2, 2.5), clocks="exact"),
        )
        super().__init__(config, seed, observer=observer)
        observer.begin(config, scenario="play", program=program, seed=seed)

    def _first_request(self, now: float) -> None:
        del now
        self.observer.requests_begin()

    def _lose_unready(self, now: float, sender: NodeId, name: NodeId) -> None:
        """Lose only the message, and say once what it would cost in a graded run."""
        if name not in self._excused:
            self._excused.add(name)
            penalty = f"`simulate` would stop {name} for that, as a course's simulator does"
            self.journal.add(now, f"a message from {sender} is lost, because {name} has not said hello yet; {penalty}")

    def _answer(self, now: float, sender: NodeId, to: NodeId, payload: bytes) -> None:
        """Accept a reply of any type and with any fields to a request of `send`."""
        fields = reply_fields(payload)
        attempt = self.clients.attempt(str(fields.get("MID")))
        if attempt is None or attempt.request.fields is None:
            super()._answer(now, sender, to, payload)
            return
        self.observer.reply_sent(sender, payload)
        attempt.reply = attempt.reply or reply_text(fields, attempt.request)
        self.clients.answer(now, sender, to, as_answer(fields))

    def inject(self, now: float, event: AnyEvent) -> None:
        """Execute a scenario event. The next `advance` returns its actions."""
        self._script.happen(now, event)

    def restart(self, now: float, name: NodeId) -> None:
        """Start a replica again, however its process has ended."""
        self.cluster.replicas[name].state = State.KILLED
        self._restart_at(now, name)


class Cluster(ABC):
    """The nodes of a session, with the pending requests and the transcript of the current command."""

    def __init__(self, run: ManualRun, traffic: Traffic, machine: Machine | None = None) -> None:
        self.machine: Final = machine
        self.run: Final = run
        self.traffic: Final = traffic
        self.replicas: Final = run.cluster.replicas
        self.transcript: Final = Transcript()
        self.pending: Final[list[Attempt]] = []
        self.last_request: tuple[Attempt, str] | None = None
        """The latest request, with its outcome once that is known."""
        self.cut_off: Collection[NodeId] = ()
        """The side that the latest partition has named."""

    @property
    @abstractmethod
    def now(self) -> float:
        """Seconds since the start of the run."""

    @abstractmethod
    def perform(self) -> None:
        """Execute the run's queued actions."""

    @abstractmethod
    def run_until(self, is_done: Callable[[], object], seconds: float = WAIT_S) -> None:
        """Run the nodes until `is_done` returns true, for `seconds` at most."""

    @abstractmethod
    def settle(self) -> None:
        """Run the nodes until an election or a repair has had its result."""

    @abstractmethod
    def leaders(self) -> list[NodeId]:
        """Return the live nodes that consider themselves leader, the most recent first."""

    @abstractmethod
    def status(self) -> Iterator[tuple[str, ...]]:
        """Yield the header of the status table, and a row for each node."""

    def running(self) -> list[NodeId]:
        """Return the nodes that are neither down nor paused."""
        return [name for name, replica in self.replicas.items() if replica.state is State.UP]

    def reached_by(self, name: NodeId) -> list[NodeId]:
        """Return the running nodes on the same side of the partition as `name`."""
        return [other for other in self.running() if not self.run.network.partition.cuts(name, other)]

    def has_majority(self, name: NodeId) -> bool:
        """Return True if a majority is running on the side of `name`."""
        return len(self.reached_by(name)) >= self.run.cluster.majority

    def inject(self, event: AnyEvent) -> None:
        """Execute a scenario event now."""
        if isinstance(event, Restart | Pause):  # the run knows of one leader, but a partition can leave two
            self.run.cluster.leader = next((name for name in self.leaders() if name == event.replica), None)
        self.run.inject(self.now, event)
        self.perform()

    def split(self, side: Collection[NodeId]) -> None:
        """Partition `side` from the other nodes, in place of any earlier partition."""
        self.cut_off = side
        self.run.network.partition.split(max(side, self.replicas.keys() - side, key=len))
        self.run.journal.add(self.now, f"a partition: {self.sides()}")
        self.perform()

    def sides(self) -> str:
        """Describe the partition as `0000 0001 | 0002`; empty if there is none."""
        side = self.run.network.partition.majority
        return " | ".join(" ".join(sorted(each)) for each in (side, self.replicas.keys() - side)) if side else ""

    def send(self, content: Content, to: NodeId) -> Attempt:
        """Send a request to a live node."""
        return self._sent(self.run.clients.send_once(self.now, content, to))

    def retry(self, redirected: Attempt, to: NodeId) -> Attempt:
        """Send a request again, under a new MID that the trail links to the first."""
        return self._sent(self.run.clients.retry_once(self.now, redirected.request, to))

    def _sent(self, attempt: Attempt) -> Attempt:
        self.pending.append(attempt)
        self.last_request = attempt, ""
        self.transcript.add(self.now, f"the client sent `{self.text_of(attempt)}` to {attempt.replica}")
        self.perform()
        return attempt

    def text_of(self, attempt: Attempt) -> str:
        """Format a request as the command that sends it."""
        return request_text(attempt.request, self.machine)

    def collect(self) -> None:
        """Move new journal lines, and the outcomes of pending requests, to the transcript."""
        for entry in self.run.journal.entries:
            self._journal_line(entry.at, entry.text)
        self.run.journal.entries.clear()
        for attempt in tuple(self.pending):
            if attempt.outcome is not Outcome.WAITING or not self.run.cluster.is_living(attempt.replica):
                self.pending.remove(attempt)
                outcome = self._describe(attempt)
                if self.last_request is not None and self.last_request[0] is attempt:
                    self.last_request = attempt, outcome
                self.transcript.add(self.now, f"`{self.text_of(attempt)}`: {outcome}")

    def _describe(self, attempt: Attempt) -> str:
        return _outcome(attempt)

    def _journal_line(self, at: float, text: str) -> None:
        self.transcript.add(at, text)

    def checks(self) -> list[Check]:
        """Check the finished run. The simulator's limits on unanswered requests do not apply."""
        checks = make_report(self.run, "play", "").checks
        shown = _CHECKS if self.machine is None else ()
        return [each for each in checks if each.name in shown or (each.name in _CHECKS_IF_BROKEN and not each.held)]


def _outcome(attempt: Attempt) -> str:
    match attempt.outcome:
        case Outcome.OK | Outcome.FAILED if attempt.reply:
            return attempt.reply
        case Outcome.OK if attempt.request.kind == "put":
            return "NOT WRITTEN; the key has another value" if attempt.result is False else "OK"
        case Outcome.OK:
            return f'"{attempt.value}"' if attempt.value else '"" (the key has no value)'
        case Outcome.REDIRECTED:
            leader = "an unknown leader" if attempt.named_leader == NOBODY else attempt.named_leader
            return f"NOT EXECUTED; {attempt.replica} redirected the client to {leader}"
        case Outcome.FAILED:
            return f"UNKNOWN outcome; {attempt.replica} replied `fail`"
        case Outcome.WAITING:
            return f"UNKNOWN outcome; {attempt.replica} went down before it replied"
