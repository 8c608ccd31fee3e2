"""Votes for the first candidate of a term, without comparing logs."""

from tests.simulator.replicas.beginners.raft import Raft
from tests.simulator.replicas.beginners.replica import Message, run


class ComparesNoLogs(Raft):
    def has_my_log(self, message: Message) -> bool:
        return True


if __name__ == "__main__":
    run(ComparesNoLogs)
