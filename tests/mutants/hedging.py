"""Bugs in hedged replication and in the shortcuts that come with it."""

from typing import Final

from tests.mutants.mutant import Mutant

HEDGING: Final = (
    Mutant(
        name="hedged-entries-acknowledged-at-once",
        file="actors/consensus/policies/hedged.py",
        right="if reply.match_index == 0 and self._state.hard",
        wrong="if self._state.hard",
        bug="A follower bypasses the log store for every reply, not only for those that acknowledge no entry.",
        shows="An entry is acknowledged before it is durable.",
        situation="redis",
    ),
    Mutant(
        name="hedged-entries-sent-newest-first",
        file="actors/consensus/policies/hedged.py",
        right="self._deferred[peer] += entries",
        wrong="self._deferred[peer][:0] = entries",
        bug="Deferred entries are collected in reverse order.",
        shows="A follower stores other entries than the leader at the same index and term.",
        situation="redis",
    ),
)
