"""Waits for a majority in a loop that receives no messages, and prints meanwhile."""

from tests.simulator.replicas.beginners.primary import Primary
from tests.simulator.replicas.beginners.replica import Message, run


class WaitsInALoop(Primary):
    def put(self, request: Message) -> None:
        super().put(request)
        while len(self.values) > 3 and len(self.copied[request["MID"]]) < self.majority:
            print(f"waiting for a majority to copy {request['MID']}", flush=True)


if __name__ == "__main__":
    run(WaitsInALoop)
