"""Never steps down as leader, even for a newer term."""

from tests.simulator.replicas.beginners.raft import Raft
from tests.simulator.replicas.beginners.replica import run


class NeverStepsDown(Raft):
    def hear_of_newer_term(self, term: int) -> None:
        if self.role != "leader":
            super().hear_of_newer_term(term)


if __name__ == "__main__":
    run(NeverStepsDown)
