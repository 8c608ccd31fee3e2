"""Bugs of a leader that works out what Redis clients ask: on which state, when it answers, and whether it leads."""

from typing import Final

from tests.mutants.mutant import Mutant

_TERM: Final = "kvstore/store/leader.py"
_STORE: Final = "kvstore/store/actor.py"

WORKING_OUT: Final = (
    Mutant(
        name="reads-without-confirmation",
        file=_TERM,
        right="        self._confirmations += 1\n",
        wrong="        self._reply(done)\n        return\n        self._confirmations += 1\n",
        bug="A leader answers reads from what it has, and does not make sure that it still leads (Raft §8).",
        shows="It is cut off, another one leads and takes writes, and its clients read what was there before.",
        situation="latecomers",
    ),
    Mutant(
        name="first-confirmation-is-for-all",
        file=_TERM,
        right="        while self._unconfirmed and self._unconfirmed[0][0] <= number:\n",
        wrong="        while self._unconfirmed:\n",
        bug="A confirmation of leadership counts for reads that came after it was asked for (Raft §8).",
        shows="A leader is cut off between two reads, and the confirmation of the first one is late.",
        situation="latecomers",
    ),
    Mutant(
        name="answers-before-the-commit",
        file=_TERM,
        right="        self._in_flight = (LogIndex(after + 1), done)\n",
        wrong="        self._in_flight = (LogIndex(after + 1), done)\n        self._reply(done)\n",
        bug="A leader answers writes when it has worked them out, and not when they are committed.",
        shows="It is cut off or dies, and what it has acknowledged is gone.",
    ),
    Mutant(
        name="reads-overtake-writes",
        file=_TERM,
        right="if client in busy or ",
        wrong="if ",
        bug="Reads are served at once, also those of clients that have asked for a write before.",
        shows="In a pipeline, a client writes and reads, and gets what was there before.",
        situation="pipelines",
    ),
    Mutant(
        name="each-command-on-the-old-state",
        file=_TERM,
        right="""\
            reply = execute_request(request, batch, reply_sizes)
""",
        wrong="""\
            reply = execute_request(request, self._batch(), reply_sizes)
            batch.execute(request.asked.call)
""",
        bug="Each command of a batch is answered as if those before it in the batch had not been.",
        shows="Two clients count at the same time, and both get the same number.",
    ),
    Mutant(
        name="next-batch-on-the-old-state",
        file=_TERM,
        right=" and self._in_flight is None and not self._turns.is_paused:\n            self._execute_batch",
        wrong=" and not self._turns.is_paused:\n            self._execute_batch",
        bug="The next batch is worked out before the last one is committed, and so on an old state.",
        shows="The log has gone on, so nothing comes of it, and its clients wait for nothing.",
    ),
    Mutant(
        name="requests-of-another-term-taken",
        file=_TERM,
        right="            if forward.term != self.term:\n                continue\n",
        wrong="",
        bug="A leader takes requests that were meant for an earlier term, in which they had other numbers.",
        shows="A message is late, and takes the number of another request, which is never done.",
        situation="late_requests",
    ),
    Mutant(
        name="serves-before-it-has-caught-up",
        file=_STORE,
        right="        if leader is None or term != self._records.last_term:\n",
        wrong="        if leader is None:\n",
        bug="A leader serves from what it has applied, which may lack what older leaders committed (Raft §8).",
        shows="A leader dies, and its successor does not know yet that the last entries are committed.",
    ),
    Mutant(
        name="knows-no-other-leader",
        file=_STORE,
        right="        if self._leading is not None and message.entries[-1].term > self._leading.term:\n",
        wrong="        if False:\n",
        bug="A leader takes any entry that is committed at the index of its own for its own.",
        shows="It was away, somebody else has led, and it answers with what it had worked out in vain.",
        situation="overwritten_batches",
    ),
    Mutant(
        name="snapshot-hides-nothing",
        file=_STORE,
        right="            self._is_certain = False\n",
        wrong="",
        bug="A node that has taken a snapshot believes that it has seen every entry that would tell of its requests.",
        shows="What was done in one of the entries that it never saw is passed on again.",
        situation="hidden_writes",
    ),
    Mutant(
        name="follower-tells-of-no-entry",
        file=_STORE,
        right="            if entry.batch is not UNSET and self._leading is None:\n",
        wrong="            if False:\n",
        bug="A node does not look into entries for what was done of its own requests.",
        shows="Its leader dies between commit and answer, and what was done is passed on to the next one.",
    ),
    Mutant(
        name="entry-tells-half-of-what-was-done",
        file="kvstore/store/reply_sender.py",
        right="        for request, reply in done\n",
        wrong="        for request, reply in done[::2]\n",
        bug="An entry does not tell of all requests that were done in it.",
        shows="Its leader dies before it answers, and some requests are passed on to the next one, and done again.",
    ),
    Mutant(
        name="answers-for-the-node-before",
        file=_TERM,
        right="            by_gateway[request.gateway].append((request.number, reply))\n",
        wrong="            by_gateway[done[0][0].gateway].append((request.number, reply))\n",
        bug="All answers of a batch go to the node that asked first.",
        shows="Two nodes ask at the same time, and clients of one get answers to those of the other, or none.",
    ),
    Mutant(
        name="snapshot-without-the-last-change",
        file="kvstore/store/state.py",
        right="            for name, exists in self._changed.items()\n",
        wrong="            for name, exists in list(self._changed.items())[:-1]\n",
        bug="What was changed last is missing in a snapshot.",
        shows="A follower that gets it, or a node that comes back, lacks a record.",
    ),
)
