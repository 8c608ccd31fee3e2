"""Counts votes, not voters, and goes on where the last election ended."""

from tests.simulator.replicas.beginners.raft import Raft
from tests.simulator.replicas.beginners.replica import Message, run


class CountsOldVotes(Raft):
    count = 1

    def count_vote(self, message: Message) -> None:
        self.count += bool(message["granted"])
        if self.role == "candidate" and self.count >= self.majority:
            self.count = 1
            self.lead()


if __name__ == "__main__":
    run(CountsOldVotes)
