"""Counts half of the other replicas as a majority."""

from tests.simulator.replicas.beginners.raft import Raft
from tests.simulator.replicas.beginners.replica import run


class CountsWithoutItself(Raft):
    @property
    def majority(self) -> int:
        return len(self.others) // 2


if __name__ == "__main__":
    run(CountsWithoutItself)
