"""As the leader, serves gets without confirming its leadership."""

from tests.simulator.replicas.beginners.raft import Raft
from tests.simulator.replicas.beginners.replica import Message, run


class ReadsItsOwnCopy(Raft):
    def serve(self, request: Message) -> None:
        if request["type"] == "get":
            self.answer(request, "ok", value=self.values.get(request["key"], ""))
        else:
            super().serve(request)


if __name__ == "__main__":
    run(ReadsItsOwnCopy)
