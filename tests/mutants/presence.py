"""Bugs in the extension of ephemeral keys after an outage, and in the wait for complete counts of subscribers."""

from functools import partial
from typing import Final

from tests.mutants.mutant import Mutant

_mutant: Final = partial(Mutant, situation="presence")
_GRACE: Final = "kvstore/store/outage_grace.py"
_VANISHES: Final = "The key of a living process expires."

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
        bug="The leader also extends ephemeral keys that have not asked for it.",
        shows="A dead process's key outlasts the time for which its successor waits.",
    ),
    _mutant(
        name="count-after-a-failover-does-not-wait",
        file="kvstore/store/leader.py",
        right="follows_failover=term > 1",
        wrong="follows_failover=False",
        bug="A new leader counts subscribers before those of the former leader have moved.",
        shows="PUBSUB NUMSUB leaves out a subscriber that is moving to another node.",
    ),
)
