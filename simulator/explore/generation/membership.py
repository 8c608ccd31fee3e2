"""Drawing clusters whose members come and go, while as much goes wrong as for others, and more in the middle of it."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from random import Random
from typing import Final

from msgspec.structs import replace

from actors.settings import settings_from
from simulator.explore.generation.membership_situations import with_membership_situation
from simulator.explore.generation.redis import redis_scenario
from simulator.explore.generation.sampling import log_uniform, one_of
from simulator.scenarios.config import Config
from simulator.scenarios.events import (
    AnyEvent,
    ChangeMembers,
    CutLink,
    DiskError,
    DiskFlip,
    DiskMisdirect,
    HandOver,
    KillLeader,
    KillNonLeader,
    MemberChange,
    PartEnd,
    PartLeader,
    PartOneway,
    Pause,
    Restart,
    RestartAll,
    Resume,
    Unseat,
    Wipe,
)

_SHARE: Final = 0.07
_FOUNDERS: Final = {1: 2, 2: 2, 3: 5, 4: 2, 5: 2}
_OTHERS: Final = {2: 2, 3: 3, 5: 2}
"""So many more may join."""
_CHANGES: Final[Mapping[MemberChange, int]] = {
    "join": 7,
    "remove": 5,
    "replace": 2,
    "learn": 3,
    "promote": 1,
    "move": 1,
    "transfer": 2,
}
_TARGETS: Final = {"leader": 3, "follower": 4, "random": 2}
_FAULT_PROBABILITY: Final = 0.5
"""How likely something happens in the middle of a change."""
_UPGRADED: Final = 0.3
"""In this share, the cluster goes to a new release."""
_STALE_NOTES: Final = 0.1
"""In this share, only log and snapshot tell a founder that starts again who belongs by now."""
_ALL_AT_ONCE: Final = 0.3
_NEWCOMERS: Final = 0.5
"""How likely somebody joins when the cluster has been asked to use what is new."""
_SOONEST_S: Final = 0.0003
_LATEST_S: Final = 0.2
_LAST_BEFORE_END_S: Final = 0.05
_FATAL: Final = KillLeader | KillNonLeader | DiskError | DiskFlip | DiskMisdirect | Wipe
"""Who goes for good has to be replaced, and somebody has to know it."""


def changes_members(seed: int) -> bool:
    """Whether the scenario of a seed is one of those; it has random numbers of its own, so others stay as they were."""
    return Random(f"{seed}/members").random() < _SHARE


def members_scenario(seed: int, generate: Callable[[str], Config]) -> Config:
    """The scenario of such a seed: that of nodes for Redis clients, of which some found the cluster."""
    config = redis_scenario(seed, generate)
    rng = Random(f"{seed}/members come and go")
    founders = one_of(rng, _FOUNDERS)
    kept = [_recoverable(event) for event in config.extra_events]
    if rng.random() < 0.4:  # changes meet only what they bring along
        kept = [event for event in kept if event.time == config.lifetime]
    latest = config.lifetime - _LAST_BEFORE_END_S
    changes = (*_changes(rng, config, founders), *_upgrades(Random(f"{seed}/releases"), config))
    added = [event for event in changes if event.time <= latest]
    common = replace(
        config,
        replicas=max(config.replicas, founders + one_of(rng, _OTHERS)),
        founders=founders,
        durable=True,
        late_start=None,
        virtual=replace(config.virtual, stale_notes=Random(f"{seed}/stale notes").random() < _STALE_NOTES),
        extra_events=tuple(sorted((*added, *kept), key=lambda event: event.time)),
    )
    return with_membership_situation(seed, common)


def _recoverable(event: AnyEvent) -> AnyEvent:
    """Whoever would be gone for good comes back."""
    if isinstance(event, _FATAL):
        return Restart(time=event.time, replica="follower" if isinstance(event, KillNonLeader) else "leader")
    return event


def _changes(rng: Random, config: Config, founders: int) -> Iterator[AnyEvent]:
    """Close to one another, or with time enough in between; one member at most dies, where others are left."""
    least_s = settings_from(config.environment).election_timeout_min_ms / 1000
    at, may_die = rng.uniform(0, config.lifetime / 3), founders > 2
    for _ in range(one_of(rng, {3: 2, 6: 4, 12: 3})):
        change = one_of(rng, _CHANGES)
        if change == "replace" and not may_die:
            change = "join"
        may_die = may_die and change != "replace"
        yield ChangeMembers(time=_exact(at), change=change, replica=one_of(rng, _TARGETS))
        if rng.random() < _FAULT_PROBABILITY:
            struck = at + log_uniform(rng, _SOONEST_S, _LATEST_S)
            yield _fault(rng, _exact(struck), least_s)
            healed = _exact(struck + log_uniform(rng, least_s / 10, 5 * least_s))
            yield PartEnd(time=healed)
            yield Resume(time=healed)
        at += log_uniform(rng, 0.01, 5 * least_s)


def _upgrades(rng: Random, config: Config) -> Iterator[AnyEvent]:
    """Replicas get a new release one after another, or all of them; what it brings is asked for early and late."""
    if rng.random() >= _UPGRADED:
        return
    at = 0.0
    for _ in range(one_of(rng, {2: 1, 4: 2, 6: 2})):
        at += log_uniform(rng, config.lifetime / 20, config.lifetime / 4)
        after_s = round(rng.uniform(0.05, 0.5), 3)
        if rng.random() < _ALL_AT_ONCE:
            yield RestartAll(time=_exact(at), after_s=after_s)
        else:
            yield Restart(time=_exact(at), replica=one_of(rng, _TARGETS), after_s=after_s)
        asked = at + rng.uniform(0, config.lifetime / 5)
        yield ChangeMembers(time=_exact(asked), change="upgrade")
        if rng.random() < _NEWCOMERS:
            yield ChangeMembers(time=_exact(asked + log_uniform(rng, 0.01, 1)), change="join")


def _fault(rng: Random, at: float, least_s: float) -> AnyEvent:
    """What befalls who decides, or all, while it is not known yet what was decided."""
    after_s = round(log_uniform(rng, 0.01, 2 * least_s), 3)
    ways: dict[AnyEvent, int] = {
        Restart(time=at, after_s=after_s): 4,
        PartLeader(time=at): 3,
        PartOneway(time=at, direction="send_only"): 1,
        PartOneway(time=at, direction="receive_only"): 1,
        CutLink(time=at): 1,
        Pause(time=at): 1,
        RestartAll(time=at, after_s=after_s): 1,
        HandOver(time=at): 1,
        Unseat(time=at, after_ms=round(log_uniform(rng, 1, 500), 1), lasts_ms=3000 * least_s, times=4): 1,
    }
    return one_of(rng, ways)


def _exact(seconds: float) -> float:
    """A tenth of a millisecond matters here."""
    return round(seconds, 4)
