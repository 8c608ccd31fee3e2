"""Redirects clients to the last known leader forever, and never starts another election."""

from tests.simulator.replicas.beginners.raft import Raft
from tests.simulator.replicas.beginners.replica import NOBODY, Message, run


class TrustsDeadLeader(Raft):
    def campaign(self) -> None:
        if self.leader == NOBODY:
            super().campaign()
        else:
            self.wait_for_leader()

    def hold(self, request: Message) -> None:
        super().hold(request)
        if self.leader != NOBODY:
            self.redirect_held()


if __name__ == "__main__":
    run(TrustsDeadLeader)
