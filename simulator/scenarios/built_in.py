"""The built-in scenarios: one kind of fault each, and short enough to run all of them in one go."""

from typing import Final

from simulator.scenarios.config import Config, LateStart, Redis, Tests, Thresholds
from simulator.scenarios.events import (
    Caption,
    Corrupt,
    Delay,
    Drops,
    Duplicate,
    Heal,
    Hostile,
    KillLeader,
    KillNonLeader,
    PartEasy,
    PartEnd,
    PartHard,
    PartLeader,
    PartOneway,
    Pause,
    Reorder,
    Restart,
    RestartAll,
    Resume,
    Wipe,
)
from simulator.scenarios.scenario import Scenario, short, typical

_REPLICAS_MANY: Final = 21
_PACKETS_MANY: Final = 60_000
"""Message limit for 21 replicas: 20 heartbeats a second to 20 peers, with replies, are 14,000 messages in 17 s."""
_START_WAIT_MANY_S: Final = 10.0
"""Start-up seconds for 21 replicas: that many Python processes on two busy cores need more than the default 5 s."""
_PACKETS_BURST: Final = 100_000
"""Message limit for the burst: without batching, each put takes 8 messages, or 16 with retransmissions."""

EXACTLY_ONCE: Final = Scenario(
    description="virtual time only: Redis clients with sessions, through a kill, a freeze, a partition and a power cut",
    config=Config(
        lifetime=16,
        replicas=3,
        requests=120,
        mix=0.3,
        shared_keys=4,
        durable=True,
        extra_events=(
            Restart(time=1, after_s=1.0),
            Pause(time=4),
            Resume(time=7),
            PartLeader(time=9),
            PartEnd(time=12),
            RestartAll(time=13, after_s=1.0),
        ),
        environment={"RAFT_SNAPSHOT_ENTRIES": "20", "RAFT_SNAPSHOT_MARGIN": "20", "RAFT_THRIFTY": "0"},
        tests=Tests(
            maximum_put_fail_fraction=1.0,
            maximum_get_generation_fail_fraction=1.0,
            maximum_appends_batched_fraction=0.0,
        ),
        redis=Redis(scripts=30, ranked=20, waiting=15, streams=15, rewrites=20, logins=2, breaks=3, resumable=100),
    ),
)
"""The scenario in which Redis clients with sessions must not notice any fault."""

STORY: Final = Scenario(
    description="the demo: constant load, a leader killed, another cut off, message loss",
    config=Config(
        lifetime=30,
        replicas=5,
        requests=900,
        mix=0.5,
        events=(KillLeader(time=6), PartEnd(time=18)),
        extra_events=(
            Caption(time=0, text="Five replicas have elected a leader; eight clients read and write."),
            Caption(time=5.5, text="The leader is about to be killed: the others must elect a new one."),
            Caption(time=9, text="Service goes on with four replicas; what was acknowledged is still there."),
            Caption(time=12.5, text="The leader is about to be cut off: the majority must elect another."),
            PartLeader(time=13),
            Caption(time=18, text="The partition heals: the old leader gives way and catches up."),
            Caption(time=21, text="One message in five is lost for a while."),
            Drops(time=21, rate=0.2),
            Caption(time=27, text="The network is whole again."),
            Heal(time=27),
            Caption(time=30, text="The last request has been sent. The closing report follows."),
        ),
    ),
)

_LITTLE_KEPT: Final = {"RAFT_SNAPSHOT_ENTRIES": "10", "RAFT_SNAPSHOT_MARGIN": "10"}
"""Settings that compact the log so early that a follower needs a snapshot after missing only a few entries."""
_A_LITTLE_MORE: Final = {"RAFT_SNAPSHOT_ENTRIES": "20", "RAFT_SNAPSHOT_MARGIN": "50", "RAFT_THRIFTY": "0"}
"""Settings that retain enough of the log that only a partitioned follower needs a snapshot."""
_IN_PARTS: Final = {"RAFT_BATCH_BYTES": "2000"}
"""Settings that split a snapshot into many chunks."""

DISKS: Final[dict[str, Scenario]] = {
    "restarts": short(
        "durable replicas: the leader, a follower and the leader again are killed, and come back",
        own=(
            Restart(time=2, replica="leader", after_s=0.5),
            Restart(time=5, replica="follower", after_s=1.0),
            Restart(time=8, replica="leader", after_s=0.2),
        ),
        lifetime=14,
        shared_keys=5,
        durable=True,
    ),
    "lost-disk": short(
        "durable replicas: a follower comes back with an empty disk, and the leader is killed for good",
        KillLeader(time=7),
        own=(Wipe(time=3, replica="follower", after_s=0.5),),
        lifetime=14,
        shared_keys=5,
        durable=True,
    ),
    "power-cut": short(
        "durable replicas: all of them are killed at once, twice, and come back",
        own=(RestartAll(time=3, after_s=0.5), RestartAll(time=9, after_s=1.0)),
        lifetime=16,
        shared_keys=5,
        durable=True,
    ),
}

SNAPSHOTS: Final[dict[str, Scenario]] = {
    "snapshots": short(
        "a snapshot every ten entries, 10 % loss, followers that lag behind, and two leaders killed",
        PartEasy(time=2),
        PartEnd(time=4),
        KillLeader(time=4.05),
        PartEasy(time=7),
        PartEnd(time=9),
        KillLeader(time=9.05),
        lifetime=14,
        requests=400,
        mix=0.3,
        drops=0.1,
        shared_keys=100,
        repeats=10,
        environment=_LITTLE_KEPT | _IN_PARTS,
    ),
    "catch-up": short(
        "a follower is cut off for 5 s, and catches up from a snapshot while clients keep writing",
        PartEasy(time=2),
        PartEnd(time=7),
        lifetime=10,
        replicas=3,
        requests=800,
        mix=0.2,
        environment=_A_LITTLE_MORE | _IN_PARTS,
    ),
}


def _steady(description: str, mix: float, total_msgs: Thresholds) -> Scenario:
    config = Config(lifetime=30, replicas=5, requests=500, mix=mix, tests=typical(total_msgs))
    return Scenario(description=description, config=config)


_STEADY: Final = {
    "steady-reads": _steady("500 requests in 30 s, four in five of them gets", 0.8, (900, 2000, 4000)),
    "steady-writes": _steady("500 requests in 30 s, four in five of them puts", 0.2, (2200, 4000, 8000)),
}

_LOSS: Final = {
    f"loss-{percent}": short(f"{percent} % of the messages between replicas are lost", drops=percent / 100)
    for percent in (5, 10, 15, 30)
}

_KILLS: Final = {
    "kill-follower": short("a follower is killed", KillNonLeader(time=3)),
    "kill-two-followers": short(
        "two followers are killed: three of five are left",
        KillNonLeader(time=3),
        KillNonLeader(time=6),
    ),
    "kill-leader": short("the leader is killed", KillLeader(time=4)),
    "kill-two-leaders": short(
        "the leader is killed, and later its successor", KillLeader(time=3), KillLeader(time=8), lifetime=12
    ),
}

_PARTITIONS: Final = {
    "easy-partition": short("a minority without the leader is cut off for 4 s", PartEasy(time=3), PartEnd(time=7)),
    "two-easy-partitions": short(
        "twice, a minority without the leader is cut off for 3 s",
        PartEasy(time=2),
        PartEnd(time=5),
        PartEasy(time=7),
        PartEnd(time=10),
        lifetime=12,
    ),
    "hard-partition": short(
        "a random minority, perhaps with the leader, is cut off for 4 s", PartHard(time=3), PartEnd(time=7)
    ),
    "two-hard-partitions": short(
        "twice, a random minority, perhaps with the leader, is cut off for 4 s",
        PartHard(time=2),
        PartEnd(time=6),
        PartHard(time=8),
        PartEnd(time=12),
        lifetime=14,
    ),
    "oneway-partition": short(
        "the leader can send but not receive for 4 s; then a follower can receive but not send for 3 s",
        own=(
            PartOneway(time=2, replica="leader", direction="send_only"),
            Heal(time=6),
            PartOneway(time=8, replica="follower", direction="receive_only"),
            Heal(time=11),
        ),
        lifetime=13,
    ),
}

_MIXTURES: Final = {
    "loss-and-kill-leader": short("10 % loss, and the leader is killed", KillLeader(time=4), drops=0.1),
    "loss-and-hard-partition": short(
        "10 % loss, and a hard partition for 5 s", PartHard(time=3), PartEnd(time=8), drops=0.1, lifetime=12
    ),
    "partition-and-kill-leader": short(
        "a hard partition for 4 s, and then the leader is killed",
        PartHard(time=2),
        PartEnd(time=6),
        KillLeader(time=9),
        lifetime=13,
    ),
    "everything": short(
        "15 % loss, a hard partition, the leader killed, another hard partition, a follower killed",
        PartHard(time=2),
        PartEnd(time=5),
        KillLeader(time=7),
        PartHard(time=9),
        PartEnd(time=12),
        KillNonLeader(time=13),
        drops=0.15,
        lifetime=15,
    ),
}

_SIZES: Final = {
    f"replicas-{count}": short(f"{count} replicas, one of which is killed", KillNonLeader(time=4), replicas=count)
    for count in (3, 5, 7)
} | {
    f"replicas-{_REPLICAS_MANY}": Scenario(
        description=f"{_REPLICAS_MANY} replicas, one of which is killed",
        config=Config(
            lifetime=10,
            replicas=_REPLICAS_MANY,
            requests=100,
            mix=0.5,
            events=(KillNonLeader(time=4),),
            start_wait=_START_WAIT_MANY_S,
            max_packets=_PACKETS_MANY,
            tests=typical(),
        ),
    )
}

_LOADS: Final = {
    "large-values": short("values of 30,000 bytes", requests=150, value_size=30_000),
    "burst-5000": Scenario(
        description="5,000 requests as fast as they are answered, 128 at a time",
        config=Config(
            lifetime=30,
            replicas=5,
            requests=5_000,
            mix=0.8,
            burst=128,
            max_packets=_PACKETS_BURST,
            tests=typical(batched=0.0),
        ),
    ),
    "contention": short(
        "all clients read and write the same five keys, through a hard partition and a leader kill",
        PartHard(time=2),
        PartEnd(time=5),
        KillLeader(time=7),
        requests=400,
        shared_keys=5,
        lifetime=12,
    ),
}

_NETWORK: Final = {
    "duplication": short("a third of the messages arrive twice", own=(Duplicate(time=0, rate=0.33),)),
    "delay": short("messages take up to 30 ms", own=(Delay(time=0, min_ms=1, max_ms=30),)),
    "reordering": short("a fifth of the messages are overtaken by later ones", own=(Reorder(time=0, rate=0.2),)),
    "corruption": short(
        "a tenth of the messages arrive damaged, for 8 s", own=(Corrupt(time=0, rate=0.1), Heal(time=8))
    ),
    "hostile": short(
        "every replica gets 200 malformed datagrams a second, for 8 s",
        own=(Hostile(time=0, per_second=200), Heal(time=8)),
    ),
    "hostile-flood": short(
        "more than 100,000 malformed datagrams in 9 s, in the names of clients, outsiders and peers",
        own=(Hostile(time=0, per_second=2400), Heal(time=9)),
    ),
}

_PROCESSES: Final = {
    "pause-leader": short(
        "the leader's process is stopped for 3 s, beyond any lease", own=(Pause(time=3), Resume(time=6))
    ),
    "pause-follower": short(
        "a follower's process is stopped for 4 s", own=(Pause(time=3, replica="follower"), Resume(time=7))
    ),
    "late-start": short(
        "one replica starts 2 s after the others", late_start=LateStart(replica="0004", delay=2.0), lifetime=8
    ),
}

SCENARIOS: Final[dict[str, Scenario]] = (
    _STEADY
    | _LOSS
    | _KILLS
    | _PARTITIONS
    | _MIXTURES
    | _SIZES
    | _LOADS
    | _NETWORK
    | _PROCESSES
    | DISKS
    | SNAPSHOTS
    | {"story": STORY, "exactly-once": EXACTLY_ONCE}
)
"""Every built-in scenario by name, in the order in which `all` runs them. Only `--virtual` runs `exactly-once`."""
