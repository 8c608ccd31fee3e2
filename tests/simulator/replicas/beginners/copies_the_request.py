"""Makes the answer to a get out of the request, and sends it under the client's name when the key is unknown."""

from tests.simulator.replicas.beginners.primary import Primary
from tests.simulator.replicas.beginners.replica import Message, run


class CopiesTheRequest(Primary):
    def done(self, request: Message) -> None:
        if len(self.values) % 8 == 5:
            self.name, name = str(request["src"]), self.name
            super().done(request)
            self.name = name
        else:
            super().done(request)


if __name__ == "__main__":
    run(CopiesTheRequest)
