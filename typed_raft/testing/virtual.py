"""A whole cluster of the real actors in virtual time, driven by a test."""

import math
import shutil
import weakref
from collections import Counter
from collections.abc import Callable, Iterable
from copy import deepcopy
from dataclasses import replace
from pathlib import Path
from tempfile import mkdtemp
from typing import Final, Self, cast, get_args

from actors.machines.machine import machine_of
from actors.settings import Settings
from actors.state_machine import StateMachine
from messages.entry import Entry
from messages.wire import PeerMessage
from simulator.clients.requests import Attempt, Content, Outcome, machine_content
from simulator.explain.conclusion import append_verdict
from simulator.manual.profiles import EXTENDED
from simulator.scenarios.events import Drops, Heal, Restart
from simulator.scenarios.ids import NodeId
from simulator.virtual.stepped.cluster import SteppedCluster
from typed_raft.machine import Command, MachineError, Query
from typed_raft.testing.failures import TRAIL_PREFIX, findings_text, trail_note

_SETTINGS: Final = replace(Settings(), snapshot_entries=10, snapshot_margin=0)
_RETRY_S: Final = 0.5
_TIMEOUT_S: Final = 30.0
_NODES_MAX: Final = 9
_MESSAGE_TYPES: Final = sorted(each.__dataclass_fields__["type"].default for each in get_args(PeerMessage))

type _Map = VirtualCluster[dict[str, str]]


class Pending[R]:
    """A request that `VirtualCluster.send` has sent."""

    def __init__(self, wait: Callable[[float], R]) -> None:
        self._wait: Final = wait

    def result(self, *, timeout_s: float = _TIMEOUT_S) -> R:
        """Wait for the result as `VirtualCluster.submit` does. After a TimeoutError, you can wait again."""
        __tracebackhide__ = True
        return self._wait(timeout_s)


class VirtualCluster[S = dict[str, str]]:
    """Replicas of the state class `machine`, or of the key-value map, with a simulated network, clock and disks.

    Use it in a `with` block. It starts with the leader `0000`, and the seed and your calls determine all that it does.
    Time passes only within the methods that wait. They raise AssertionError as soon as a rule of Raft is broken, or the
    machine has one of the faults that `explore` lists. The end of the block checks that the replies are linearizable.
    The `invariants` are checked as in `explore`, after each command that is committed.

    A failure names the seed and a trail. With `trail`, a new directory, that is kept after a success too. The default
    `settings` are those of `node.py`, except that a node which has missed ten entries needs a snapshot.
    """

    def __init__(
        self,
        machine: type[S] | None = None,
        *,
        invariants: Iterable[Callable[[S], bool | None]] = (),
        size: int = 3,
        seed: int = 0,
        settings: Settings = _SETTINGS,
        trail: Path | None = None,
    ) -> None:
        if not 1 <= size <= _NODES_MAX:
            raise ValueError(f"The size must be from 1 to {_NODES_MAX}, not {size}.")
        self._machine: Final = None if machine is None else machine_of(machine)
        if (checked := tuple(invariants)) and machine is None:
            raise ValueError("Invariants are functions of a machine's state: pass its class too.")
        self._seed: Final = seed
        self._trail: Final = Path(trail or mkdtemp(prefix=TRAIL_PREFIX))
        self._trail.mkdir(parents=True, exist_ok=True)
        if any(self._trail.iterdir()):
            raise ValueError(f"{trail} is not empty, and two runs cannot share a trail.")
        self._remove_trail: Final = weakref.finalize(self, shutil.rmtree, self._trail, ignore_errors=True)
        if trail is not None:
            self._remove_trail.detach()
        profile = EXTENDED._replace(settings=settings)
        self._cluster: Final = SteppedCluster(size, seed, self._trail, (), profile, self._machine, invariants=checked)
        self.nodes: Final[tuple[str, ...]] = tuple(self._cluster.replicas)
        """The IDs of the nodes: `0000`, `0001` and so on."""

    def __enter__(self) -> Self:
        return self

    def __exit__(self, _type: object, error: BaseException | None, _traceback: object) -> None:
        __tracebackhide__ = True
        checks = self._cluster.finish()
        append_verdict(checks, (), self._trail)
        broken = findings_text(self._cluster.findings) or "; ".join(each.detail for each in checks if not each.held)
        if error is None and not broken:
            self._remove_trail()
            return
        self._remove_trail.detach()
        failure = error or AssertionError(broken)
        if broken not in str(failure):
            failure.add_note(broken)
        failure.add_note(f"The cluster had seed={self._seed}. {trail_note(self._trail, self._machine)}")
        if error is None:
            raise failure

    # --- requests ----------------------------------------------------------------------------------------------

    def submit[R](
        self, request: Command[S, R] | Query[S, R], *, to: str | None = None, timeout_s: float = _TIMEOUT_S
    ) -> R:
        """Send a command or a query of the machine, and wait for its result. Raises RefusedError or TimeoutError.

        It goes to the leader, or to the node `to` until that redirects it or dies. It is resent with the same MID, so a
        command executes at most once.
        """
        __tracebackhide__ = True
        return self.send(request, to=to).result(timeout_s=timeout_s)

    def send[R](self, request: Command[S, R] | Query[S, R], *, to: str | None = None) -> Pending[R]:
        """Send a request without waiting, so that a fault can hit it on its way."""
        __tracebackhide__ = True
        if (machine := self._machine) is None:
            raise MachineError("this cluster runs the key-value map: use `put`, `get` and `cas`, or pass a machine")
        attempt = self._send(machine_content(*machine.encode(request)), to)

        def wait(timeout_s: float) -> R:
            __tracebackhide__ = True
            self._await(attempt, to, timeout_s)
            result: R = machine.result(attempt.request.key, attempt.outcomes[0][2])
            return result

        return Pending(wait)

    def put(self: _Map, key: str, value: str, *, to: str | None = None, timeout_s: float = _TIMEOUT_S) -> None:
        """Write a value to the key-value map, as `submit` does."""
        self._await(self._send(Content("put", key, value), to), to, timeout_s)

    def get(self: _Map, key: str, *, to: str | None = None, timeout_s: float = _TIMEOUT_S) -> str:
        """Read a value from the key-value map. A new key holds ""."""
        return self._await(self._send(Content("get", key), to), to, timeout_s).value

    def cas(
        self: _Map, key: str, expected: str, value: str, *, to: str | None = None, timeout_s: float = _TIMEOUT_S
    ) -> bool:
        """Write a value to the key-value map if the key holds `expected`. Return True if it did."""
        return bool(self._await(self._send(Content("put", key, value, expected), to), to, timeout_s).result)

    def _send(self, content: Content, to: str | None) -> Attempt:
        if self._machine is not None and content.fields is None:
            raise MachineError(f"this cluster runs {self._machine.name}, not the key-value map: use `submit`")
        self.advance(0)
        if not self._cluster.running():
            raise ValueError("No node is running: `restart` one.")
        return self._cluster.send(content, self._target() if to is None else self._running(to))

    def _await(self, attempt: Attempt, to: str | None, timeout_s: float) -> Attempt:
        __tracebackhide__ = True
        cluster, deadline = self._cluster, self.now + timeout_s
        while not self._run(lambda: attempt.outcome is Outcome.OK, min(deadline - self.now, _RETRY_S)):
            if self.now >= deadline:
                roles = ", ".join(f"{name} is {self.role(name)}" for name in self.nodes)
                roles += f"; partition: {cluster.sides()}" if cluster.sides() else ""
                raise TimeoutError(f"{attempt.request.key} has no reply after {timeout_s:g} s ({roles}).")
            if cluster.running():
                stays = to is not None and to in cluster.running() and not attempt.redirects
                cluster.run.clients.send_again(self.now, attempt, attempt.replica if stays else self._target())
                cluster.perform()
        return attempt

    def _target(self) -> NodeId:
        cluster, running = self._cluster, self._cluster.running()
        return min(running, key=lambda name: (not cluster.has_majority(name), name not in cluster.leaders()))

    # --- time --------------------------------------------------------------------------------------------------

    @property
    def now(self) -> float:
        """Virtual seconds since the start."""
        return self._cluster.now

    def advance(self, seconds: float) -> None:
        """Let time pass."""
        __tracebackhide__ = True
        if not 0 <= seconds < math.inf:
            raise ValueError(f"Time cannot advance by {seconds} s.")
        self._run(lambda: False, seconds)

    def leader(self, *, timeout_s: float = _TIMEOUT_S) -> str:
        """Wait for a leader that reaches a majority, and return its ID. Raises TimeoutError."""
        __tracebackhide__ = True
        cluster = self._cluster
        if not self._run(lambda: any(map(cluster.has_majority, cluster.leaders())), timeout_s):
            raise TimeoutError(f"No leader reaches a majority after {timeout_s:g} s.")
        return next(filter(cluster.has_majority, cluster.leaders()))

    def settle(self, *, timeout_s: float = _TIMEOUT_S) -> None:
        """Wait for one leader, and until all nodes that it reaches have applied its log. Raises TimeoutError."""
        __tracebackhide__ = True
        if not self._run(self._cluster.is_settled, timeout_s):
            raise TimeoutError(f"The nodes do not agree on one leader and its log after {timeout_s:g} s.")

    def _run(self, is_done: Callable[[], bool], seconds: float) -> bool:
        __tracebackhide__ = True
        self._cluster.run_until(is_done, max(seconds, 0))
        self._cluster.transcript.take()
        if self._cluster.run.over:
            ended = "The run is over: its `with` block has ended, or it has sent a million messages."
            raise AssertionError(findings_text(self._cluster.findings) or ended)
        return is_done()

    # --- faults ------------------------------------------------------------------------------------------------

    def kill(self, node: str) -> None:
        """Crash a node. It keeps what it has synced to its disk."""
        self._cluster.inject(Restart(time=0, replica=self._running(node), after_s=math.inf))

    def restart(self, node: str) -> None:
        """Start a node from its disk, after killing it if it runs."""
        __tracebackhide__ = True
        if self._known(node) in self._cluster.running():
            self.kill(node)
        self._cluster.run.restart(self.now, NodeId(node))
        self._cluster.perform()
        self._run(lambda: node in self._cluster.running(), _TIMEOUT_S)

    def partition(self, *nodes: str) -> None:
        """Cut these nodes off from the others, in place of any earlier partition. The client still reaches all."""
        if not 0 < len(side := set(map(self._known, nodes))) < len(self.nodes):
            raise ValueError("Name the nodes of one side of the partition.")
        self._cluster.split(side)

    def drop(self, share: float = 1, *, only: str = "") -> None:
        """Lose this share of the messages between nodes from now on; with `only`, of that type, such as `append`."""
        if not 0 <= share <= 1 or only not in {"", *_MESSAGE_TYPES}:
            raise ValueError(f"The share must be from 0 to 1, and the type one of {', '.join(_MESSAGE_TYPES)}.")
        self._cluster.inject(Drops(time=0, rate=share, only=only))

    def heal(self) -> None:
        """End the partition and the losses."""
        self._cluster.inject(Heal(time=0))

    # --- the nodes ---------------------------------------------------------------------------------------------

    def role(self, node: str) -> str:
        """Return `follower`, `pre_candidate`, `candidate`, `leader` or `down`."""
        return self._cluster.nodes[node].role if self._known(node) in self._cluster.running() else "down"

    def term(self, node: str) -> int:
        """Return the current term of a running node."""
        return self._cluster.nodes[self._running(node)].term

    def commit_index(self, node: str) -> int:
        """Return the index of the last entry that a running node knows to be committed."""
        return self._cluster.nodes[self._running(node)].commit_index

    def log(self, node: str) -> dict[int, Entry]:
        """Return a node's entries by index, without those that it has compacted. A killed node has its disk's."""
        return self._cluster.nodes[self._known(node)].log()

    def state(self, node: str) -> S:
        """Return a copy of what a running node has applied. A follower lags behind a reply, unless you `settle`."""
        actor = self._cluster.nodes[self._running(node)].node.state_machine
        assert isinstance(actor, StateMachine), "a virtual cluster runs the actors of node.py"
        return cast("S", deepcopy(actor.state))

    @property
    def events(self) -> Counter[str]:
        """The number of each audit event so far, such as `snapshot.installed`."""
        named = (Counter({name.partition(":")[0]: count}) for name, count in self._cluster.events().items())
        return sum(named, Counter[str]())

    def _known(self, node: str) -> NodeId:
        if node not in self.nodes:
            raise ValueError(f"There is no node {node!r}; the nodes are {', '.join(map(repr, self.nodes))}.")
        return NodeId(node)

    def _running(self, node: str) -> NodeId:
        if self._known(node) not in self._cluster.running():
            raise ValueError(f"{node} is down: `restart` it first.")
        return NodeId(node)
