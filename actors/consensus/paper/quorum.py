"""Quorum arithmetic: majority sizes, the value reached by a majority, and vote counting."""

from collections.abc import Collection, Iterable

from messages.ids import NodeId


def majority(cluster_size: int) -> int:
    """Return the smallest number of replicas that is more than half of `cluster_size`."""
    return cluster_size // 2 + 1


def majority_value[N: float](values: Iterable[N]) -> N:
    """Return the highest value that a majority has reached, given one value per voter.

    For match indexes, this is the highest index stored on a majority (Raft §5.3). For confirmation times, it is the
    latest time at which a majority confirmed the leader (thesis §6.4).
    """
    ordered = sorted(values, reverse=True)
    return ordered[majority(len(ordered)) - 1]


class Ballot:
    """The votes of one election round. Voters are kept in sets, so a duplicate reply counts once (Raft §5.2)."""

    def __init__(self, *, cluster_size: int) -> None:
        self._majority = majority(cluster_size)
        self._granted: set[NodeId] = set()
        self._refused: set[NodeId] = set()

    def count(self, voter: NodeId, *, granted: bool) -> None:
        """Record a granted or refused vote. Only a voter's first reply counts."""
        if not self.has_answered(voter):
            (self._granted if granted else self._refused).add(voter)

    def count_only(self, members: Collection[NodeId]) -> None:
        """Restrict the ballot to the voters `members` after a membership change, and recompute the majority."""
        self._majority = majority(len(members))
        self._granted.intersection_update(members)
        self._refused.intersection_update(members)

    def forget_refusal(self, voter: NodeId) -> bool:
        """Discard a refusal by `voter`, so that it can be asked again. Return True if there was one."""
        has_refused = voter in self._refused
        self._refused.discard(voter)
        return has_refused

    def has_answered(self, voter: NodeId) -> bool:
        """Return True if `voter` has granted or refused its vote."""
        return voter in self._granted or voter in self._refused

    @property
    def won(self) -> bool:
        """True if a majority of all voters granted the vote."""
        return len(self._granted) >= self._majority

    @property
    def lost(self) -> bool:
        """True if a majority of all voters refused the vote."""
        return len(self._refused) >= self._majority
