"""The commands that change the cluster. Each checks its arguments before it changes anything."""

import math
import re
from collections import Counter
from collections.abc import Sequence
from typing import Final

from simulator.clients.requests import Attempt, Content, Outcome
from simulator.manual.cluster import WAIT_S, Cluster
from simulator.network.cluster import State
from simulator.play.any_request import content_by_name, content_of, usage_lines
from simulator.play.language import CommandError, usage
from simulator.scenarios.events import PartEnd, Pause, Restart, Resume
from simulator.scenarios.ids import NodeId
from simulator.virtual.stepped.cluster import SteppedCluster
from util.arguments import suggestion

_LIVE: Final = (State.UP, State.PAUSED)
_ROUND_S: Final = 0.03
"""Seconds that pass after a reply, so that the messages in flight arrive."""
_APART_S: Final = 0.001
_RETRY_S: Final = 0.5
SECONDS_MAX: Final = 30
_STEPS_MAX: Final = 500


class Commands:
    """Executes one command, by the method of its name. Without `waits`, it does not wait for the result."""

    def __init__(self, cluster: Cluster, *, waits: bool) -> None:
        self._cluster: Final = cluster
        self._waits: Final = waits
        self.notes: Final[list[str]] = []
        """Lines to print after the events."""
        self.has_missed = False
        """True if the command was declined, or what it waited for has not happened."""

    def _miss(self, reason: str) -> None:
        self.notes.append(reason)
        self.has_missed = True

    def put(self, key: str, value: str, *node: str) -> None:
        """Write a value."""
        self._request(Content("put", key, value), node)

    def get(self, key: str, *node: str) -> None:
        """Read a value."""
        self._request(Content("get", key), node)

    def cas(self, key: str, expected: str, value: str, *node: str) -> None:
        """Write a value if the key holds the expected one."""
        self._request(Content("put", key, value, expected), node)

    def send(self, kind: str, *words: str) -> None:
        """Send a request of any type."""
        machine = self._cluster.machine
        if machine is None and isinstance(self._cluster, SteppedCluster):
            raise CommandError("`send` needs real processes: start `play` with --replica, such as --replica ./node.py.")
        node = [each for each in words[-1:] if "=" not in each]
        words = words[: len(words) - len(node)]
        self._request(content_of(kind, words) if machine is None else content_by_name(machine, kind, words), node)

    def _request(self, content: Content, node: Sequence[str]) -> None:
        cluster = self._cluster
        if cluster.machine is not None and content.fields is None:
            raise CommandError("\n".join(usage_lines(cluster.machine)))
        if not (node or cluster.running()):
            raise CommandError("No node is running; `restart` or `resume` one.")
        deadline = cluster.now + WAIT_S
        target = self._nodes(node, _LIVE, " Quote text that contains spaces.")[0] if node else self._target()
        if cluster.pending and cluster.pending[-1].sent_at == cluster.now:  # else this one could overtake it
            cluster.run_until(lambda: False, _APART_S)
        attempt = cluster.send(content, target)
        if not self._waits:
            return
        cluster.transcript.omits_repeats = True
        for pause_s in (0, *[_RETRY_S] * round(WAIT_S / _RETRY_S)):
            self._await(attempt, deadline)
            if node or attempt.outcome is not Outcome.REDIRECTED or cluster.now + pause_s >= deadline:
                break
            cluster.run_until(lambda: False, pause_s)
            if cluster.running():
                attempt = cluster.retry(attempt, self._target(attempt.named_leader))
        cluster.run_until(lambda: False, _ROUND_S)
        if attempt in cluster.pending:
            self.notes.append(pending_text(cluster, attempt))
        elif (attempts := len(attempt.request.attempts)) > 1 and attempt.outcome is Outcome.REDIRECTED:
            self.notes.append(f"The client gave up after {attempts} attempts, all of which were redirected.")

    def _await(self, attempt: Attempt, deadline: float) -> None:
        self._cluster.run_until(lambda: attempt not in self._cluster.pending, deadline - self._cluster.now)

    def _target(self, named: str = "") -> NodeId:
        cluster, running = self._cluster, self._cluster.running()
        wanted = (NodeId(named), *cluster.leaders(), *filter(cluster.has_majority, running), *running)
        return next(name for name in wanted if name in running)

    def kill(self, *nodes: str) -> None:
        """Crash nodes."""
        for name in self._nodes(nodes, _LIVE):
            self._crash(name)
        self._note_outlook()

    def _crash(self, name: NodeId) -> None:
        flights = self._cluster.in_flight() if isinstance(self._cluster, SteppedCluster) else ()
        if any(each.src == name and not each.number for each in flights):
            self.notes.append(f"{name} crashed before its latest messages had left.")
        self._cluster.inject(Restart(time=0, replica=name, after_s=math.inf))

    def restart(self, *nodes: str) -> None:
        """Start nodes again, and wait for their hello."""
        cluster, names = self._cluster, self._nodes(nodes, (*_LIVE, State.KILLED, State.DIED, State.LOST))
        for name in names:
            if cluster.replicas[name].state in _LIVE:
                self._crash(name)
            cluster.run.restart(cluster.now, name)
            cluster.perform()
        cluster.run_until(lambda: all(cluster.replicas[name].state is not State.STARTING for name in names))
        if not isinstance(cluster, SteppedCluster):
            self.notes.append("A restarted program has only what it has saved in the directory $RAFT_DATA.")
        self._settle()

    def pause(self, *nodes: str) -> None:
        """Freeze nodes."""
        for name in self._nodes(nodes, (State.UP,)):
            self._cluster.inject(Pause(time=0, replica=name))
        self._note_outlook()

    def resume(self, *nodes: str) -> None:
        """Let the given nodes continue, or all that are paused."""
        if not any(each.state is State.PAUSED for each in self._cluster.replicas.values()):
            raise CommandError("No node is paused.")
        for name in self._nodes(nodes, (State.PAUSED,)) or [NodeId("all")]:
            self._cluster.inject(Resume(time=0, replica=name))
        self._settle()

    def partition(self, *nodes: str) -> None:
        """Cut nodes off from the others."""
        if "|" in "".join(nodes) or len(side := self._nodes(nodes, tuple(State))) == len(self._cluster.replicas):
            raise CommandError("Name the nodes of one side only, as in `partition 0 1`.")
        self._cluster.split(side)
        self._note_outlook()

    def heal(self) -> None:
        """End the partition."""
        if not self._cluster.sides():
            raise CommandError("There is no partition. `restart` starts a killed node, and `resume` a paused one.")
        self._cluster.inject(PartEnd(time=0))
        self._settle()

    def timeout(self, *nodes: str) -> None:
        """Make nodes start an election, at the same time."""
        cluster, names = self._cluster, self._nodes(nodes, (State.UP,))
        assert isinstance(cluster, SteppedCluster), "`timeout` needs virtual time"
        if leaders := [name for name in names if name in cluster.leaders()]:
            self._miss(f"{leaders[0]} is already a leader, and a leader starts no election.")
            return
        until = f"{names[0]} times out" if len(names) == 1 else f"{' and '.join(names)} time out together"
        cluster.run.journal.add(cluster.now, f"all other timers, and so all heartbeats, are delayed until {until}")
        cluster.time_out(*names)
        terms = {name: each.term for name, each in cluster.nodes.items()}
        if not self._waits:
            return
        cluster.run_until(lambda: False, _RETRY_S)
        for name in () if set(names) & set(cluster.leaders()) else names:
            is_behind = any(terms[each] > terms[name] for each in cluster.reached_by(name))
            hint = " It has now learned the current term, so try again." if is_behind else ""
            self.notes.append(f"{name} has not won{_obstacle(cluster, name)}.{hint}")

    def drop(self, sender: str, receiver: str, number: str = "1") -> None:
        """Lose a message that is in flight."""
        cluster = self._cluster
        assert isinstance(cluster, SteppedCluster), "`drop` needs virtual time"
        (src,), (dst,) = self._nodes([sender], tuple(State)), self._nodes([receiver], tuple(State))
        links = Counter((each.src, each.dst) for each in cluster.in_flight())
        if not links:
            raise CommandError("No message is in flight between nodes. Try `put a 1 &` and `step` first.")
        if number not in map(str, range(1, links[src, dst] + 1)):
            listed = ", ".join(f"{count} from {link[0]} to {link[1]}" for link, count in sorted(links.items()))
            raise CommandError(f"There is no such message. In flight: {listed}.")
        cluster.drop(src, dst, int(number) - 1)

    def wait(self, *words: str) -> None:
        """Let time pass."""
        cluster, began = self._cluster, self._cluster.now
        if not words:
            self._settle()
            if cluster.now == began:
                cluster.run_until(lambda: False, 1)
        elif awaited := _awaited(words):
            self._until(awaited)
        elif (found := re.fullmatch(r"([0-9]*\.?[0-9]+) ?s?", " ".join(words))) and float(found[1]) <= SECONDS_MAX:
            cluster.run_until(lambda: False, float(found[1]))
        else:
            raise CommandError(f"{usage('wait')}, with at most {SECONDS_MAX} seconds")
        cluster.transcript.add(cluster.now, f"waited {round(cluster.now - began, 3):g} s")

    def step(self, *words: str) -> None:
        """Deliver and show messages."""
        transcript, shows_actors = self._cluster.transcript, words[:1] == ("actors",)
        words = words[shows_actors:]
        count, awaited = " ".join(words) or "1", _awaited(words)
        if not (awaited or (count.isdecimal() and 1 <= int(count) <= _STEPS_MAX)):
            raise CommandError(f"{usage('step')}, with a count from 1 to {_STEPS_MAX}")
        transcript.shows_messages, transcript.shows_actors = True, shows_actors
        if awaited:
            self._until(awaited)
            return
        self._cluster.run_until(lambda: transcript.messages >= int(count))
        if transcript.messages < int(count):
            self._miss(f"Stopped after {WAIT_S:g} s; messages delivered: {transcript.messages}.")

    def _until(self, text: str) -> None:
        transcript = self._cluster.transcript
        transcript.awaited = text.lower()
        self._cluster.run_until(lambda: not transcript.awaited, 2 * WAIT_S)
        if transcript.awaited:
            self._miss(f"No event contained {text!r}.")

    def _settle(self) -> None:
        if self._waits:
            self._cluster.settle()
            self._note_outlook(is_fault=False)

    def _note_outlook(self, *, is_fault: bool = True) -> None:
        cluster = self._cluster
        able, size = list(filter(cluster.has_majority, cluster.running())), len(cluster.replicas)
        leader = next((name for name in cluster.leaders() if name in able), None)
        unaware = (name for name in cluster.leaders() if name in cluster.running() and name not in able)
        self.notes.extend(f"{name} still acts as leader and accepts requests, but cannot commit." for name in unaware)
        if not able:
            self.notes.append(f"Elections and commits need {size // 2 + 1} of the {size} nodes running and connected.")
        elif leader is None:
            self.notes.append("The majority has no leader until one of its nodes times out; `wait` for that.")
        elif is_fault:
            self.notes.append(f"Leader {leader} reaches a majority: {len(able)} of {size} nodes, counting itself.")

    def _nodes(self, words: Sequence[str], states: Sequence[State], advice: str = "") -> list[NodeId]:
        """Resolve names of nodes, which must be in one of `states`. Each `follower` is a node not otherwise named."""
        cluster, names = self._cluster, list[NodeId]()
        for word in sorted((each.lower().rstrip(",") for each in words), key=lambda each: each == "follower"):
            if word == "leader":
                found = sorted(cluster.leaders(), key=lambda name: cluster.replicas[name].state not in states)
                error = "There is no leader now; `wait` for an election, or name a node by its ID."
            elif word == "follower":
                others = (*cluster.running(), *cluster.run.cluster.living())
                taken = (*names, *cluster.leaders())
                found = [name for name in others if name not in taken and cluster.replicas[name].state in states]
                error = "There is no such follower; `status` lists the nodes."
            else:
                found = [name for name in cluster.replicas if word and name == word.zfill(4)]
                hint = suggestion(word, ("leader", "follower")) or advice
                error = f"Unknown node {word!r}; use 0 to {len(cluster.replicas) - 1}, leader or follower.{hint}"
            if not found:
                raise CommandError(error)
            if (state := cluster.replicas[found[0]].state) not in states:
                raise CommandError(f"This is not possible while the state of {found[0]} is `{state.value}`.")
            names.append(found[0])
        return list(dict.fromkeys(names))


def _awaited(words: Sequence[str]) -> str:
    return " ".join(words[1:]) if words and words[0] == "until" else ""


def _obstacle(cluster: Cluster, name: NodeId) -> str:
    if name not in cluster.running():
        return f": it is {cluster.replicas[name].state.value}"
    if cluster.has_majority(name):
        return ""
    return f": it reaches {len(cluster.reached_by(name))} of {len(cluster.replicas)} nodes, which is no majority"


def pending_text(cluster: Cluster, attempt: Attempt) -> str:
    """Say where a request is pending, and why if that is known."""
    return f"`{cluster.text_of(attempt)}` is PENDING at {attempt.replica}{_obstacle(cluster, attempt.replica)}."
