"""Bugs of a node's conversation with a Redis client: bytes that come in pieces, and the order of answers."""

from typing import Final

from tests.mutants.mutant import Mutant

_SESSION: Final = "kvstore/session/session.py"
_REQUESTS: Final = "kvstore/resp/parser.py"

CONVERSATIONS: Final = (
    Mutant(
        name="answers-as-they-come",
        file=_SESSION,
        right="        if number != self._replied:\n            self._out_of_order[number] = text\n "
        "           return\n",
        wrong="",
        bug="Answers are sent as they come, and not in the order of the requests.",
        shows="In a pipeline, what the node itself answers overtakes what the leader has to say.",
    ),
    Mutant(
        name="goes-on-before-it-knows",
        file=_SESSION,
        right="            and self._awaited is None\n",
        wrong="",
        bug="What follows upon WATCH is begun before it is known what the key was like.",
        shows="The transaction behind it watches nothing, and is done although the key has changed.",
    ),
    Mutant(
        name="pipeline-is-refused-once",
        file="kvstore/session/batch_reply.py",
        right="        return answer * count, count\n",
        wrong="        return answer, count\n",
        bug="When a leader is lost, what becomes of a pipeline is said of its first command only.",
        shows="The client waits for the other answers, and takes later ones for them.",
        situation="hidden_writes",
    ),
    Mutant(
        name="half-a-request-is-forgotten",
        file=_REQUESTS,
        right="                self._buffer = bytearray(data[end:])\n",
        wrong="                self._buffer = bytearray(data[end:]) if end == 0 else bytearray()\n",
        bug="Of what a client sends, the beginning of a request behind whole ones is forgotten.",
        shows="A pipeline comes in two pieces, and the rest of it makes no sense.",
    ),
    Mutant(
        name="half-an-argument-is-enough",
        file=_REQUESTS,
        right="        if self._size is None or len(self._buffer) < self._size + 2:\n",
        wrong="        if self._size is None or len(self._buffer) < self._size // 2 + 2:\n",
        bug="An argument is taken before all of it has come.",
        shows="A text is cut in the middle by the network, and half of it is written.",
    ),
    Mutant(
        name="early-answers-wait-for-the-next",
        file=_SESSION,
        right="        while self._out_of_order and (next_one := "
        "self._out_of_order.pop(self._replied, None)) is not None:\n",
        wrong="        if self._out_of_order and (next_one := self._out_of_order.pop(self._replied, "
        "None)) is not None:\n",
        bug="Of several answers that have waited for one before them, only the first is sent with it.",
        shows="A client sends a pipeline, and never hears the end of it.",
        situation="watched_strings",
    ),
    Mutant(
        name="gone-client-takes-its-requests-along",
        file="kvstore/gateway/pending.py",
        right="""\
        for request in chain(self.sent.values(), self.unsent):
            if request.connection == connection:
                request.abandon()
""",
        wrong="""\
        for number, request in tuple(self.sent.items()):
            if request.connection == connection:
                request.abandon()
                del self.sent[number]
""",
        bug="When a connection breaks, its requests are forgotten, though others are sent again by their places.",
        shows="A message to the leader is lost, and sent again without the requests of a client that has gone.",
    ),
)
