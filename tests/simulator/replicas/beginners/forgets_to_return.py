"""Redirects a client, and goes on to answer it."""

from tests.simulator.replicas.beginners.primary import Primary
from tests.simulator.replicas.beginners.replica import Message, run


class ForgetsToReturn(Primary):
    def take(self, message: Message) -> None:
        super().take(message)
        if message["type"] in {"get", "put"} and self.name != "0000":
            self.answer(message, "ok", value="")


if __name__ == "__main__":
    run(ForgetsToReturn)
