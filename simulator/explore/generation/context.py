"""The context for fault generation, and shared helpers that choose a fault's target, start and duration."""

from dataclasses import dataclass
from random import Random
from typing import Final

from simulator.explore.generation.sampling import log_uniform, milliseconds, one_of
from simulator.scenarios.events import Slow
from simulator.scenarios.ids import NodeId

_SHORT_S_MAX: Final = 5.0
_KINDS_OF_MESSAGES: Final = {
    "append": 3,
    "append_accepted": 4,
    "append_rejected": 2,
    "request_vote": 3,
    "vote_reply": 2,
    "pre_vote": 1,
    "pre_vote_reply": 1,
    "install_snapshot": 2,
    "snapshot_reply": 2,
    "introduce": 1,
    "introduced": 1,
}


@dataclass(frozen=True, slots=True, kw_only=True)
class FaultContext:
    """The properties of a scenario that fault generators need."""

    names: tuple[NodeId, ...]
    lifetime: float
    election_s: tuple[float, float]
    flood_max: int
    """Maximum requests in one flood (extra requests sent at once), chosen so that the cluster can absorb two floods."""
    amnesia: bool
    """True if replicas without persistent state are restarted."""
    durable: bool = False
    """True if replicas persist their state and are restarted."""

    @property
    def kills(self) -> int:
        """Maximum number of replicas that may die while a majority stays alive."""
        return (len(self.names) - 1) // 2


def gap_s(rng: Random, context: FaultContext) -> float:
    """Choose the seconds between two fault episodes: almost none, a few election timeouts, or up to half the
    lifetime.
    """
    how = one_of(rng, {"close": 4, "timeout": 4, "far": 2})
    if how == "close":
        return log_uniform(rng, 0.002, 0.1)
    return short_s(rng, context) if how == "timeout" else rng.uniform(0, context.lifetime / 2)


def short_s(rng: Random, context: FaultContext) -> float:
    """Choose a duration in seconds, from 50 ms to several election timeouts."""
    return log_uniform(rng, 0.05, min(4 * context.election_s[1], _SHORT_S_MAX))


def pick_replica(rng: Random, context: FaultContext) -> str:
    """Choose the target of a fault, most often the leader."""
    return one_of(rng, {"leader": 5, "follower": 2, "random": 1, str(rng.choice(context.names)): 1})


def fault_end(rng: Random, context: FaultContext, at: float) -> float:
    """Choose the end time of a fault that starts at `at`."""
    return milliseconds(at + log_uniform(rng, 0.1, context.lifetime))


def kind_of_message(rng: Random) -> str:
    """Choose the message type that a network fault is limited to, or "" for all types.

    A fault on all types tends to stall the cluster before it has affected many messages.
    """
    return one_of(rng, _KINDS_OF_MESSAGES) if rng.random() < 0.5 else ""


def slowdown(rng: Random, at: float, longest_ms: float) -> Slow:
    """Generate a slowdown: occasional scheduling delays of actors, or a disk that is slow for most operations.

    The disk is slower than the network, but fast enough for elections to succeed.
    """
    if rng.random() < 0.6:
        max_ms = round(log_uniform(rng, longest_ms / 100, longest_ms / 4), 2)
        return Slow(time=at, rate=round(log_uniform(rng, 0.2, 0.95), 2), max_ms=max_ms, actor="log_store")
    return Slow(time=at, rate=round(log_uniform(rng, 0.005, 0.3), 3), max_ms=round(longest_ms, 1))
