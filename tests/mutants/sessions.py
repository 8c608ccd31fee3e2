"""Bugs in a Redis client's session: partial input, and the order of replies."""

from typing import Final

from tests.mutants.mutant import Mutant

_DISPATCHER: Final = "kvstore/connections/dispatcher.py"
_REPLIES: Final = "kvstore/connections/reply_queue.py"
_REQUESTS: Final = "protocol/resp/parser.py"

SESSIONS: Final = (
    Mutant(
        name="replies-sent-out-of-order",
        file=_REPLIES,
        right="        if position != self.replied:\n",
        wrong="        if False:\n",
        bug="Replies are sent as they complete, instead of in request order.",
        shows="In a pipeline, a local reply overtakes one from the leader.",
    ),
    Mutant(
        name="queued-requests-not-started-after-a-reply",
        file="kvstore/connections/client_connection.py",
        right="            self.queued\n            or self._input.protocol_error",
        wrong="            self._input.protocol_error",
        bug="A connection's reply is sent as if no further request were waiting.",
        shows="The rest of a pipeline never starts.",
    ),
    Mutant(
        name="pipeline-continues-before-watch-returns",
        file=_DISPATCHER,
        right="            and output.awaited is None\n",
        wrong="",
        bug="The commands after WATCH start before the key's version is known.",
        shows="The transaction watches nothing, and executes although the key has changed.",
    ),
    Mutant(
        name="pipeline-gets-a-single-error",
        file="kvstore/connections/batch_reply.py",
        right="        return answer * count, count\n",
        wrong="        return answer, count\n",
        bug="When the leader is lost, only the first command of a combined pipeline gets the error.",
        shows="The client waits for the other replies, and takes later ones for them.",
        situation="hidden_writes",
    ),
    Mutant(
        name="partial-request-dropped",
        file=_REQUESTS,
        right="                self._buffer = bytearray(data[end:])\n",
        wrong="                self._buffer = bytearray(data[end:]) if end == 0 else bytearray()\n",
        bug="The parser drops an incomplete request that follows complete ones.",
        shows="A pipeline arrives in two pieces, and the second cannot be parsed.",
    ),
    Mutant(
        name="partial-argument-accepted",
        file=_REQUESTS,
        right="        if self._size is None or len(self._buffer) < self._size + 2:\n",
        wrong="        if self._size is None or len(self._buffer) < self._size // 2 + 2:\n",
        bug="An argument is accepted before all of it has arrived.",
        shows="The network splits a value, and half of it is written.",
    ),
    Mutant(
        name="queued-replies-not-flushed",
        file=_REPLIES,
        right="if self._out_of_order else None\n",
        wrong="if self.replied == position + 1 else None\n",
        bug="Of the replies that waited for an earlier one, only the first is sent with it.",
        shows="A client sends a pipeline, and never gets the last replies.",
        situation="watched_strings",
    ),
    Mutant(
        name="disconnect-renumbers-pending-requests",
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
        bug="A disconnect removes the client's requests, although resent requests are numbered by position.",
        shows="A message to the leader is lost, and is resent without the requests of the disconnected client.",
    ),
)
