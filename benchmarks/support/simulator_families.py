"""Scenario families of the simulator benchmark, with their own targets and the order of their runs."""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, replace
from typing import Final, Literal, TypeAlias, get_args

import msgspec

from simulator.scenarios.config import Config
from simulator.scenarios.events import AnyEvent, KillLeader, KillNonLeader, PartEnd, PartHard

Part: TypeAlias = Literal["messages", "latency", "loss", "failover", "follower", "size"]
PARTS: Final[tuple[Part, ...]] = get_args(Part)
DEFAULT_PROFILE: Final = "simulator"
GAP_MAX_TIMEOUTS: Final = 2
"""Maximum gap in replies after the leader is killed, as a multiple of the longest election timeout."""

_MANY: Final = 21
_MANY_START_WAIT_S: Final = 12.0
"""Start-up allowance in seconds: 21 Python processes start slowly on two cores."""
_MANY_PACKETS: Final = 100_000
"""A packet limit that is never reached: 21 replicas send far fewer in 34 s."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Family:
    """A scenario family: one simulator configuration that is run with several seeds. `parts` are the sections of the
    benchmark, such as `latency`, that use its results.
    """

    name: str
    parts: tuple[Part, ...]
    config: Config
    profile: str = DEFAULT_PROFILE
    """The replica's settings profile, which determines its timeouts."""
    messages_below: int | None = None
    """Exclusive limit on the messages between replicas in one run; None if there is no such target."""
    gap_max_ms: int | None = None
    """Maximum time from a leader's death to its successor's first reply; None if there is no such target."""
    cores_max: int | None = None
    """Maximum number of cores for all processes of a run; None for no limit."""
    whole: bool = True
    """True unless `--seconds` has shortened the runs; the limit on messages applies only to full-length runs."""

    @property
    def loses_its_leader(self) -> bool:
        """True if the scenario kills a leader, so that requests in flight may be lost with it."""
        return any(isinstance(event, KillLeader) for event in self.config.all_events)

    def programs(self, parts: Collection[Part]) -> tuple[str, ...]:
        """Return the programs to run: the replica, preceded by the baseline if latencies are compared."""
        return ("floor", "replica") if "latency" in self.parts and "latency" in parts else ("replica",)


def _thirty_seconds(requests: int, mix: float, *events: AnyEvent, drops: float = 0.0) -> Config:
    return Config(lifetime=30, replicas=5, requests=requests, mix=mix, drops=drops, events=events)


_MESSAGES_UNDER_LOSS: Final = 3_000
"""Message limit per run under heavy packet loss: what the simulators of university courses allow for full marks."""

_TWO_PARTITIONS: Final = (PartHard(time=6), PartEnd(time=12), PartHard(time=18), PartEnd(time=24))

FAMILIES: Final = (
    Family(
        name="steady-writes",
        parts=("messages", "latency"),
        config=_thirty_seconds(500, 0.2),
        messages_below=2_000,
    ),
    Family(
        name="steady-reads",
        parts=("messages", "latency"),
        config=_thirty_seconds(500, 0.8),
        messages_below=900,
    ),
    Family(
        name="loss-15",
        parts=("messages", "loss"),
        config=_thirty_seconds(500, 0.2, drops=0.15),
        messages_below=_MESSAGES_UNDER_LOSS,
    ),
    Family(
        name="loss-15-kill-two-leaders",
        parts=("messages", "loss"),
        config=_thirty_seconds(300, 0.2, KillLeader(time=8), KillLeader(time=16), drops=0.15),
        messages_below=_MESSAGES_UNDER_LOSS,
    ),
    Family(
        name="loss-30-kill-leader",
        parts=("messages", "loss"),
        config=_thirty_seconds(200, 0.2, KillLeader(time=10), drops=0.3),
        messages_below=_MESSAGES_UNDER_LOSS,
    ),
    Family(
        name="kill-leader",
        parts=("messages",),
        config=_thirty_seconds(400, 0.2, KillLeader(time=12)),
        messages_below=1_700,
    ),
    Family(
        name="two-hard-partitions",
        parts=("messages",),
        config=_thirty_seconds(300, 0.2, *_TWO_PARTITIONS),
        messages_below=1_500,
    ),
    Family(
        name="kill-follower",
        parts=("follower",),
        config=_thirty_seconds(500, 0.2, KillNonLeader(time=10)),
    ),
    Family(
        name="replicas-21",
        parts=("size",),
        cores_max=2,
        config=Config(
            lifetime=20,
            replicas=_MANY,
            requests=300,
            mix=0.5,
            start_wait=_MANY_START_WAIT_S,
            max_packets=_MANY_PACKETS,
        ),
    ),
)
"""All families except the failover families, which are generated per settings profile."""


def failover_families(timeouts_max_ms: Mapping[str, int]) -> tuple[Family, ...]:
    """Return one family of short leader-kill runs per profile, given each profile's longest election timeout."""
    return tuple(
        Family(
            name=f"failover-{profile}",
            parts=("failover",),
            config=Config(lifetime=8, replicas=5, requests=104, mix=0.2, events=(KillLeader(time=3),)),
            profile=profile,
            gap_max_ms=GAP_MAX_TIMEOUTS * timeout_max_ms,
        )
        for profile, timeout_max_ms in timeouts_max_ms.items()
    )


def shortened(family: Family, seconds: float) -> Family:
    """Return the family limited to `seconds` per run, with its requests and event times scaled in proportion.

    Failover families are unchanged: their runs are short already, and the gap must fit into them.
    """
    config = family.config
    share = seconds / config.lifetime
    if share >= 1 or "failover" in family.parts:
        return family
    events = tuple(msgspec.structs.replace(event, time=event.time * share) for event in config.events)
    requests = round(config.requests * share)
    shorter = msgspec.structs.replace(config, lifetime=seconds, requests=requests, events=events)
    return replace(family, config=shorter, whole=False)


def chosen(families: Iterable[Family], parts: Collection[Part]) -> tuple[Family, ...]:
    """Return the families that are needed for `parts`."""
    return tuple(family for family in families if any(part in parts for part in family.parts))


def schedule(families: Iterable[Family], rounds: int, failovers: int) -> list[tuple[Family, int]]:
    """Return all runs as (family, seed) pairs, interleaved so that varying machine load affects all families alike.

    Failover families are run `failovers` times, and the others `rounds` times.
    """
    times = [(family, failovers if "failover" in family.parts else rounds) for family in families]
    last = max((count for _, count in times), default=0)
    return [(family, seed) for seed in range(1, last + 1) for family, count in times if seed <= count]
