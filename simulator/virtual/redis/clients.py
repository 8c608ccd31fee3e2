"""The Redis clients of a run: assignment of requests to clients, and the history of all their operations."""

import math
from collections.abc import Callable, Iterable
from itertools import count
from random import Random
from typing import Final

from msgspec.structs import replace

from kvstore.gateway.deadlines import REPLY_TIMEOUT_S
from linearizability import Request
from messages.ids import NodeId
from simulator.clients.requests import Kind
from simulator.scenarios.config import Config, Redis
from simulator.scenarios.ids import NodeId as RunId
from simulator.virtual.control.host import VirtualHosts
from simulator.virtual.redis.bursts import Bursts
from simulator.virtual.redis.client import Client
from simulator.virtual.redis.connections import Connection, NodeConnections
from simulator.virtual.redis.dialogues import Dialogues
from simulator.virtual.redis.hard_names import HardNames
from simulator.virtual.redis.libraries import LibraryClients
from simulator.virtual.redis.liveness import Liveness
from simulator.virtual.redis.logins import Logins
from simulator.virtual.redis.nested_frames import send_nested_frames
from simulator.virtual.redis.object_timers import ObjectTimers
from simulator.virtual.redis.order import ProgramOrder
from simulator.virtual.redis.presence import Presence
from simulator.virtual.redis.resumable.application_socket import ApplicationSocket
from simulator.virtual.redis.resumable.counter import Counter
from simulator.virtual.redis.resumable.pool import ResumablePool
from simulator.virtual.redis.resumable.subscriber import ResumableSubscriber
from simulator.virtual.redis.stable_leader import StableLeader
from simulator.virtual.redis.subscribers import Subscriber
from simulator.virtual.redis.timeouts.workload import TimeoutWorkload
from simulator.virtual.redis.transcript import Transcript
from simulator.virtual.redis.workloads.random_commands import RandomCommands
from simulator.virtual.world.node import Node
from simulator.virtual.world.world import World

IN_TIME: Final = "a client whose node runs hears something within 4 s, whatever has happened (docs/clients.md)"

_SUBSCRIBERS: Final = 2
_COUNTERS: Final = 2
_CLIENTS_FACTOR_MAX: Final = 5
"""Maximum number of clients, as a multiple of the configured number; clients are added to target a specific node."""
_SLACK_S: Final = 0.4
"""Seconds added to a node's reply timeout for late timers and client latency; with an exact clock, the sum is 4 s."""

_LEAVES: Final = 0.2
"""The rate at which the application itself disconnects, relative to the rate at which connections to nodes break."""


class ResumableClient(Client):
    """A client that leaves failovers to the client core, and has no timeout of its own."""

    _socket: ApplicationSocket

    def __init__(self, name: str, pool: ResumablePool, options: Redis) -> None:
        super().__init__(name, pool.clients, replace(options, breaks=options.breaks * _LEAVES), pool.rng)
        self._pool: Final = pool

    @property
    def place(self) -> str | None:
        """The id of the node that the core is connected to; None if there is none."""
        return None if self._connection is None or self._socket.link is None else self._socket.link.name

    def _connect(self) -> tuple[ApplicationSocket, Transcript]:
        socket = self._socket = self._pool.open(self.name, self._on_data, self._pause_s)
        transcript = self._clients.transcript(self.name, None)  # without a node, it leaves errors to the socket's check
        transcript.has_moved_since = lambda at: socket.moved_at >= at
        transcript.executed_by = lambda at: next((each for each in socket.resolved_at if each > at), math.inf)
        return socket, transcript

    def _wait(self) -> None:
        """Set no timeouts: the socket checks how long a request waits."""


class RedisClients:
    """The request source of a run with a Redis workload; it replaces the clients of the simulator protocol."""

    def __init__(self, config: Config, options: Redis, seed: int) -> None:
        rng = Random(f"{seed}/redis")
        self._rng: Final = rng
        self.random_commands: Final = RandomCommands(rng, registers=config.shared_keys, size=config.value_size)
        self._dialogues: Final = Dialogues(options, self.random_commands, rng)
        self.random_queues: Final = self._dialogues.random_queues
        self.random_streams: Final = self._dialogues.random_streams
        self.followers: Final = self._dialogues.followers
        self.subscribers: Final = [Subscriber(self) for _ in range(_SUBSCRIBERS)] if options.ranked else []
        self.logins: Final = Logins(self, options.logins, Random(f"{seed}/logins"))
        self.history: Final[list[Request]] = []
        self._done_at: Final[dict[str, float]] = {}
        """The time at which the write of each string value was acknowledged."""
        self._known_scripts: Final[dict[str, float]] = {}
        self._options: Final = options
        self._liveness: Liveness | None = None
        self._visitors: Final[list[Client]] = []
        self._node_connections: Final[dict[NodeId, NodeConnections]] = {}
        self._numbers: Final = count(1)
        self._world: World
        self._stable_leader: StableLeader
        self._clients: Final = [Client(f"c{number}", self, options, rng) for number in range(options.clients)]
        self._most: Final = _CLIENTS_FACTOR_MAX * options.clients
        self._seed: Final = seed
        self.has_stale_reads: Final = seed % 2 == 1
        """True if the nodes run with `--stale-reads`."""
        self._pool: ResumablePool | None = None
        self._timeouts: TimeoutWorkload | None = None
        self.objects: ObjectTimers | None = None
        self.counters: Final[list[Counter]] = []
        self.resumable_subscribers: Final[list[ResumableSubscriber]] = []

    def enter(self, world: World, hosts: VirtualHosts | None) -> None:
        """Attach the clients to `world`, and schedule the subscribers and login attempts."""
        self._world = world
        self._stable_leader = StableLeader(world)
        for subscriber in self.subscribers:
            self.later(world.run.config.start_wait, subscriber.begin)
        self.logins.begin(world)
        if rate := self._options.hard_names:
            HardNames(world, self.logins, rate, Random(f"{self._seed}/names"))
        if rate := self._options.bursts:
            Bursts(world, self.logins, rate, Random(f"{self._seed}/bursts"), has_stale_reads=self.has_stale_reads)
        if rate := self._options.function_calls:
            LibraryClients(world, self.logins, rate, Random(f"{self._seed}/libraries"))
        if rate := self._options.presence:
            Presence(world, self.logins, self.resumable_subscribers, rate, Random(f"{self._seed}/presence"))
        send_nested_frames(world, self._options.nested_frames, Random(f"{self._seed}/nested"))
        if self._options.timeouts:
            self._timeouts = TimeoutWorkload(world, self, Random(f"{self._seed}/timeouts"))
        if rate := self._options.object_calls:
            self.objects = ObjectTimers(world, self.logins, rate, Random(f"{self._seed}/objects"))
        if self._options.resumable and hosts is not None:
            self._add_resumable(ResumablePool(world, hosts, self, Random(f"{self._seed}/resumable")))

    def _add_resumable(self, pool: ResumablePool) -> None:
        """Make the configured share of the clients resumable, and add the applications that exist only in that form."""
        self._pool, options = pool, self._options
        for number in range(math.ceil(options.clients * options.resumable / 100)):
            self._clients[number] = ResumableClient(f"c{number}", pool, options)
        self.counters.extend(Counter(f"counter{number}", pool) for number in range(_COUNTERS))
        self.resumable_subscribers.extend(ResumableSubscriber(f"s{number}", pool) for number in range(_SUBSCRIBERS))

    # --- the request source ------------------------------------------------------------------------------------

    @property
    def can_ask(self) -> bool:
        """True if a live node exists to send requests to."""
        return bool(self._world.run.cluster.living())

    @property
    def in_flight(self) -> int:
        """The number of dialogues that are queued or in progress, over all clients, and of other unfinished work."""
        waiting = sum(client.waiting for client in self._clients)
        waiting += self._timeouts is not None and self._timeouts.is_running
        if self._pool is None:
            return waiting
        behind = sum(each.is_behind for each in self.resumable_subscribers)
        return waiting + behind + sum(each.is_running for each in self.counters) + self._pool.busy

    @property
    def subscriber_count(self) -> int:
        """The number of pub/sub subscribers."""
        return len(self.subscribers) + len(self.resumable_subscribers)

    def ask(self, _now: float, kind: Kind, whom: RunId | None = None) -> None:
        """Give a new request to a least busy client; with `whom`, prefer or add one connected to that node."""
        if self._options.password_changes:
            return
        least = min(client.waiting for client in self._clients)
        idle = [client for client in self._clients if client.waiting == least]
        there = [client for client in idle if not least and client.place == whom]
        if whom is not None and not there and len(self._clients) < self._most:
            self._clients.append(
                Client(f"c{len(self._clients)}", self, self._options, self._rng, NodeId(whom), roams=True)
            )
            there = self._clients[-1:]
        self._rng.choice(there or idle).ask(self._dialogues.next_one(kind))

    def conclude(self) -> None:
        """Disconnect all clients at the end of the run."""
        for client in (*self._clients, *self._visitors):
            client.leave()
        for subscriber in self.subscribers:
            subscriber.leave()
        self.logins.leave()

    # --- the client environment --------------------------------------------------------------------------------

    def answered_within_s(self, waits_s: float) -> float:
        """Return the maximum seconds in which a running node must reply, assuming the slowest allowed clock."""
        return (REPLY_TIMEOUT_S + waits_s) / (1 - self._world.settings.clock_error_percent / 100) + _SLACK_S

    @property
    def now(self) -> float:
        """Seconds since the run began."""
        return self._world.now

    @property
    def works_until(self) -> float:
        """The time until which some node is busy with a command, in seconds of the run; 0 if commands take no time."""
        return self._world.works_until

    def later(self, seconds: float, task: Callable[[], None]) -> None:
        """Schedule `task` to run after `seconds` of virtual time."""
        self._world.at(self._world.now + seconds, _do, task)

    def transcript(self, client: str, place: NodeId | None) -> Transcript:
        """Create the transcript that records the requests and replies of a new connection from `client` to `place`."""

        def report(rule: str, sentence: str) -> None:
            self._world.monitor.report(rule, sentence, "answers")

        def was_steady(at: float) -> bool:
            return self._stable_leader.was_there(at, place)

        def executed_by(at: float) -> float:
            return self._stable_leader.executed_by(at)

        def fastest() -> float:
            return 1 + self._world.settings.clock_error_percent / 100

        order = ProgramOrder(client, self._done_at, report)
        return Transcript(client, order, self._note, report, was_steady, self._known_scripts, executed_by, fastest)

    def _note(self, request: Request) -> None:
        self.history.append(request)
        match request:
            case Request(asked=("SET", _, str(text)), returned_at=float(at)):
                self._done_at[text] = at
            case _:
                pass

    def connect(
        self, on_data: Callable[[bytes | None], None], pause_s: float, wanted: NodeId | None
    ) -> Connection | None:
        """Connect to the node `wanted`, or to a random live (maybe paused) node; return None if none is available."""
        operator = self._world.operator
        living = [
            name
            for name in self._world.machines.living
            if name in self._node_connections
            and wanted in {None, name}
            and (operator is None or operator.known_to(name).members)
        ]
        if not living:
            return None
        node_connections = self._node_connections[self._rng.choice(living)]
        return Connection(self._world, node_connections, next(self._numbers), on_data, self._rng.random, pause_s)

    def waits_for_long(self, client: str, node: Node, since: float, waits_for: str) -> None:
        """Report a late reply as a finding, unless the node was dead, paused or slowed down during the wait."""
        world = self._world
        if node.is_dead or node.resumed_at >= since or node.is_paused or world.disturbances.until >= since:
            return
        sentence = f"{client} has waited {world.now - since:.1f} s for the reply of {node.name} to {waits_for}"
        world.monitor.report(IN_TIME, sentence, "answers")

    # --- liveness ----------------------------------------------------------------------------------------------

    @property
    def is_in_burst(self) -> bool:
        """True while the clients of a burst still send requests, which they may do after the scenario's lifetime."""
        options = self._options
        return bool(options.bursts or options.function_calls or options.presence) and self.logins.has_clients

    def not_served_by(self, nodes: Iterable[NodeId]) -> str | None:
        """Describe which of the nodes have not served a client since the last fault; return None if all have."""
        if self.objects is not None and (missing := self.objects.missing()):  # first, since a probe runs timers too
            return missing
        if self._liveness is None:
            self._liveness = Liveness(self._visitor)
        return self._liveness.missing(nodes)

    def begin_anew(self) -> None:
        """Reset the liveness probes, because a new fault has occurred."""
        self._liveness = None

    def _visitor(self, place: NodeId) -> Client:
        options = replace(self._options, breaks=0.0, slow=0.0)
        self._visitors.append(Client(f"last at {place}", self, options, self._rng, place))
        return self._visitors[-1]

    # --- nodes -------------------------------------------------------------------------------------------------

    def opened(self, node_connections: NodeConnections) -> None:
        """Register the connection endpoint of a node that has just started."""
        self._node_connections[node_connections.node.name] = node_connections

    def lost(self, node: Node) -> None:
        """Close the client connections of a node whose process has ended."""
        node_connections = self._node_connections.get(node.name)
        if node_connections is not None and node_connections.node is node:
            node_connections.shut()


def _do(task: Callable[[], None]) -> None:
    task()
