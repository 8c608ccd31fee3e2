"""Answers whenever an acknowledgement comes and a majority is there."""

from tests.simulator.replicas.beginners.primary import Primary
from tests.simulator.replicas.beginners.replica import Message, run


class AnswersAgain(Primary):
    def count(self, message: Message) -> None:
        self.copied[message["MID"]].add(message["src"])
        if len(self.copied[message["MID"]]) >= self.majority:
            self.done(self.waiting[message["MID"]])


if __name__ == "__main__":
    run(AnswersAgain)
