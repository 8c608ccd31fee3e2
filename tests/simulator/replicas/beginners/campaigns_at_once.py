"""Starts its first election at once, before the others are up."""

from tests.simulator.replicas.beginners.raft import Raft
from tests.simulator.replicas.beginners.replica import run


class CampaignsAtOnce(Raft):
    def __init__(self, *arguments) -> None:
        super().__init__(*arguments)
        self.due = self.now + 0.05


if __name__ == "__main__":
    run(CampaignsAtOnce)
