"""Runs whose clients send a request twice, for tests that act as the replicas."""

import msgspec

from simulator.clients.requests import Attempt
from tests.simulator.stage import Message, Stage, config, requests_in

LONGEST_S = 2.0
"""A request is sent again within this time."""


def staged(*, repeats: float = 100.0, requests: int = 1, mix: float = 0.0, seed: int = 1) -> Stage:
    """A run whose clients repeat this percentage of requests."""
    asked = config(mix=mix, requests=requests, lifetime=10.0)
    return Stage(msgspec.structs.replace(asked, repeats=repeats), seed)


def twice(stage: Stage) -> tuple[Message, Message]:
    """The first request, and the same again."""
    first = stage.first_request()
    (second,) = requests_in(stage.until(LONGEST_S))
    return first, second


def attempt_of(stage: Stage, request: Message) -> Attempt:
    """Return the run's record of the request."""
    attempt = stage.run.clients.attempt(str(request["MID"]))
    assert attempt is not None
    return attempt


def to_two_replicas() -> tuple[Stage, Message, Message]:
    """A request that was sent to two of them."""
    for seed in range(40):
        stage = staged(seed=seed)
        first, second = twice(stage)
        if first["dst"] != second["dst"]:
            return stage, first, second
    raise AssertionError("some seed asks two replicas")
