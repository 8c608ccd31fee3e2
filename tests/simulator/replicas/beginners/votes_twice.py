"""Votes for every candidate, because it does not remember its vote."""

from tests.simulator.replicas.beginners.raft import Raft
from tests.simulator.replicas.beginners.replica import Message, run


class VotesTwice(Raft):
    def may_have_vote(self, message: Message) -> bool:
        return message["term"] == self.term and self.has_my_log(message)


if __name__ == "__main__":
    run(VotesTwice)
