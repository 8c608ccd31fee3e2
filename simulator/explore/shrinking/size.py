"""The size measure that shrinking minimizes: steps until the failure first, then the scenario's complexity."""

from collections.abc import Iterator
from typing import Final, TypeAlias

import msgspec
from msgspec.structs import replace

from simulator.explore.shrinking.trials import Failure
from simulator.scenarios.config import Config, Redis, Virtual
from simulator.scenarios.events import AnyEvent

Size: TypeAlias = tuple[int, int, int, int, int]
"""A scenario's complexity: numbers of replicas, events, requests and non-default settings, and length as JSON."""

SETTINGS: Final = (
    "lifetime",
    "mix",
    "drops",
    "start_wait",
    "late_start",
    "value_size",
    "shared_keys",
    "burst",
    "repeats",
    "cas",
)
"""Configuration fields, besides events and machines, that count towards the size when they differ from the default."""

_DEFAULTS: Final = Config(lifetime=5, replicas=3, requests=1)
_PLAIN: Final = Virtual(clocks="exact")
PLAIN_REDIS: Final = Redis(clients=1, pipeline=1, transactions=0.0)
"""The simplest Redis workload: one client, without pipelining or transactions."""


def cost(failure: Failure) -> tuple[int, Size]:
    """Return the sort key of a failure, where less is better: its steps, then the scenario's size."""
    return failure.steps, size_of(failure.config)


def size_of(config: Config) -> Size:
    """Measure a scenario's complexity, for comparison with others."""
    return (
        config.replicas,
        len(config.all_events),
        config.requests,
        sum(1 for _ in _settings(config)),
        len(msgspec.json.encode(config)),
    )


def without_defaults(config: Config) -> Config:
    """Return an equal configuration whose default-valued fields are left out when it is encoded as JSON.

    msgspec omits a field only if it holds the default object itself, so equal values are replaced by that object.
    """
    defaults = {name: getattr(_DEFAULTS, name) for name in SETTINGS}
    return replace(config, **{name: value for name, value in defaults.items() if getattr(config, name) == value})


def parameters_given(event: AnyEvent) -> Iterator[str]:
    """Yield the names of an event's optional parameters that differ from their defaults."""
    for field in msgspec.structs.fields(event):
        if not field.required and getattr(event, field.name) != field.default:
            yield field.name


def _settings(config: Config) -> Iterator[str]:
    yield from (name for name in SETTINGS if getattr(config, name) != getattr(_DEFAULTS, name))
    yield from (name for name in _PLAIN.__struct_fields__ if getattr(config.virtual, name) != getattr(_PLAIN, name))
    if config.redis is not None:
        asked = config.redis
        yield from (
            name for name in PLAIN_REDIS.__struct_fields__ if getattr(asked, name) != getattr(PLAIN_REDIS, name)
        )
    yield from config.environment
    for event in config.all_events:
        yield from parameters_given(event)
