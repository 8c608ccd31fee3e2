"""Bursts of clients that read the time and draw random numbers, and the checks that each request gets its own."""

from collections.abc import Hashable
from random import Random
from typing import Final

from msgspec import UNSET

from kvstore.keyspace.records import expiry_of
from simulator.virtual.redis.logins import Exchange, Logins
from simulator.virtual.redis.wall_clocks import UNIX_MS
from simulator.virtual.world.world import World

OWN_TIME: Final = "each script, transaction and TIME has its own time, by which its keys expire (docs/commands.md)"
OWN_NUMBERS: Final = "each script and each read draws its own random numbers"
CURRENT_READS: Final = "READONLY changes nothing without --stale-reads (docs/clients.md)"

_CLIENTS: Final = 8
_TTL_MS: Final = 1_000_000
_ROUNDING_US: Final = 2000
"""Maximum microseconds by which a store's time is behind its machine's wall clock, and so behind another store's."""
_STANDSTILL_S: Final = 0.1
_STANDSTILL_US: Final = 20
"""Scripts whose times differ by no more than these microseconds cannot have run these seconds apart."""

_SCRIPT: Final = (
    "local function now() local time = redis.call('TIME') return time[1] * 1e6 + time[2] end "
    "local first, touched = now(), redis.call('PEXPIRETIME', 'burst:time') "
    "local previous = tonumber(redis.call('SET', 'burst:time', string.format('%.0f', first), 'GET')) or 0 "
    "local expiry = redis.call('PEXPIRETIME', 'burst:key') redis.call('SET', 'burst:key', 1, 'NX', 'PX', 2) "
    "return {first, now(), previous, touched, expiry, math.random(1e9), math.random(1e9)}"
)
"""It stores its time for the next script, and sees the expiry that a plain PEXPIRE has given that key in between."""


class Bursts:
    """Starts `rate` bursts a second while the scenario lasts. The clients of one burst connect to the same node."""

    def __init__(self, world: World, logins: Logins, rate: float, rng: Random, *, has_stale_reads: bool) -> None:
        config = world.run.config
        assert config.redis is not None
        self._world: Final = world
        self._logins: Final = logins
        self._rate: Final = rate
        self._rng: Final = rng
        self._has_stale_reads: Final = has_stale_reads
        self._ahead_us: Final = config.redis.dates_apart_s * 1e6
        self._has_one_clock: Final = not config.redis.dates_apart_s and not config.all_events
        """False if a step of the clock or a new leader can set the time back."""
        self._drawn: Final[set[Hashable]] = set()
        self._times: Final[set[int]] = set()
        self._replied_at: Final[dict[int, float]] = {}
        """By the time that a script has seen, the time of the run at which its client got the reply."""
        self._has_instant_batches: Final = not config.redis.work_ms
        self._checked_entries = 0
        world.at(config.start_wait, Bursts._tick, self)

    def _tick(self) -> None:
        world, config, rng = self._world, self._world.run.config, self._rng
        if self._has_instant_batches:
            self._check_ttls()
        if world.now < config.start_wait + config.lifetime:
            world.at(world.now + rng.expovariate(self._rate), Bursts._tick, self)
            place = rng.choice(sorted(world.machines.nodes))
            for exchange in rng.choices((self._scripts, self._times_alone, self._picks), (4, 2, 2), k=_CLIENTS):
                self._logins.run(exchange(), place)

    def _scripts(self) -> Exchange:
        for _ in range(2):
            sent_at = self._world.now
            if isinstance(reply := (yield f'EVAL "{_SCRIPT}" 0'), list):
                self._check_script(sent_at, *reply)
            yield f"PEXPIRE burst:time {_TTL_MS}"

    def _check_script(self, sent_at: float, time_us: int, *reply: int) -> None:
        again_us, previous_us, touched_ms, expiry_ms, *numbers = reply
        self._world.disturbances.counts["scripts of bursts"] += 1
        self._check_time("a script", sent_at, time_us, again_us)
        self._check_numbers("a script", tuple(numbers))
        if 0 <= expiry_ms <= time_us // 1000:
            self._report(f"a script at {time_us} sees a key that has expired at {expiry_ms}")
        if self._has_one_clock and time_us <= previous_us:
            self._report(f"a script at {time_us} follows one at {previous_us}")
        command_ms = touched_ms - _TTL_MS
        if self._has_one_clock and command_ms > 0 and not previous_us // 1000 <= command_ms <= time_us // 1000:
            self._report(f"a command at {command_ms} is between scripts at {previous_us} and {time_us}")
        waited_s = sent_at - self._replied_at.get(previous_us, sent_at)
        if 0 <= time_us - previous_us <= _STANDSTILL_US and waited_s > _STANDSTILL_S:
            self._report(f"a script at {time_us} was sent {waited_s:.3f} s after one at {previous_us} had ended")
        self._replied_at[time_us] = self._world.now

    def _check_ttls(self) -> None:
        """Check that each TTL counts from the time at which its batch executed, however long the request has waited."""
        entries = self._world.monitor.entries
        for entry in entries[self._checked_entries :]:
            if (batch := entry.batch) is not UNSET and batch.unix_ms is not UNSET:
                for name, content in batch.changes:
                    if content and name.endswith("/burst:ttl"):
                        start_ms = (expiry_of(content) or 0) - _TTL_MS
                        if abs(batch.unix_ms - start_ms) > 1:
                            self._report(f"a TTL counts from {start_ms}, but its batch ends at {batch.unix_ms}")
        self._checked_entries = len(entries)

    def _times_alone(self) -> Exchange:
        yield f"SET burst:ttl 1 PX {_TTL_MS}"
        sent_at = self._world.now
        if isinstance(reply := (yield "TIME"), list):
            self._check_time("TIME", sent_at, _microseconds(reply))
        yield "MULTI"
        yield "TIME"
        yield "TIME"
        sent_at = self._world.now
        if isinstance(reply := (yield "EXEC"), list):
            self._check_time("a transaction", sent_at, *map(_microseconds, reply))

    def _picks(self) -> Exchange:
        yield f"SADD burst:members {' '.join(map(str, range(50)))}"
        yield "READONLY"
        for _ in range(2):
            if isinstance(reply := (yield "SRANDMEMBER burst:members -10"), list) and reply:
                self._check_numbers("SRANDMEMBER", tuple(reply))
        if self._has_one_clock and not self._has_stale_reads:
            known_us = max(self._replied_at, default=0)
            if isinstance(reply := (yield "GET burst:time"), bytes) and int(reply) < known_us:
                sentence = f"a read after READONLY sees the script at {int(reply)}, but not the one at {known_us}"
                self._world.monitor.report(CURRENT_READS, sentence, "answers")

    def _check_time(self, request: str, sent_at: float, time_us: int, *further_us: int) -> None:
        since_start_us = time_us - UNIX_MS * 1000
        if not sent_at * 1e6 - _ROUNDING_US <= since_start_us <= self._world.now * 1e6 + self._ahead_us:
            self._report(f"{request} from {sent_at:.6f} to {self._world.now:.6f} s sees {since_start_us / 1e6:.6f} s")
        if set(further_us) - {time_us}:
            self._report(f"{request} at {time_us} also sees {further_us}")
        if self._has_one_clock and time_us in self._times:
            self._report(f"{request} at {time_us} has the time of another request")
        self._times.add(time_us)

    def _check_numbers(self, request: str, numbers: Hashable) -> None:
        if numbers in self._drawn:
            self._world.monitor.report(OWN_NUMBERS, f"{request} draws {numbers}, as another has", "answers")
        self._drawn.add(numbers)

    def _report(self, sentence: str) -> None:
        self._world.monitor.report(OWN_TIME, sentence, "answers")


def _microseconds(time: list[bytes]) -> int:
    return int(time[0]) * 1_000_000 + int(time[1])
