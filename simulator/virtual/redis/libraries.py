"""Clients of function libraries that each cache a key in a variable, and the checks of those variables."""

from collections.abc import Iterable
from random import Random
from typing import Final

from kvstore.lua.instances import INTERPRETERS_MAX
from simulator.virtual.redis.logins import Exchange, Logins
from simulator.virtual.world.world import World

KEEPS_VARIABLES: Final = "a library's variables have seen every call since they began anew (docs/commands.md)"

_LIBRARIES: Final = range(INTERPRETERS_MAX + 4)
"""Enough libraries that some share an interpreter. Most clients call the first."""

_DEFAULT_PRECISION: Final = 14


def _precision(library: int) -> int:
    return library % (_DEFAULT_PRECISION - 1) + 1


def _load(library: int) -> str:
    """Return the command that loads a library.

    Each function increments a key, and returns the variable's previous value, the key's new one, and the precision of
    `cjson` that it has found. Only the first call sets that precision.
    """
    return (
        rf'FUNCTION LOAD REPLACE "#!lua name=counter{library}\n'
        "local cached = 0 "
        "local function count() "
        "local previous, precision = cached, cjson.encode_number_precision() "
        f"if cached == 0 then cjson.encode_number_precision({_precision(library)}) end "
        f"cached = redis.call('INCR', 'library:count{library}') "
        "return {previous, cached, precision} end "
        f"redis.register_function('count{library}', count) "
        f"redis.register_function('count_large{library}', function() return count(), ('x'):rep(2e6) end) "
        f"redis.register_function('count_aborted{library}', function() count() return ('x'):rep(1e9) end)"
        '"'
    )


class LibraryClients:
    """Starts `rate` clients a second while the scenario lasts."""

    def __init__(self, world: World, logins: Logins, rate: float, rng: Random) -> None:
        self._world: Final = world
        self._logins: Final = logins
        self._rate: Final = rate
        self._rng: Final = rng
        self._resets: Final = [0 for _ in _LIBRARIES]
        """For each library, the requests that may have reset its variable, less the calls that have found it reset."""
        world.at(world.run.config.start_wait, LibraryClients._tick, self)

    def _tick(self) -> None:
        world, config = self._world, self._world.run.config
        if world.now < config.start_wait + config.lifetime:
            world.at(world.now + self._rng.expovariate(self._rate), LibraryClients._tick, self)
            library = 0 if self._rng.random() < 0.8 else self._rng.choice(_LIBRARIES)
            exchanges = self._count([library] * 3), self._count(_LIBRARIES), self._abort(library), self._reload(library)
            self._logins.run(self._rng.choices(exchanges, (15, 1, 2, 2))[0])

    def _count(self, libraries: Iterable[int]) -> Exchange:
        for library in libraries:
            (function,) = self._rng.choices(("count", "count_large"), (9, 1))
            reply = yield f"FCALL {function}{library} 0"
            if isinstance(reply, list):
                self._check(library, *reply)
            elif "Function not found" in str(reply):
                yield from self._reload(library)

    def _abort(self, library: int) -> Exchange:
        self._resets[library] += 1
        yield f"FCALL count_aborted{library} 0"

    def _reload(self, library: int) -> Exchange:
        self._resets[library] += 1
        yield "MULTI"
        yield _load(library)
        yield f"FCALL count{library} 0"
        if isinstance(reply := (yield "EXEC"), list) and isinstance(counted := reply[1], list):
            if counted[0]:
                self._report(f"a library that was just loaded again remembers {counted[0]}")
            self._check(library, *counted)

    def _check(self, library: int, previous: int, count: int, precision: int) -> None:
        self._world.disturbances.counts["variables kept" if previous else "variables reset"] += 1
        self._resets[library] -= not previous
        call = f"the call of library {library} that counts {count}"
        if previous not in {0, count - 1}:
            self._report(f"{call} finds {previous} in its variable")
        elif self._resets[library] < 0 and not self._world.run.config.all_events:
            self._report(f"{call} finds its variable reset, without a cause")
        elif precision != (_precision(library) if previous else _DEFAULT_PRECISION):
            self._report(f"{call} finds {previous} in its variable, and the precision {precision} in cjson")

    def _report(self, sentence: str) -> None:
        self._world.monitor.report(KEEPS_VARIABLES, sentence, "answers")
