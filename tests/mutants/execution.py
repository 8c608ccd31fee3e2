"""Bugs in the leader's execution of requests: on which state, when it replies, and whether it still leads."""

from typing import Final

from tests.mutants.mutant import Edit, Mutant

_TERM: Final = "kvstore/store/leader.py"
_BATCH: Final = "kvstore/store/request_batch.py"
_SENDER: Final = "kvstore/store/reply_sender.py"
_STORE: Final = "kvstore/store/actor.py"

EXECUTION: Final = (
    Mutant(
        name="reads-without-confirmation",
        file=_SENDER,
        right="        self.confirmations += 1\n",
        wrong="""\
        self.reply(done)
        return
        self.confirmations += 1
""",
        bug="A leader serves reads from its state without confirming its leadership (Raft §8).",
        shows="It is partitioned, another leader accepts writes, and its clients read stale values.",
        situation="latecomers",
    ),
    Mutant(
        name="confirmation-covers-later-reads",
        file=_SENDER,
        right="        while self.unconfirmed and self.unconfirmed[0][0] <= confirmation:\n",
        wrong="        while self.unconfirmed:\n",
        bug="A confirmation of leadership also counts for reads that arrived after it was requested (Raft §8).",
        shows="A leader is partitioned between two reads, and the confirmation of the first is late.",
        situation="latecomers",
    ),
    Mutant(
        name="replies-before-the-commit",
        file=_TERM,
        right="        self._slot.propose(proposal, requests, changes)\n",
        wrong="""\
        self.sender.reply(done)
        self._slot.propose(proposal, requests, changes)
""",
        bug="A leader replies to writes when it has executed them, instead of when they commit.",
        shows="It is partitioned or crashes, and acknowledged writes are lost.",
    ),
    Mutant(
        name="reads-overtake-writes",
        file=_TERM,
        right="if client in busy or ",
        wrong="if ",
        bug="Reads are served at once, even after a pending write of the same client.",
        shows="In a pipeline, a client writes and then reads, and gets the old value.",
        situation="pipelines",
    ),
    Mutant(
        name="each-command-on-the-old-state",
        file=_BATCH,
        right="self._execute(request, batch, serve_blocked)\n",
        wrong="self._execute(request, self.new_batch(), lambda: None)\n        batch.execute(request.forwarded.call)\n",
        also=(
            Edit(
                file=_TERM,
                right="        requests.fill(",
                wrong="        requests.new_batch = self._batch\n        requests.fill(",
            ),
        ),
        bug="Each command of a batch ignores the changes of the earlier commands in it.",
        shows="Two clients increment a counter at the same time, and both get the same number.",
    ),
    Mutant(
        name="simple-commands-get-each-others-replies",
        file=_BATCH,
        right="zip(queue, replies, strict=False)",
        wrong="zip(queue, reversed(replies), strict=False)",
        bug="The replies to simple commands that were executed together are assigned in the wrong order.",
        shows="The commands of two clients share a batch, and each client gets the other's reply.",
    ),
    Mutant(
        name="simple-commands-executed-again",
        file=_BATCH,
        right="[queue.popleft() for _ in done]",
        wrong="[queue.popleft() for _ in done[:1]]",
        bug="Simple commands that were executed together stay in the queue, except the first.",
        shows="The commands of two clients share a batch, and the second is executed and answered twice.",
    ),
    Mutant(
        name="simple-command-ignores-its-session",
        file="kvstore/executor.py",
        right=" or call.session is not UNSET or call.tracks_reads",
        wrong=" or call.tracks_reads",
        bug="A session's command is executed with the simple commands of other clients, and is not recorded.",
        shows="The client gets a reply of the wrong form, or repeats the command, which takes effect twice.",
        situation="sessions",
    ),
    Mutant(
        name="next-batch-on-the-old-state",
        file=_TERM,
        right=" and self._slot.is_free and not self._turns.is_paused:\n            self._execute_batch",
        wrong=" and not self._turns.is_paused:\n            self._execute_batch",
        bug="The next batch is executed before the previous one commits, and so on an old state.",
        shows="The log has advanced, so the batch is rejected, and its clients get no reply.",
    ),
    Mutant(
        name="requests-of-another-term-accepted",
        file=_TERM,
        right="            if forward.term != self.term:\n                continue\n",
        wrong="",
        bug="A leader accepts requests that were numbered for an earlier term.",
        shows="A delayed message takes the number of another request, which never executes.",
        situation="late_requests",
    ),
    Mutant(
        name="leader-serves-before-it-has-caught-up",
        file=_STORE,
        right="        if leader is None or term != self._records.last_term:\n",
        wrong="        if leader is None:\n",
        bug="A leader serves from its applied state, which may lack entries that older leaders committed (Raft §8).",
        shows="A leader crashes, and its successor does not yet know that the last entries are committed.",
    ),
    Mutant(
        name="foreign-entry-taken-for-own-batch",
        file=_STORE,
        right="        if self._leading is not None and message.entries[-1].term > self._leading.term:\n",
        wrong="        if False:\n",
        bug="A leader treats any entry that commits at the index of its batch as that batch.",
        shows="Another node has led meanwhile, and it sends the replies of a batch that never committed.",
        situation="overwritten_batches",
    ),
    Mutant(
        name="snapshot-gap-ignored",
        file=_STORE,
        right="            self._is_certain = False\n",
        wrong="",
        bug="A node that has installed a snapshot assumes that it saw every entry that records its requests.",
        shows="A request that executed in a skipped entry is forwarded again.",
        situation="hidden_writes",
    ),
    Mutant(
        name="follower-ignores-logged-replies",
        file=_STORE,
        right="            if entry.batch is not UNSET and self._leading is None:\n",
        wrong="            if False:\n",
        bug="A node does not check entries for its own executed requests.",
        shows="Its leader crashes between commit and reply, and executed requests are forwarded to the next one.",
    ),
    Mutant(
        name="entry-omits-executed-requests",
        file=_SENDER,
        right="        for request, reply in done\n",
        wrong="        for request, reply in done[::2]\n",
        bug="An entry does not record all requests that were executed in it.",
        shows="Its leader crashes before it replies, and the next one executes some requests again.",
    ),
    Mutant(
        name="replies-sent-to-the-wrong-gateway",
        file=_SENDER,
        right="            by_gateway[request.gateway].append((request.number, reply))\n",
        wrong="            by_gateway[done[0][0].gateway].append((request.number, reply))\n",
        bug="All replies of a batch go to the gateway of its first request.",
        shows="Two gateways forward at the same time, and clients get each other's replies, or none.",
    ),
    Mutant(
        name="snapshot-without-the-last-change",
        file="kvstore/store/state.py",
        right="for change in self._changed.items() if",
        wrong="for change in list(self._changed.items())[:-1] if",
        bug="A snapshot lacks the last change.",
        shows="A follower that installs it, or a restarted node, lacks a record.",
    ),
)
