"""The configuration of a run: the file format of the simulator protocol, with this simulator's extensions.

Unknown fields are ignored, because other simulators have fields of their own.
"""

from typing import Literal, TypeAlias

import msgspec

from simulator.scenarios.events import AnyEvent, ChangeMembers, Hostile, Restart, RestartAll, Wipe

Thresholds = tuple[float, float, float]
"""Upper limits of the grades bonus, full and partial; a value above the third gets no credit."""


class Benchmarks(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Grading thresholds for a run's metrics; a metric without thresholds is reported but not graded."""

    total_msgs: Thresholds | None = None
    failures: Thresholds | None = None
    duplicates: Thresholds | None = None
    median_latency: Thresholds | None = None
    """Thresholds for the median request latency, in seconds."""


class Tests(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The pass criteria of a run; each fraction is relative to the number of requests of that kind."""

    benchmarks: Benchmarks = Benchmarks()
    maximum_get_fail_fraction: float = 0.5
    maximum_put_fail_fraction: float = 0.5
    maximum_get_generation_fail_fraction: float = 0.1
    maximum_appends_batched_fraction: float = 0.5
    """Minimum number of messages between replicas, as a fraction of `requests * replicas * share of puts`."""


class LateStart(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A replica that starts `delay` seconds after the others."""

    replica: str
    delay: float


Clocks: TypeAlias = Literal["exact", "random", "extreme", "drifting"]


class Virtual(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True, forbid_unknown_fields=True):
    """Properties of the simulated machines and network; they apply only to runs in virtual time.

    `latency_ms` and `tick_ms` are at most 60,000, `haste` at most 0.99, and `date_back_s` at most 10^9.
    """

    latency_ms: tuple[float, float] = (0.05, 0.25)
    """Minimum and maximum time for a datagram to reach a replica's socket, in milliseconds."""
    tick_ms: float = 0.0
    """If not 0, datagrams arrive only at multiples of this interval, in batches, as a busy machine reads them."""
    haste: float = 0.0
    """Probability per step that virtual time advances although an actor has a message to handle.

    It models slow machines, and applies only until the scenario's last event.
    """
    clocks: Clocks = "random"
    """How each replica's clock rate deviates, within the error that its settings allow.

    `exact`: not at all; `random`: by a random amount; `extreme`: by the maximum; `drifting`: by the maximum, in a
    direction that keeps changing.
    """
    date_back_s: float = 0.0
    """Seconds by which the wall clock jumps back at each restart, as on a machine without a clock battery."""
    storage: Literal["memory", "synced"] = "memory"
    """With `synced`, writes become durable only on sync, as on a disk, but do not survive the process.

    If the configuration is `durable`, all replicas have simulated disks instead.
    """
    stale_notes: bool = False
    """With membership changes: a restarted initial member's `node.json` lists only the initial members."""
    lease_readers: int = 0
    """The number of replicas, from the first, that use lease reads whatever the `environment` says."""
    short_timeouts: int = 0
    """The number of replicas, from the last, with 30% of the election timeout, as with `--election-timeout 150ms`."""
    older_copies_at: float | None = None
    """The time at which all disks but the last are copied. After the run, the cluster starts again from those copies
    and the last disk, and no node may erase an entry that it knows to be committed. It needs `redis` and `durable`.
    """


class Redis(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True, forbid_unknown_fields=True):
    """The Redis workload: replicas serve Redis clients, and each request is one command or a group of related ones.

    Shares are in percent. `clients` and `pipeline` range from 1 to 1,000, and `timeout_s` from 1 to 100. `logins` is at
    most 100, `work_ms` at most 10, and `dates_apart_s` and `wrong_clocks_s` at most 10^9. `streams`, `resumable`
    and the two inline workloads need a `durable` scenario, as do `hard_names`, `bursts` and `presence`.

    A `durable` cluster begins at the newest data version, as a new cluster does. It begins at version 9 if the scenario
    has an `upgrade` or a `wipe` event, if it sets `"old_cluster": true`, or if it is not `durable`.
    """

    clients: int = 6
    """Number of clients; each has one connection at a time, to any node."""
    pipeline: int = 5
    """Maximum number of commands in a pipeline."""
    transactions: float = 20.0
    """Percentage of writes that are transactions."""
    scripts: float = 0.0
    """Percentage of non-transactional writes that are Lua scripts."""
    expiry: float = 0.0
    """Percentage of requests that use expiring keys."""
    edits: float = 0.0
    """Percentage of the writes to expiring keys that are forced to be appends or TTL changes; the others may be too."""
    members: float = 0.0
    """Percentage of the requests not on expiring keys that use hashes and sets."""
    ranked: float = 0.0
    """Percentage of requests that use sorted sets, lists, the change feed or pub/sub.

    It applies to the requests that use neither expiring keys nor hashes and sets.
    """
    waiting: float = 0.0
    """Percentage of requests that are blocking pops, which mostly time out, or the pushes that serve them."""
    streams: float = 0.0
    """Percentage of requests that use streams and consumer groups. If not 0, all nodes run the newest release."""
    inline_hashes: float = 0.0
    """Percentage of requests on hashes that outgrow the inline form."""
    inline_collections: float = 0.0
    """The same for sets, sorted sets and lists."""
    rewrites: float = 0.0
    """Percentage of writes that are pipelines which read string keys and then overwrite them."""
    short_lived: float = 0.0
    """Percentage of writes that create and delete a string key, or depend on a watched read of it."""
    logins: float = 0.0
    """Login attempts per second, at any node, with a password that is replaced repeatedly."""
    hard_names: float = 0.0
    """Connections per second that use names with any bytes, and commands that a node answers itself, such as INFO."""
    bursts: float = 0.0
    """Bursts per second of clients that read the time and draw random numbers. They need exact monotonic clocks."""
    function_calls: float = 0.0
    """Clients per second that call, abort or reload a function library that keeps a variable."""
    presence: float = 0.0
    """Times per second that a client renews its ephemeral keys, and that one counts the `resumable` subscribers.

    The checks assume exact clocks, `breaks` of 0, and seconds without faults between outages.
    """
    breaks: float = 0.0
    """Percentage of sends during which, or shortly after which, the connection breaks."""
    slow: float = 0.0
    """Percentage of clients that read their replies slowly."""
    dates_apart_s: float = 0.0
    """Maximum difference between the nodes' wall clocks, in seconds; the offsets change now and then."""
    wrong_clocks_s: float = 0.0
    """Maximum error in seconds of the wall clocks of a minority of nodes, which jump at random.

    Keys must still expire by the true time.
    """
    large: float = 0.0
    """Percentage of requests that have up to 200 keys, members or commands."""
    work_ms: float = 0.0
    """Simulated milliseconds that the store and gateway actors take per unit of work, such as an argument or a
    record.
    """
    resumable: float = 0.0
    """Percentage of clients that use the client core of `typed_raft.connect` and the proxy, and so client sessions.

    If not 0, counting applications and subscribers use it too, and `breaks` applies to the sends of both ends.
    """
    timeout_s: float = 30.0
    """Seconds for which resumable clients wait for an outage to end."""
    without_sessions: bool = False
    """With `resumable`: clients get no session, as at a proxy. The checks assume no faults but `breaks`."""
    nested_frames: int = 0
    """Number of frames from peers whose JSON is nested so deeply that it overflows the decoder's stack."""
    object_calls: float = 0.0
    """Calls per second of replicated objects that set and cancel timers, and call each other. It needs `durable`."""
    disk_bytes: int = 0
    """If not 0, the size of each disk, whose free space the node samples. It needs `durable`."""
    timeouts: int = 0
    """Number of further clients, at a node or at a proxy, that run long scripts or time out during them.

    If not 0, scripts have a time limit and are throttled. It needs `durable`, and a `work_ms` of 0.1.
    """
    scrub_s: float = 0.0
    """Seconds between the steps in which the nodes compare their data and scrub their disks.

    If 0, they do neither, and a node stops when it reads damaged data.
    """
    control: bool = False
    """If true, the nodes run their control actors too, and relay messages around broken links.

    It needs `founders` equal to `replicas`.
    """
    wrong_data: int = 0
    """With `control`: the number of times that a node's data becomes wrong."""
    removes_correct_node: bool = False
    """With `wrong_data`: that happens early, and the operator then asks to remove a node that the majority needs."""
    lone_verdict: bool = False
    """With `control`: when a node is first down, the leader's data is wrong, and only that node has stored this."""
    password_changes: float = 0.0
    """With `control`: changes of the nodes' password files per second. If not 0, clients only try to log in."""
    old_cluster: bool = False
    """If true, the cluster begins at data version 9, and its log holds the members only if there are `founders`."""


class Config(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """One run, as a configuration file describes it. Times are seconds."""

    lifetime: float
    """Length of the period in which the clients send their requests, in seconds."""
    replicas: int
    """Number of replicas."""
    requests: int
    """Number of requests, counting both reads (`get`) and writes (`put`)."""
    mix: float = 0.8
    """Share of gets among the requests."""
    drops: float = 0.0
    """Share of messages between replicas that are lost."""
    start_wait: float = 5.0
    """Seconds from the start of the replicas to the first request."""
    end_wait: float = 2.0
    """Seconds for which the run continues after `lifetime`, or after a `burst` has finished."""
    max_packets: int = 20_000
    """Maximum number of messages between replicas; the run is aborted beyond it."""
    seed: int | None = None
    """Seed for the requests and faults, random by default; `--seed` overrides it."""
    events: tuple[AnyEvent, ...] = ()
    """The list of events."""
    extra_events: tuple[AnyEvent, ...] = ()
    """Further events, of types that other simulators would reject in `events`."""
    tests: Tests = Tests()
    """The limits by which the run is graded: `benchmarks`, with three thresholds from 0 to 10^12 for each figure, and
    four `maximum_..._fraction` limits from 0 to 1.
    """
    late_start: LateStart | None = None
    """Starts one replica late, by 0 to 600 seconds: `{"replica": ID, "delay": SECONDS}`."""
    value_size: int = 32
    """Length of every value, in characters and in bytes."""
    shared_keys: int = 0
    """If not 0, all clients read and write this many shared keys instead of keys of their own."""
    burst: int = 0
    """If not 0, requests are not spread evenly but sent whenever fewer than this many are in flight.

    The maximum exists because a full socket buffer would lose requests.
    """

    repeats: float = 0.0
    """Percentage of the requests that are sent again within 2 s, with the same `MID`, to any replica.

    Both copies count as one operation, which completes with the first `ok`.
    """

    cas: float = 0.0
    """Percentage of the puts that are sent as `cas`; reports count them as puts.

    It needs `shared_keys`, no `redis`, and a `value_size` of at most 30,000.
    """

    durable: bool = False
    """If true, replicas keep their log, term and vote across restarts, in a temporary directory in `RAFT_DATA`."""

    founders: int = 0
    """If not 0, only this many replicas are members at the start. `change_members` events can add the others.

    It needs `redis` and `durable`.
    """

    environment: dict[str, str] = {}
    """Environment variables for the replicas, such as `{"RAFT_THRIFTY": "0"}`, but not `RAFT_TRAIL` or `RAFT_DATA`."""
    virtual: Virtual = Virtual()
    """Properties of the machines and the network in virtual time."""
    redis: Redis | None = None
    """The workload of simulated Redis clients."""

    @property
    def all_events(self) -> tuple[AnyEvent, ...]:
        """The events of `events` and `extra_events`, sorted by time."""
        return tuple(sorted(self.events + self.extra_events, key=lambda event: event.time))

    @property
    def has_forgers(self) -> bool:
        """True if replicas may receive messages that no correct replica would send."""
        return self.is_amnesiac or any(isinstance(event, Hostile) for event in self.all_events)

    @property
    def is_amnesiac(self) -> bool:
        """True if replicas restart under their old ids without their term, vote and log."""
        return not self.durable and any(isinstance(event, Restart | RestartAll | Wipe) for event in self.all_events)

    @property
    def is_upgraded(self) -> bool:
        """True if the run has an `upgrade` event, so that the cluster starts with an older release."""
        return any(isinstance(event, ChangeMembers) and event.change == "upgrade" for event in self.all_events)

    @property
    def has_configuration(self) -> bool:
        """True if the log holds the members and the data version, which needs Redis nodes that keep their disks."""
        if self.redis is None or not self.durable or any(isinstance(event, Wipe) for event in self.all_events):
            return False
        return self.founders > 0 or not self.redis.old_cluster

    @property
    def begins_at_newest_version(self) -> bool:
        """True if the cluster begins at the newest data version, as a new one does. Otherwise it begins at 9."""
        redis = self.redis
        if redis is None or redis.old_cluster or not self.has_configuration:
            return False
        return redis.streams > 0 or not self.is_upgraded

    @property
    def gets(self) -> int:
        """The planned number of get requests."""
        return round(self.requests * self.mix)
