"""Builds its JSON by hand, and sometimes omits a quote."""

from tests.simulator.replicas.beginners.primary import Primary
from tests.simulator.replicas.beginners.replica import Message, run


class WritesItsOwnJson(Primary):
    def done(self, request: Message) -> None:
        super().done(request)
        if len(self.values) % 8 == 5:
            self.outbox[-1] = str({"src": self.name, "dst": request["src"], "type": "ok"}).encode()


if __name__ == "__main__":
    run(WritesItsOwnJson)
