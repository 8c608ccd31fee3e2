"""Models of replicas that answer twice or not at all."""

from tests.simulator.stage import Message, Obedient


class AnswersTwice(Obedient):
    """Sends every answer two times."""

    def receive(self, message: Message) -> list[Message]:
        answers = super().receive(message)
        return answers + [answer for answer in answers if answer["type"] == "ok"]


class Silent(Obedient):
    """Says hello and nothing else."""

    def receive(self, message: Message) -> list[Message]:
        return []
