"""Clients that show their presence by ephemeral keys and by subscriptions, and the checks that others see them."""

from collections.abc import Sequence
from random import Random
from typing import Final

from simulator.virtual.redis.logins import Exchange, Logins
from simulator.virtual.redis.resumable.subscriber import ResumableSubscriber
from simulator.virtual.redis.workloads.random_ordered import CHANNEL
from simulator.virtual.world.world import World

OUTLASTS_OUTAGES: Final = "an ephemeral key outlasts an outage, once, and only if its writer has asked (docs/python.md)"
COUNTS_ALL: Final = "PUBSUB NUMSUB counts the subscribers that are moving to another node (docs/clients.md)"

_TTL_MS: Final = 2500
_LIVE: Final = "presence:live"
_MARKS: Final = {"EPHEMERAL GRACE": 1, "EPHEMERAL": 0, "": 0}
"""The options of `PEXPIRE`, with the number of times that the leader may extend such a key."""


def _write(key: str, mark: str) -> str:
    """Return a command that writes a key. It replies with the former and the new expiry time."""
    expire = ", ".join(f"'{word}'" for word in ("PEXPIRE", key, _TTL_MS, *mark.split()))
    expiry = f"redis.call('PEXPIRETIME', '{key}')"
    return (
        f"""EVAL "local was = {expiry} redis.call('SET', '{key}', 1) redis.call({expire}) return {{was, {expiry}}}" 0"""
    )


class Presence:
    """One process that renews its key at every node, processes that die at once, and a client that counts."""

    def __init__(
        self, world: World, logins: Logins, subscribers: Sequence[ResumableSubscriber], rate: float, rng: Random
    ) -> None:
        self._world: Final = world
        self._logins: Final = logins
        self._subscribers: Final = subscribers
        self._rate: Final = rate
        self._rng: Final = rng
        self._registered_at: float | None = None
        self._dead: Final[dict[str, tuple[str, set[int]]]] = {}
        """By key of a dead process that has not been seen to expire: its mark, and the expiry times that it has had."""
        self._deaths = 0
        world.at(world.run.config.start_wait, Presence._tick, self)

    def _tick(self) -> None:
        world, config = self._world, self._world.run.config
        if world.now < config.start_wait + config.lifetime:
            world.at(world.now + 1 / self._rate, Presence._tick, self)
            for place in sorted(world.machines.nodes):
                self._logins.run(self._renew(), place)
            self._logins.run(self._count())
            self._logins.run(self._look() if self._dead and self._rng.random() < 0.7 else self._die())

    def _renew(self) -> Exchange:
        was_registered = self._registered_at is not None
        if isinstance(reply := (yield _write(_LIVE, "EPHEMERAL GRACE")), list):
            if was_registered and reply[0] < 0:
                self._report(OUTLASTS_OUTAGES, f"the key that has been renewed since {self._registered_at} s is gone")
            self._registered_at = self._registered_at or round(self._world.now, 3)

    def _die(self) -> Exchange:
        self._deaths += 1
        key, mark = f"presence:{self._deaths}", self._rng.choice(tuple(_MARKS))
        if isinstance(reply := (yield _write(key, mark)), list):
            self._dead[key] = mark, {reply[1]}

    def _look(self) -> Exchange:
        for key, (mark, expiries) in tuple(self._dead.items()):
            if not isinstance(expiry := (yield f"PEXPIRETIME {key}"), int):
                return
            if expiry < 0:
                self._dead.pop(key, None)
            elif expiry not in expiries:
                expiries.add(expiry)
                self._world.disturbances.counts["ephemeral keys extended"] += 1
                if len(expiries) - 1 > _MARKS[mark]:
                    self._report(OUTLASTS_OUTAGES, f"a key with {mark or 'no mark'} has expired at {sorted(expiries)}")

    def _count(self) -> Exchange:
        sent_at = self._world.now
        if isinstance(reply := (yield f"PUBSUB NUMSUB {CHANNEL}"), list):
            self._world.disturbances.counts["counts of subscribers"] += 1
            if reply[1] < (subscribed := sum(each.subscribed_at < sent_at for each in self._subscribers)):
                self._report(COUNTS_ALL, f"a request at {sent_at:.3f} s counts {reply[1]} of {subscribed} subscribers")

    def _report(self, rule: str, sentence: str) -> None:
        self._world.monitor.report(rule, sentence, "answers")
