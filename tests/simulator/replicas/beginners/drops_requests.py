"""Drops client requests while it knows no leader."""

from tests.simulator.replicas.beginners.raft import Raft
from tests.simulator.replicas.beginners.replica import NOBODY, Message, run


class DropsRequests(Raft):
    def hold(self, request: Message) -> None:
        if self.leader != NOBODY:
            super().hold(request)


if __name__ == "__main__":
    run(DropsRequests)
