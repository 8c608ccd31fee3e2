"""The linearizability check of the history that the Redis clients of a run observed.

The check first tries the order of the writes in the log, which its independent model must confirm. If that order does
not explain the replies, the run fails unless a search finds another within `STEPS_MAX`. If the confirmation and the
search both run out of steps, the history is not checked.
"""

import math
from collections.abc import Hashable, Iterator, Mapping
from typing import Final

from kvstore.cluster_clock import AGREEMENT_MS
from linearizability import Lifetimes, Request, Unexplained, judge, with_draws, with_ends
from simulator.report.verdict import Check
from simulator.scenarios.events import LateTimers, Pause, Slow, StoreHang, Unseat
from simulator.virtual.redis.change_feed import HEAR_ALL
from simulator.virtual.redis.clients import RedisClients
from simulator.virtual.redis.log_order import LogOrder
from simulator.virtual.redis.resumable.counter import EXACTLY_ONCE
from simulator.virtual.redis.serving import CLOCK_S
from simulator.virtual.redis.subscribers import HEARD_IN_ORDER
from simulator.virtual.redis.wall_clocks import WallClocks
from simulator.virtual.redis.workloads.random_commands import COUNTERS, EXPIRING_KEYS
from simulator.virtual.redis.workloads.random_hashes_and_sets import HASH_AND_SET_KEYS
from simulator.virtual.redis.workloads.random_inline_collections import INLINE_COLLECTION_KEYS
from simulator.virtual.redis.workloads.random_inline_hashes import INLINE_HASH_KEYS
from simulator.virtual.redis.workloads.random_ordered import ORDERED_KEYS
from simulator.virtual.redis.workloads.random_streams import GROUP
from simulator.virtual.world.records import StoredValue
from simulator.virtual.world.world import World

ONE_COPY: Final = "Redis clients see one copy of the data"

STEPS_MAX: Final = 20_000
"""Maximum number of search steps of the checker; a history that needs more is undecided.

That is a failure only if the order of the log is known not to explain it.
"""

_SLACK_S: Final = 0.1
_UNSTEADY: Final = (Pause, Unseat, Slow, LateTimers, StoreHang)
"""Events that can keep a node from noticing the passage of time, so that expiry times cannot be checked."""


def check_history(world: World, clients: RedisClients, order: LogOrder, clocks: WallClocks | None = None) -> Check:
    """Check change feeds, subscriptions and linearizability, with final reads of the committed state appended.

    Called only for a run that has no other findings.
    """
    clients.conclude()
    for rule, hearing in ((HEAR_ALL, clients.followers), (HEARD_IN_ORDER, clients.subscribers)):
        for each in hearing:
            wrong = each.wrong(world.monitor.entries)
            if wrong is not None:
                return Check(name=rule, held=False, detail=wrong)
    for counter in clients.counters:
        if (wrong := counter.wrong()) is not None:
            return Check(name=EXACTLY_ONCE, held=False, detail=wrong)
    return _check_linearizable(world, clients, order, clocks)


def _check_linearizable(world: World, clients: RedisClients, order: LogOrder, clocks: WallClocks | None) -> Check:
    wrong_s = _wrong_s(world)
    history = with_ends(
        with_draws([*clients.history, *_last_reads(world, clients)]),
        early_s=math.inf if wrong_s is None else wrong_s,
        late_s=None if clocks is not None and clocks.was_uncertain else wrong_s,
    )
    zero_s, hint = world.run.config.start_wait, order.hint(history, world.monitor)
    try:
        found = judge(history, model=Lifetimes(history), steps_max=STEPS_MAX, zero_s=zero_s, hint=hint)
    except ValueError as error:
        return Check(name=ONE_COPY, held=False, detail=f"a reply has an unexpected shape: {error}")
    if isinstance(found, Unexplained):
        return Check(name=ONE_COPY, held=False, detail=found.explanation)
    if found is not None and (misfit := found.misfit) is not None:
        told = f"the reply {misfit.answered!r:.80} to {misfit.asked!r:.80}, which {misfit.client} sent"
        detail = f"the order of the log does not explain {told} at {misfit.invoked_at - zero_s:.3f} s"
        return Check(name=ONE_COPY, held=False, detail=f"{detail}, and no other order was found: {found.explanation}")
    unknown = sum(request.returned_at is None for request in clients.history)
    detail = f"{len(clients.history)} requests, {unknown} of unknown outcome"
    if found is not None:  # the search reached its limit
        return Check(name=ONE_COPY, held=True, examined=False, detail=f"{detail}; {found.explanation}")
    return Check(name=ONE_COPY, held=True, examined=unknown < len(clients.history), detail=detail)


def _wrong_s(world: World) -> float | None:
    """Return the tolerance for key expiry in seconds, or None if machine or clock faults make it unbounded."""
    config = world.run.config
    assert config.redis is not None
    is_steady = not config.virtual.haste and not any(isinstance(event, _UNSTEADY) for event in config.all_events)
    if config.redis.dates_apart_s or config.redis.work_ms or config.virtual.date_back_s or not is_steady:
        return None
    drift = 2 * world.settings.clock_error_percent / 100
    if not (wrong_s := config.redis.wrong_clocks_s):
        return _SLACK_S + CLOCK_S * drift
    # With a bare majority, cluster time may run on monotonic clocks throughout; and a small error passes for agreement.
    drift_s = 0.0 if config.virtual.clocks == "exact" else (config.start_wait + config.lifetime) * drift
    return _SLACK_S + drift_s + (wrong_s if wrong_s / 2 <= AGREEMENT_MS / 1000 + _SLACK_S else 0.0)


def _last_reads(world: World, clients: RedisClients) -> Iterator[Request]:
    """Yield a read of the final committed value of each key that has no TTL."""
    records = world.monitor.records
    assert records is not None
    keys = *clients.random_commands.registers, *clients.random_queues.keys, *clients.random_streams.keys
    keys += INLINE_COLLECTION_KEYS if world.run.config.redis and world.run.config.redis.inline_collections else ()
    for key in (*keys, *COUNTERS, *EXPIRING_KEYS, *HASH_AND_SET_KEYS, *ORDERED_KEYS, *INLINE_HASH_KEYS):
        held = records.under(key)
        if held is None or not held.deadline:
            reads = _stream_reads(key, held.members) if held and held.type == "x" else [_as_asked(key, held)]
            for asked, answer in reads:
                yield Request(client="log", asked=asked, answered=answer, invoked_at=world.now, returned_at=world.now)


def _stream_reads(key: str, members: Mapping[str, str]) -> Iterator[tuple[tuple[str, ...], Hashable]]:
    """Yield the commands that list a stream's entries and pending entries, with the replies that its records imply."""

    def records(prefix: str) -> Iterator[tuple[str, str]]:
        for name in sorted(name for name in members if name.startswith(prefix)):
            yield f"{int(name[-32:-16], 16)}-{int(name[-16:], 16)}", members[name]

    yield ("XRANGE", key, "-", "+"), tuple((id_, tuple(text.split("\r\n")[2::2])) for id_, text in records("e"))
    if f"g{GROUP}" in members:
        pending = ((id_, *text.split()) for id_, text in records(f"p{len(GROUP)}:{GROUP}"))
        reply = tuple((id_, consumer, 0, int(deliveries)) for id_, _, deliveries, consumer in pending)
        yield ("XPENDING", key, GROUP, "-", "+", str(len(members))), reply


def _as_asked(key: str, held: StoredValue | None) -> tuple[tuple[str, ...], Hashable]:
    """Return the command that reads a key's whole value, and the reply that `held` would produce."""
    if held is None:
        return ("GET", key), None
    match held.type:
        case "h":
            return ("HGETALL", key), tuple(word.encode("latin-1") for pair in held.members.items() for word in pair)
        case "u":
            return ("SMEMBERS", key), tuple(map(str.encode, held.members))
        case "z":
            ordered = sorted(held.members.items(), key=lambda item: (float(item[1]), item[0].encode()))
            return ("ZRANGE", key, "0", "-1", "WITHSCORES"), tuple(word.encode() for pair in ordered for word in pair)
        case "l":
            return ("LRANGE", key, "0", "-1"), tuple(held.members[name].encode() for name in sorted(held.members))
        case _:
            return ("GET", key), held.text.encode()
