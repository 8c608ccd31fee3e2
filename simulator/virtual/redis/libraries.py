"""Clients of a function library that caches a key in a variable, and the checks of that variable."""

from random import Random
from typing import Final

from simulator.virtual.redis.logins import Exchange, Logins
from simulator.virtual.world.world import World

KEEPS_VARIABLES: Final = "a library's variables have seen every call since they began anew (docs/commands.md)"

_LOAD: Final = (
    r'FUNCTION LOAD REPLACE "#!lua name=counter\n'
    "local cached = 0 "
    "local function count() "
    "local previous = cached cached = redis.call('INCR', 'library:count') return {previous, cached} end "
    "redis.register_function('count', count) "
    "redis.register_function('count_large', function() return count(), ('x'):rep(2e6) end) "
    "redis.register_function('count_aborted', function() count() return ('x'):rep(1e9) end)"
    '"'
)
"""Each function increments a key, and returns the variable's previous value and the key's new one."""


class LibraryClients:
    """Starts `rate` clients a second while the scenario lasts."""

    def __init__(self, world: World, logins: Logins, rate: float, rng: Random) -> None:
        self._world: Final = world
        self._logins: Final = logins
        self._rate: Final = rate
        self._rng: Final = rng
        self._resets = 0
        """The requests that may have reset the variable, less the calls that have found it reset."""
        world.at(world.run.config.start_wait, LibraryClients._tick, self)

    def _tick(self) -> None:
        world, config = self._world, self._world.run.config
        if world.now < config.start_wait + config.lifetime:
            world.at(world.now + self._rng.expovariate(self._rate), LibraryClients._tick, self)
            (exchange,) = self._rng.choices((self._count, self._abort, self._reload), (8, 1, 1))
            self._logins.run(exchange())

    def _count(self) -> Exchange:
        for function in self._rng.choices(("count", "count_large"), (9, 1), k=3):
            reply = yield f"FCALL {function} 0"
            if isinstance(reply, list):
                self._check(*reply)
            elif "Function not found" in str(reply):
                yield from self._reload()

    def _abort(self) -> Exchange:
        self._resets += 1
        yield "FCALL count_aborted 0"

    def _reload(self) -> Exchange:
        self._resets += 1
        yield "MULTI"
        yield _LOAD
        yield "FCALL count 0"
        if isinstance(reply := (yield "EXEC"), list) and isinstance(counted := reply[1], list):
            if counted[0]:
                self._report(f"a library that was just loaded again remembers {counted[0]}")
            self._check(*counted)

    def _check(self, previous: int, count: int) -> None:
        self._world.disturbances.counts["variables kept" if previous else "variables reset"] += 1
        self._resets -= not previous
        if previous not in {0, count - 1}:
            self._report(f"the call that counts {count} finds {previous} in its variable")
        elif self._resets < 0 and not self._world.run.config.all_events:
            self._report(f"the call that counts {count} finds its variable reset, without a cause")

    def _report(self, sentence: str) -> None:
        self._world.monitor.report(KEEPS_VARIABLES, sentence, "answers")
