"""Acknowledges a write before replicating it; the others get it with the next heartbeat."""

from tests.simulator.replicas.beginners.raft import Raft
from tests.simulator.replicas.beginners.replica import Message, run


class AnswersTooEarly(Raft):
    def serve(self, request: Message) -> None:
        if request["type"] == "get":
            super().serve(request)
            return
        self.log.append({"term": self.term, "key": request["key"], "value": request["value"]})
        self.answer(request, "ok")


if __name__ == "__main__":
    run(AnswersTooEarly)
