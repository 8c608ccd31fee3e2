"""Announces a long log with a message type that no replica handles."""

from tests.simulator.replicas.beginners.primary import Primary
from tests.simulator.replicas.beginners.replica import EVERYBODY, Message, run

TYPES = ("copy", "copied", "get", "put")


class DiesLate(Primary):
    def take(self, message: Message) -> None:
        handlers = dict.fromkeys(TYPES, super().take)
        handlers[message["type"]](message)

    def done(self, request: Message) -> None:
        super().done(request)
        if len(self.values) == 8:
            self.send(EVERYBODY, "compact")


if __name__ == "__main__":
    run(DiesLate)
