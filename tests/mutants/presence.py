"""Bugs in the extension of ephemeral keys after an outage, and in the wait for complete counts of subscribers."""

from __future__ import annotations

from functools import partial
from typing import Final

from tests.mutants.mutant import Mutant

_mutant: Final = partial(Mutant, situation="presence")
_GRACE: Final = "kvstore/store/outage_grace.py"
_COUNTS: Final = "kvstore/execution/subscriber_counts.py"
_VANISHES: Final = "The key of a living process expires."
_TOO_LOW: Final = "PUBSUB NUMSUB leaves out a subscriber that is moving to another node."

PRESENCE: Final = (
    _mutant(
        name="new-leader-gives-no-grace",
        file=_GRACE,
        right="self._is_due = True",
        wrong="self._is_due = False",
        bug="A new leader does not extend the ephemeral keys.",
        shows=_VANISHES,
    ),
    _mutant(
        name="stalled-leader-gives-no-grace",
        file=_GRACE,
        right="now_ms - self._free_at_ms > STALL_MS",
        wrong="False",
        bug="A leader that keeps its term through an outage does not extend the ephemeral keys.",
        shows=_VANISHES,
    ),
    _mutant(
        name="grace-is-given-again",
        file=_GRACE,
        right="(name, as_ephemeral(",
        wrong="(name, (lambda record: as_ephemeral(as_ephemeral(record)))(",
        bug="An extended key still asks for an extension.",
        shows="The key of a dead process outlasts every further failover.",
    ),
    _mutant(
        name="grace-is-given-unasked",
        file="kvstore/keyspace/records.py",
        right='startswith("00", ',
        wrong='startswith("0", ',
        bug="The leader also extends the ephemeral keys of clients of release 1.1.0.",
        shows="A dead process's key outlasts the time for which its successor waits.",
    ),
    _mutant(
        name="count-after-a-failover-does-not-wait",
        file="kvstore/store/leader.py",
        right="follows_failover=term > 1",
        wrong="follows_failover=False",
        bug="A new leader counts subscribers before those of the former leader have moved.",
        shows=_TOO_LOW,
    ),
    _mutant(
        name="count-after-a-freeze-does-not-wait",
        file=_COUNTS,
        right="elif gap > _FROZEN_S and",
        wrong="elif False and",
        bug="A leader that was frozen counts subscribers before those that have left it are back.",
        shows=_TOO_LOW,
    ),
    _mutant(
        name="count-without-a-silent-node-does-not-wait",
        file=_COUNTS,
        right="if gateway.counts and gateway.silent_s <= SILENCE_MAX_S < silent_s:",
        wrong="if False:",
        bug="The leader stops counting a silent node's subscribers, and does not wait for them to move.",
        shows=_TOO_LOW,
    ),
)
