"""Sends an append for every acknowledgement, which is acknowledged in turn."""

from tests.simulator.replicas.beginners.raft import Raft
from tests.simulator.replicas.beginners.replica import Message, run


class Floods(Raft):
    def count_copy(self, message: Message) -> None:
        super().count_copy(message)
        if self.role == "leader":
            self.append_to(str(message["src"]))


if __name__ == "__main__":
    run(Floods)
